# SPDX-License-Identifier: Apache-2.0
"""Adds platform signatures, such as Authenticode or RPM signatures, to approved files.

A platform signature changes a file's bytes, so the signed file no longer has the approved hash. To link the
signed files to the approval, the release key signs a statement that lists the files that were derived
from the approved files.

On the signing host, ``signing`` receives a tar ``archive`` from a publisher, verifies the release, and runs
the operator's script on each approved file. The untrusted archive is parsed only by ``unpacker``, in a
restricted child process. ``quorumseal.verification.platform_signed`` accepts the platform-signed files if
the consumer passes ``--platform-signed``. See docs/how-to/platform-signing.md for the user's view.
"""
