# SPDX-License-Identifier: Apache-2.0
"""Builds the parts of the documentation that are not written by hand.

``scripts/generate`` runs the three ``*_reference`` modules, and ``shell_files`` for the man page and shell
completion. ``scripts/site`` runs MkDocs with the hooks in ``site_pages`` and the files in ``site_theme``, and
``site_search`` tries queries on the result. ``take-pictures`` runs ``pictured_release`` for the screenshots.
"""
