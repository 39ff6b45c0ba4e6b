# SPDX-License-Identifier: Apache-2.0
"""Finds the files that control an installer, and reports how they changed without interpreting them.

A *controlling file* decides what an installer runs, fetches, overwrites, or puts on the ``PATH``. ``tables``
lists these files for each package format. Any change to one of them is reported, except for the few exact
forms in ``exemptions``, such as a line that only sets the version. An option or a spelling that we have never
heard of therefore causes a warning instead of silence (ADR 31).

``npm`` compares package.json, which is the only controlling file that is parsed, and checks the settings that
``npm publish`` obeys. ``controlling_files`` applies the tables to two inventories, and ``significant_lines``
chooses what to quote from a long change.
"""
