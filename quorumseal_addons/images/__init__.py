# SPDX-License-Identifier: Apache-2.0
"""Support for container images as release artifacts.

``registry`` is a client for OCI registries. It relies on ``reference`` to parse image references, and on
``credentials`` to find the user's login. On top of the client, ``image`` reads an image's platforms and
configuration, and ``referrers`` reads and writes the files that a registry stores alongside an image.

Agents, publishers, and consumers each run a different part of this package. An agent runs
``lookup_worker`` as a child process to resolve a tag and describe the image to an approver. A publisher
runs ``target``, which copies an approved image from a staging repository, and attaches the bundle and
the release key's signatures. A consumer runs ``quorumseal verify --image``, for
which ``verification`` downloads and verifies the attached bundle. The coordinator never contacts a registry.
"""
