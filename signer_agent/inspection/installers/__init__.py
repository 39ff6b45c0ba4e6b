# SPDX-License-Identifier: Apache-2.0
"""Describes what each kind of installer runs and downloads automatically for a package.

``npm``, ``python``, ``java``, and ``debian`` each interpret the metadata in an inventory. Each of these
modules reports an ``ExecutionHook`` (see ``execution_hooks``) for everything that runs code without being
called by the user, such as an install script. Most of the modules also list dependencies and installed
commands. ``linux_system`` lists the paths that Linux acts on automatically, for Debian packages.

These modules only describe an artifact. ``contents.changes`` decides what to report. The metadata is
untrusted, so it is never executed, and a value may have any type.
"""
