# SPDX-License-Identifier: Apache-2.0
"""Looks into artifacts and evidence.  It finds signs of attack, and never clears a release.

The ``inspector`` is the child process that a review asks, and ``compare_command`` the same for anybody.
``formats`` read archives, ``installers`` know what runs by itself, ``contents`` says what is new, and
``evidence`` what reports say.  Hostile bytes are read under ``confinement``.
"""
