# SPDX-License-Identifier: Apache-2.0
"""Readers of tar, zip, deb and images, which accept only what all installers read alike.

``artifact`` chooses ``tar_archive``, ``zip_archive``, ``debian_package`` or ``container_image``.  Each
reads through ``unpacking``, writes no file, and hands every member to the ``collection``.  That keeps
``installed_names``, the texts of ``deciding_files``, and what it learns from ``source_code``.
``image_layers`` stacks the layers of a container image.
"""
