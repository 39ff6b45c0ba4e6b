# SPDX-License-Identifier: Apache-2.0
"""The verification tools that the ``tools`` measurement runs, with the commands to run and install each."""

from shlex import quote
from typing import Final

from quorumseal.frozen import Frozen
from tests.harness import cached_programs

QUORUM = "itself"
KEY = "by the release key"


class Tool(Frozen, kw_only=False):
    """A verification tool, and the shell command that verifies the release in the current directory."""

    name: str
    demands: str
    command: str
    """Exit code 0 means accepted. ``$OWN`` contains the consumer's trusted files. ``$IMAGE`` is the image."""
    version: str
    """A command that prints the tool's version, and fails if the tool is missing."""
    fetch: str = ""
    """A command that installs the tool under ``$TOOLS``."""


def _cached(program: str) -> str:
    return f"python {quote(cached_programs.__file__)} $TOOLS/bin {program}"


_COSIGN: Final = "cosign version", _cached("cosign")
_SUMS: Final = "widget@1.0.signatures/SHA256SUMS"
_FILES: Final = f"sha256sum --check --strict {_SUMS}"
_BUNDLE: Final = "widget@1.0.signatures/files.sigstore.json"
_FILE_DIGEST: Final = "$(sha256sum -t widget.tar.gz | sha256sum | cut -c 1-64)"
_PRIVATE: Final = "--insecure-ignore-tlog --key $OWN/acme.pem"
_POD: Final = (
    "printf 'apiVersion: v1\\nkind: Pod\\nmetadata: {name: widget}\\n"
    'spec: {containers: [{name: widget, image: "%s"}]}\' "$PINNED" >pod.yaml'
)
_PYTHON: Final = """
import json, sys
from hashlib import sha256
from cryptography.hazmat.primitives.serialization import load_pem_public_key
from securesystemslib.dsse import Envelope
from securesystemslib.signer import SSlibKey
file, pem, bundle = (open(name, "rb").read() for name in sys.argv[1:])
dsse = json.loads(bundle)["dsseEnvelope"]
key = SSlibKey.from_crypto(load_pem_public_key(pem), keyid=dsse["signatures"][0]["keyid"])
envelope = Envelope.from_dict(dsse)
envelope.verify([key], 1)
digests = [subject["digest"].get("checksumLine") for subject in json.loads(envelope.payload)["subject"]]
line = f"{sha256(file).hexdigest()}  {sys.argv[1]}\\n"
sys.exit(0 if sha256(line.encode()).hexdigest() in digests else "another file")
"""
_NODE: Final = """
const { readFileSync } = require('fs'), { createHash, createPublicKey } = require('crypto')
const { bundleFromJSON } = require('@sigstore/bundle')
const { Verifier, toSignedEntity, toTrustMaterial } = require('@sigstore/verify')
const [file, pem, json] = process.argv.slice(1).map(name => readFileSync(name))
const key = { publicKey: createPublicKey(pem), validFor: () => true }
const nobody = { certificateAuthorities: [], timestampAuthorities: [], tlogs: [], ctlogs: [] }
const bundle = bundleFromJSON(JSON.parse(json))
const none = { ctlogThreshold: 0, tlogThreshold: 0, timestampThreshold: 0 }
new Verifier(toTrustMaterial(nobody, () => key), none).verify(toSignedEntity(bundle))
const sha256 = data => createHash('sha256').update(data).digest('hex')
const digest = sha256(`${sha256(file)}  ${process.argv[1]}\\n`)
const { subject } = JSON.parse(bundle.content.dsseEnvelope.payload)
if (!subject.some(artifact => artifact.digest.checksumLine === digest)) throw new Error('another file')
"""

# fmt: off
TOOLS: Final = (
    Tool("quorumseal verify", QUORUM,
         "quorumseal verify widget.tar.gz --bundle widget@1.0.quorumseal.json $TRUST"
         " && quorumseal verify --image $IMAGE $TRUST", "quorumseal --version"),
    Tool("Kyverno", KEY,
         f"{_POD}; kyverno apply $OWN/signed.yaml --resource pod.yaml --registry",
         "kyverno version | grep -Ev ' v?1[.]1?[0-8][.]' | grep Version", _cached("kyverno")),
    Tool("cosign verify", KEY, f"cosign verify {_PRIVATE} $IMAGE", *_COSIGN),
    Tool("cosign verify-blob-attestation", KEY,
         f"cosign verify-blob-attestation {_PRIVATE} --type https://quorumseal.dev/released-files/v1"
         f" --bundle {_BUNDLE} --digestAlg checksumLine --digest {_FILE_DIGEST}", *_COSIGN),
    Tool("skopeo copy", KEY,
         "skopeo --policy $OWN/policy.json copy --src-tls-verify=false docker://$IMAGE dir:copied",
         "skopeo --version", _cached("skopeo")),
    Tool("podman pull", KEY,
         "PATH=$(dirname $(realpath $(command -v podman))):$PATH"  # Podman needs its helper programs.
         " podman --root $OWN/images --runroot $OWN/run --storage-driver vfs"
         " pull --signature-policy $OWN/policy.json --tls-verify=false $IMAGE",
         "podman --version", _cached("podman")),
    Tool("openssl", KEY,
         f"openssl pkeyutl -verify -pubin -inkey $OWN/acme.pem -rawin -in {_SUMS} -sigfile {_SUMS}.sig"
         f" && {_FILES}", "openssl version"),
    Tool("ssh-keygen", KEY,
         f"ssh-keygen -Y verify -f $OWN/acme.ssh -I acme -n file -s {_SUMS}.ssh.sig <{_SUMS} && {_FILES}",
         "ssh -V"),
    Tool("gpg", KEY,
         f"gpg --dearmor <$OWN/acme.asc >acme.gpg && gpgv --keyring ./acme.gpg {_SUMS}.asc {_SUMS}"
         f" && {_FILES}", "gpg --version"),
    Tool("slsa-verifier verify-vsa", KEY,
         "slsa-verifier verify-vsa --attestation-path widget@1.0.signatures/vsa.intoto.jsonl"
         " --verifier-id urn:quorumseal:acme --resource-uri pkg:generic/acme/widget@1.0"
         " --verified-level QUORUM_APPROVED --public-key-path $OWN/acme.pem"
         f" --subject-digest checksumLine:{_FILE_DIGEST}",
         "slsa-verifier version >/dev/null 2>&1", _cached("slsa-verifier")),
    Tool("securesystemslib", KEY,
         f"$TOOLS/sslib/bin/python -c {quote(_PYTHON)} widget.tar.gz $OWN/acme.pem {_BUNDLE}",
         "$TOOLS/sslib/bin/pip show securesystemslib",
         "python3 -m venv $TOOLS/sslib && $TOOLS/sslib/bin/pip install --quiet 'securesystemslib[crypto]'"),
    Tool("@sigstore/verify", KEY,
         f"node -e {quote(_NODE)} -- widget.tar.gz $OWN/acme.pem {_BUNDLE}",
         "node -p \"require('@sigstore/verify/package.json').version\"",
         "npm install --silent --no-save --prefix $TOOLS/bin @sigstore/verify@3 @sigstore/bundle@4"),
)
# fmt: on
