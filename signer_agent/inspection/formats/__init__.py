# SPDX-License-Identifier: Apache-2.0
"""Strict readers for tar archives, zip archives, and Debian packages.

Installers disagree about how to interpret unusual archives. An attacker can use a disagreement between
installers (a parser differential) to show one set of files to approvers and install another. These readers
therefore accept only the subset of each format on which installers agree, and reject everything else (ADR
31). The readers never write to disk.

``artifact`` detects the format and calls ``tar_archive``, ``zip_archive``, or ``debian_package``. Every
reader gets its data through ``decompression``, which limits size and time, and passes each file to a
``FileCollector``. The collector hashes the file, asks ``plain_text`` whether a diff can show it, and scans it
with ``source_code`` if it is code. Finally, ``installed_names`` determines the names that are compared.

``image_layer`` reads a layer of a container image with the same parts, and with rules for container runtimes.
"""
