# SPDX-License-Identifier: Apache-2.0
"""What a release key signs, for tools that can verify one key but not a quorum.

Tools such as GPG, OpenSSH, and cosign expect a single signature. A release key provides that signature, but
only for a release that has all of its required approvals. The coordinator asks for signatures
(``coordinator.release_key``), and the computers that hold the key make them (``signer_agent.release_key``).
The two sides do not trust each other, so both run the code in this package.

``signing_conditions`` decides when the key may sign, and ``signatures`` derives what is signed from the
release request. ``signing_protocol`` defines the messages between the coordinator and a signing host, and
``policy_receipts`` proves that a host has the active policy. ``platform_statement`` links platform-signed
files to the approved files. ``signature_directory`` writes the signatures next to a bundle.

A threshold key signs the same messages, but is split among several agents (see ``quorumseal.threshold``).
"""

from typing import Final

DIRECTORY: Final = "signatures"
"""The suffix of the directory ``PRODUCT@VERSION.signatures``, which is published next to the bundle."""
