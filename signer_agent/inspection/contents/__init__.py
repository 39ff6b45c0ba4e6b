# SPDX-License-Identifier: Apache-2.0
"""Compares the contents of a release with those of the previous release.

``release_comparison`` is the entry point. ``release_files`` pairs each artifact with its previous version.
``sandboxed_reader`` then reads both into an ``inventory``, which describes the files inside an artifact, and
runs the rules in ``changes`` on the two inventories. ``changed_files`` lists the files that differ, and names
those that the diff cannot show. ``chunk_names`` tells it which files a JavaScript bundler has only renamed.
``added_and_removed`` chooses the added and removed files that an approval names, ``file_lists`` orders
the files that the diff cannot show, and ``file_counts`` sums up the whole release.

Each platform of a container image is one more package. ``image_file_system`` applies its layers, and
``image_comparison`` reports each change once, however many platforms have it. ``oci_artifacts`` covers
what has no file system, such as a Helm chart.

``inventory_storage`` serializes an inventory, so that it can leave the sandbox and be stored in a cache. With
the cache, a later review does not need the files of the previous release.
"""
