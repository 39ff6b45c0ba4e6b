# SPDX-License-Identifier: Apache-2.0
"""The commands with which consumers verify a release key's signatures using standard tools.

The consumer's copy of the public key is named after the organization, so that the key files that are
published with each release do not overwrite the trusted copy.
"""

from typing import Final

from quorumseal.proofs.signatures.keys import PublicKey, Scheme
from quorumseal_addons.release_key.openssh import NAMESPACE

COMPARE_FILES: Final = "sha256sum --check --ignore-missing SHA256SUMS"


def verify_commands(organisation: str, key: PublicKey) -> dict[str, str]:
    """Return the command that verifies the signature of ``SHA256SUMS`` with each tool, by tool name.

    The GPG command uses ``gpgv`` with a dedicated keyring, because ``gpg --verify`` accepts any imported key.
    """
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
