# SPDX-License-Identifier: Apache-2.0
"""Readers of tar, zip, deb and images, which accept only what all installers read alike.

``artifact`` chooses one.  Each hands every member's bytes to ``Collection.add_file``, and writes no file.
"""
