# SPDX-License-Identifier: Apache-2.0
"""What consumers type.  Their copy of the key has the organization's name, so no download replaces it."""

from typing import Final

from quorumseal.proofs.signatures.keys import PublicKey, Scheme
from quorumseal_addons.release_key.openssh import NAMESPACE

COMPARE_FILES: Final = "sha256sum --check --ignore-missing SHA256SUMS"


def consumer_lines(organisation: str, key: PublicKey) -> dict[str, str]:
    """Return the check of ``SHA256SUMS`` by each tool.  ``gpg --verify`` would take any imported key."""
    name = organisation
    if key.scheme is Scheme.ED25519:
        openssl = f"pkeyutl -verify -pubin -inkey {name}.pem -rawin -sigfile SHA256SUMS.sig -in SHA256SUMS"
    else:
        openssl = f"dgst -sha256 -verify {name}.pem -signature SHA256SUMS.sig SHA256SUMS"
    return {
        "gpg": f"gpg --dearmor <{name}.asc >{name}.gpg && "
        f"gpgv --keyring ./{name}.gpg SHA256SUMS.asc SHA256SUMS",
        "ssh-keygen": f"ssh-keygen -Y verify -f {name}.ssh -I {name} -n {NAMESPACE} "
        "-s SHA256SUMS.ssh.sig <SHA256SUMS",
        "openssl": f"openssl {openssl}",
    }
