# SPDX-License-Identifier: Apache-2.0
"""Pages for those who have no agent.  They are drawn from the record alone, and ask nobody who they are.

``service`` is what the coordinator starts, with the ``settings`` of ``[dashboard]``.  ``web`` answers browsers.
``views`` turn records into what the ``templates`` show, and ``rendering`` fills these, for an audit pack,
too.  ``phone`` is the approval page.
"""
