# SPDX-License-Identifier: Apache-2.0
"""The auditor's tools, which verify the whole transparency log and report on what the log contains.

An audit reports two kinds of problems: rule violations and exceptions. A *rule violation* is something that
an honest coordinator never does, such as approving a release during its veto window. An *exception* is a
permitted departure from the normal process, such as a break-glass release or a waived check, which an auditor
will want to have explained.

Every audit has three stages: obtaining the log, verifying it, and querying it. ``log_source`` obtains the log
from the auditor's agent, a log export, or an audit pack. ``log_verification`` replays the log from its first
entry and detects rule violations. ``queries`` then turns the verified log into tables.

``audit check`` and ``audit query`` print the results with ``screens``. ``audit export`` writes an audit
pack (see ``pack``), which is a directory that can be verified offline. ``audit check --html`` also writes a
printable page (see ``report``).
"""
