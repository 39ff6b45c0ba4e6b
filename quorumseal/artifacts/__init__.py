# SPDX-License-Identifier: Apache-2.0
"""The files of a release, on the machine of whoever asks: never through the coordinator.

``digests`` hashes them.  For a signer, ``finder`` looks for those that a request names, ``downloads`` gets
those that are elsewhere, and ``manifests`` tells an image that poses as a file.  ``beside`` writes what
add-ons publish with a bundle. ``image_parser`` reads the manifests of container images for all add-ons,
and raises ``image_errors``.
"""
