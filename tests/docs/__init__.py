# SPDX-License-Identifier: Apache-2.0
"""Tests that follow the documentation, so that its commands work and its output is real.

``guide.py`` runs the commands of a page and compares the output with the page. ``test_commands.py`` parses
every command of every page, including the commands that no test can run.
"""
