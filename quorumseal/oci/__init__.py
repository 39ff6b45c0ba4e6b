# SPDX-License-Identifier: Apache-2.0
"""A client for container registries, which agents, publishers, and consumers use.

``registry`` implements the OCI distribution protocol. It relies on ``reference`` to parse image references,
and on ``credentials`` to find the user's login. On top of the client, ``image`` reads an image's platforms
and configuration, and ``referrers`` reads and writes the files that a registry stores alongside an image.
``tagged_lists`` keeps the lists that are stored under tags, and ``withdrawal`` removes a release's proofs.
The coordinator never contacts a registry.

``image_parser`` accepts only images that all container runtimes interpret in the same way. It relies on
``manifests`` to read the documents, on ``image_settings`` for the values that a review compares, and on
``attestations`` to check the parts that a review skips.
"""
