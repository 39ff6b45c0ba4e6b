# SPDX-License-Identifier: Apache-2.0
"""Stores the files of requested releases, so that approvers and publishers can download them by digest.

Nobody trusts this storage. Every reader verifies the hash of what it downloads, so a coordinator can withhold
or read files but cannot replace them.

``store`` defines the interface for complete files, and implements it for a directory. ``retention`` derives
from the log which files are still needed. ``service`` accepts uploads in chunks, enforces the permissions and
quotas, and deletes the files that are no longer needed. Nothing about artifacts is kept in the database, so
backups exclude them.
"""
