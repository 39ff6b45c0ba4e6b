# SPDX-License-Identifier: Apache-2.0
"""Hides the differences between Linux, macOS, and Windows from the rest of Quorumseal.

Each module covers one topic. Unless its name starts with ``unix_`` or ``windows_``, it offers the same
functions on every operating system. The modules test ``sys.platform`` directly, so that ``mypy --platform
win32`` can check the Windows branches, and they import Windows-only libraries only on Windows.

The functions raise ``OSError``. Their callers turn it into a message for the user.
"""
