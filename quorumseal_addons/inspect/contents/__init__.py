# SPDX-License-Identifier: Apache-2.0
"""What is new in a release since the one before.

``release`` asks that of files, and ``registry_images`` of images.  The confined ``reader`` makes an
``inventory`` of each artifact, and finds its ``changes``.  ``memory`` keeps it as a ``written_inventory``.
``source_files`` says what the repository has.
"""
