# SPDX-License-Identifier: Apache-2.0
"""Names five common accidents of a build, so that nobody signs a broken release without knowing it.

These rules help honest people. They stop no attacker, who can choose any name and pad any package, so they
are no part of the review's promise (ADR 31). Unlike the rest of the review, they say nothing about a file
that they cannot read. They only add warnings, and no other finding depends on them.

``release_checks`` applies the rules to a release and to each of its packages:

1. ``other_version``: The files or images belong to another version.
2. ``lost_files``: The release or a package has lost many files.
3. ``npm_package`` and ``wheel``: A package refers to a file that it lacks.
4. ``npm_package``: A command's first line has a Windows line ending.
5. ``secret_names``: A package has a new file that is named like a secret.

The rules for a package parse its metadata, so they run in the sandbox. What they need to know about the
contents of other files is in the inventory's ``clues``, which ``formats.build_clues`` collects.
"""
