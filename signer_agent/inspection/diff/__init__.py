# SPDX-License-Identifier: Apache-2.0
"""Builds and renders the line-by-line diff between two releases.

The diff is computed from the packages themselves, so it shows what users will install even if the source
repository shows something else.

``packages`` reads the files that differ, passes their text to ``line_comparison``, and attaches each
warning to the files and lines that caused it. The result is a ``ReleaseDiff`` (see ``model``), which
``screen`` renders for the terminal. ``worker`` is the child process that does all of this for an agent during
a review. For a browser, the worker only returns data (see ``encoding``), and the agent itself writes the
``page``, with ``highlighting`` within lines. ``long_lines`` splits minified code for display,
``large_and_renamed`` finds the changes in large files and in a bundler's renamed chunks, and
``page_budget`` limits the size of the page. ``descriptions`` finds the description in a Python package's
metadata, which is shown last. ``images`` adds container images, with their settings.
"""
