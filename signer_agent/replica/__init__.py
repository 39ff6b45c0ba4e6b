# SPDX-License-Identifier: Apache-2.0
"""An agent's one store: the log, what it has signed, and attachments.

``database`` is the file.  ``replica`` is the log in it.  Pages from the coordinator wait in a ``spool``, and
``intake`` keeps those that hold, or the proof of a fork.  ``journal`` has what was signed and has not yet
arrived, ``attachments`` what statements name, and ``witness`` cosigns.  ``troubles`` says what went wrong.
"""
