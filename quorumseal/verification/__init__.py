# SPDX-License-Identifier: Apache-2.0
"""Verifies releases for consumers, who are the people and programs that download and use them.

This package implements ``quorumseal verify``, ``quorumseal trust update``, and ``quorumseal.verify()``. It
reads files and presents results, as described under "The command" in docs/reference/specification.md. The
decision about whether a bundle proves a release is made by ``quorumseal.kernel``.

A verification starts in ``trust_context``, which loads the consumer's trust file and the available status
files (signed lists of approved and revoked releases). ``verify`` then hashes the files, and ``hashed_files``
asks ``bundle_discovery`` which bundles to try and passes each bundle to the kernel. ``verified_screen``
presents the ``result``, and ``error_messages`` turns the kernel's error codes into sentences.
``root_changes`` decides whether to warn about a retired root of trust. ``bundle_download``, ``images``,
``platform_signed``, and ``verify_manifest`` each implement one option of the command.

The modules whose names end in ``_command`` define the command-line interface.
"""
