# SPDX-License-Identifier: Apache-2.0
"""Builds Quorumseal's own releases, and rehearses the release process.

``scripts/release`` runs the ``files`` module in a clean checkout. That module builds the wheel and the Go
verifiers, and uses ``image`` for the container image, ``components`` for the software bill of materials, and
``archives`` for reproducible tar files. ``deploy/releasing/rehearse`` runs the ``rehearsal`` module.
"""
