# SPDX-License-Identifier: Apache-2.0
"""Signs approved releases with a release key, for tools that can verify one key but not a quorum.

Tools such as GPG, OpenSSH, and cosign expect a single signature. A release key provides a single signature,
but only for a release that has all of its required approvals. ``signing_conditions`` decides when the key may
sign. ``signatures`` derives what is signed from the release request, including attestations and the formats
that ``openpgp`` and ``openssh`` implement.

The key is kept on a computer called the signing host, which should be separate from the coordinator.
``create_command`` sets up the signing host, and prints the verification instructions for consumers. On the
coordinator, ``service`` runs ``delivery``, which requests signatures over the ``signing_protocol`` and
publishes them. On the signing host, ``sign_command`` passes each request to ``signing_host``. The signing
host and the coordinator do not trust each other: the host verifies the release, and the coordinator verifies
the signatures. ``policy_updates`` keeps the host informed of the active policy. ``published_files`` verifies
the published files for the monitor.

The subpackages add threshold keys and platform signatures. ``threshold`` splits the key among several agents,
so that no single computer has the key. ``platform_signing`` runs tools such as jsign and rpmsign, which embed
their own signatures in the approved files.
"""

from typing import Final

DIRECTORY: Final = "signatures"
"""The suffix of the directory ``PRODUCT@VERSION.signatures``, which is published next to the bundle."""
