# SPDX-License-Identifier: Apache-2.0
"""A machine's ``agent run`` builds each release again, so that it approves only what the source gives.

The ``service`` starts the ``rebuilder``, which has a ``build`` put its files where ``approve_matching``
looks.  It signs nothing itself.
"""
