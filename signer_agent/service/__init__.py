# SPDX-License-Identifier: Apache-2.0
"""The agent that keeps running, and its doctor.

``run_command`` is the loop of ``agent run``.  In each round the ``watch`` says what waits for its owner, and
a ``machine`` may approve.  ``login`` has the system start it, and ``examination`` is the agent's ``doctor``.
"""
