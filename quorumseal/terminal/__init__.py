# SPDX-License-Identifier: Apache-2.0
"""Formats the text that commands print in a terminal.

Commands write their output through ``screen.Screen``, which uses ``layout`` to wrap lines and add color.
Text written by someone else, such as a file name or a requester's reason, must first be escaped with
``untrusted_text``, so that an attacker cannot use the text to imitate Quorumseal's own output.
``formatting`` and ``times`` format counts, lists of names, sizes, and dates. ``status_line`` shows progress.

The remaining modules draw screens, parts of screens, and CSV tables. ``record_screen``, ``review_screen``,
and ``list_screen`` draw a release record (see ``quorumseal.record``), with the sentence from ``summary_line``
and the findings from ``finding_lines``. ``error_screen`` draws the error that ends a failed command.
"""
