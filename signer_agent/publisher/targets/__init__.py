# SPDX-License-Identifier: Apache-2.0
"""The target commands that Quorumseal ships, which a publisher runs to deliver an approved release.

``quorumseal-target KIND ARGUMENT...`` runs the script ``to_KIND.sh`` or ``to_KIND.py`` of this directory. To
add a kind of target, add such a script. The scripts decide nothing about approval: the publisher has already
checked the release and its files. Every script keeps the same promises:

* It is idempotent, because a publisher can crash after an upload and then run the script again.
* It exits with 0 only if the target serves the approved bytes. If the version exists with other content,
  it changes nothing, lists the differences, and says what a person must decide.
* It exits with 65 only if it changed nothing, because a refused release is not expected at the target.
* It leaves long waits to the publisher, by exiting with 75 or 76. The publisher then runs it again with
  ``QUORUMSEAL_CHECK=1``, and it uploads nothing. ``docs/how-to/publisher.md`` lists all exit codes.
* It takes credentials from the upload tool's own configuration, and never from its arguments.

Shell scripts start by reading ``common.sh``. The variable ``QUORUMSEAL_PYTHON`` names the Python that
Quorumseal is installed in.

The PyPI and npm scripts download what the registry serves, because some registries copy the hash that they
list from the uploader. No script unpacks a package. The npm script calls ``libnpmpublish``, because ``npm
publish`` follows paths in the unpacked files, and ``directories.bin`` can change the mode of a local file.
"""
