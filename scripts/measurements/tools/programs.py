# SPDX-License-Identifier: Apache-2.0
"""The tools that judge a release: how each is asked, and where it comes from."""

from enum import StrEnum, unique
from shlex import quote
from typing import Final

from quorumseal.value import Value
from tests.whole.stock_tools.test_files import SIGSTORE_VERIFY


@unique
class RequiredProof(StrEnum):
    """What a tool has to see before it says yes."""

    QUORUM = "itself"
    SEAL = "by the seal"
    CERTIFICATE = "no: it wants a certificate"
    ANY_SEAL = "no: it accepted a forgery"


class Tool(Value, kw_only=False):
    """A program, and the shell command by which it judges what lies in the current folder."""

    name: str
    proof: RequiredProof
    command: str
    """It exits with 0 for a yes. ``$OWN`` has what the consumer got once, ``$IMAGE`` is the image."""
    version: str
    """A command that prints it."""
    source: tuple[str, ...] = ()
    """The registry that has it, and its name there; for Go also the package, and edits of ``go.mod``."""
    needs: "tuple[Tool, ...]" = ()
    """Programs that it asks in a cluster."""

    @property
    def program(self) -> str:
        """What is fetched: a program, or modules for Node.js."""
        return "node_modules" if self.source[:1] == ("npm",) else self.version.split()[0]


_SUMS: Final = "widget@1.0/SHA256SUMS"
_FILES: Final = f"sha256sum --check --strict {_SUMS}"
_BUNDLE: Final = "widget@1.0/widget.tar.gz.sigstore.json"
_PYTHON: Final = """
import json, sys
from hashlib import sha256
from cryptography.hazmat.primitives.serialization import load_pem_public_key
from securesystemslib.dsse import Envelope
from securesystemslib.signer import SSlibKey
file, pem, bundle = (open(name, "rb").read() for name in sys.argv[1:])
said = json.loads(bundle)["dsseEnvelope"]
key = SSlibKey.from_crypto(load_pem_public_key(pem), keyid=said["signatures"][0]["keyid"])
envelope = Envelope.from_dict(said)
envelope.verify([key], 1)
digests = [each["digest"]["sha256"] for each in json.loads(envelope.payload)["subject"]]
sys.exit(0 if sha256(file).hexdigest() in digests else "another file")
"""
_CLAIMS: Final = """
import json, os, pathlib
for each in pathlib.Path("widget@1.0@approvals").glob("*.sigstore.json"):
    envelope = json.loads(each.read_text())["dsseEnvelope"]
    pathlib.Path(f"claims/release.{each.name.partition('.')[0]}.json").write_text(json.dumps(envelope))
pathlib.Path("digest.json").write_text(json.dumps({"digest": os.environ["DIGEST"]}))
"""
_POD: Final = (
    "printf 'apiVersion: v1\\nkind: Pod\\nmetadata: {name: widget}\\n"
    'spec: {containers: [{name: widget, image: "%s"}]}\' "$PINNED" >pod.yaml'
)
_PRIVATE: Final = "--insecure-ignore-tlog --key $OWN/release-key.pub"

REGISTRY: Final = Tool(
    "olareg",
    RequiredProof.QUORUM,
    "",
    "olareg version",
    ("go", "github.com/olareg/olareg@v0.2.2", "./cmd/olareg"),
)
"""Where the image is: it lists what refers to an image, and lets it be deleted."""
_CONTROLLER: Final = Tool(
    "source-controller",
    RequiredProof.SEAL,
    "",
    "source-controller",
    (
        "go",
        "github.com/fluxcd/source-controller@v1.8.5",  # the one that `flux install` of 2.8.8 deploys
        ".",
        "-dropreplace=github.com/fluxcd/source-controller/api",
        "-replace=github.com/fluxcd/pkg/artifact=github.com/fluxcd/pkg/artifact@v0.8.0",
    ),
)
_FLUX: Final = """
kubectl delete ocirepository widget --ignore-not-found
flux create source oci widget --url=oci://$REPOSITORY --tag=${IMAGE##*:} --insecure \
    --verify-provider=cosign --verify-secret-ref=acme --export | kubectl apply --filename -
said='{.status.conditions[?(@.type=="SourceVerified")].message}'
kubectl wait ocirepository widget --for=jsonpath="$said" --timeout=1m
kubectl get ocirepository widget --output=jsonpath="$said{\'\\n\'}"
kubectl wait ocirepository widget --for=condition=SourceVerified --timeout=0
kubectl wait ocirepository widget --for=condition=Ready --timeout=1m
"""
_NOTATION: Final = """
openssl req -x509 -newkey rsa:2048 -nodes -subj /C=AQ/ST=Ross/O=acme/CN=acme -keyout acme.key -out acme.pem
echo '{"version": "1.0", "trustPolicies": [{"name": "acme", "registryScopes": ["*"],
    "signatureVerification": {"level": "strict"}, "trustStores": ["ca:acme"], "trustedIdentities": ["*"]
}]}' >trustpolicy.json
export XDG_CONFIG_HOME=$PWD
notation certificate add --type ca --store acme acme.pem
notation policy import trustpolicy.json
"""
TOOLS: Final = (
    Tool(
        "quorumseal verify",
        RequiredProof.QUORUM,
        "quorumseal verify widget.tar.gz --bundle widget@1.0.quorumseal.json $TRUST"
        " && quorumseal verify --image $IMAGE $TRUST",
        "quorumseal --version",
    ),
    Tool(
        "exported script for files, with cosign",
        RequiredProof.QUORUM,
        "sh $OWN/approved.sh widget.tar.gz widget@1.0@approvals",
        "cosign version",
        ("conda", "cosign"),
    ),
    Tool(
        "exported script for images, with cosign",
        RequiredProof.QUORUM,
        "sh $OWN/approved.sh $PINNED",
        "cosign version",
        ("conda", "cosign"),
    ),
    Tool(
        "Kyverno",
        RequiredProof.QUORUM,
        f"{_POD}; kyverno apply $OWN/kyverno.yaml --resource pod.yaml --registry",
        "kyverno version",
        ("go", "github.com/kyverno/kyverno@v1.19.0", "./cmd/cli/kubectl-kyverno"),
    ),
    Tool(
        "Flux",
        RequiredProof.ANY_SEAL,
        _FLUX,
        "flux --version",
        ("conda", "flux", "etcd", "kubernetes-client", "kubernetes-server"),
        (_CONTROLLER,),
    ),
    Tool(
        "cosign verify",
        RequiredProof.SEAL,
        f"cosign verify {_PRIVATE} $IMAGE",
        "cosign version",
        ("conda", "cosign"),
    ),
    Tool(
        "cosign verify-blob-attestation",
        RequiredProof.SEAL,
        f"cosign verify-blob-attestation {_PRIVATE} --type https://quorumseal.dev/seal/v1"
        f" --bundle {_BUNDLE} widget.tar.gz",
        "cosign version",
        ("conda", "cosign"),
    ),
    Tool(
        "skopeo copy",
        RequiredProof.SEAL,
        "skopeo --policy $OWN/policy.json copy --src-tls-verify=false docker://$IMAGE dir:copied",
        "skopeo --version",
        ("conda", "skopeo"),
    ),
    Tool(
        "podman pull",
        RequiredProof.SEAL,
        "podman --root $PWD/images --runroot $PWD/run --storage-driver vfs"
        " pull --signature-policy $OWN/policy.json --tls-verify=false $IMAGE",
        "podman --version",
        ("conda", "podman"),
    ),
    Tool(
        "openssl",
        RequiredProof.SEAL,
        f"openssl pkeyutl -verify -pubin -inkey $OWN/release-key.pub -rawin -in {_SUMS} -sigfile {_SUMS}.sig"
        f" && {_FILES}",
        "openssl version",
        ("debian", "openssl"),
    ),
    Tool(
        "ssh-keygen",
        RequiredProof.SEAL,
        'echo "acme $(cat $OWN/release-key.ssh.pub)" >signers'
        f" && ssh-keygen -Y verify -f signers -I acme -n file -s {_SUMS}.ssh.sig <{_SUMS} && {_FILES}",
        "ssh -V",
        ("debian", "openssh-client"),
    ),
    Tool(
        "minisign",
        RequiredProof.SEAL,
        f"minisign -V -p $OWN/release-key.minisign.pub -x {_SUMS}.minisig -m {_SUMS} && {_FILES}",
        "minisign -v",
        ("debian", "minisign"),
    ),
    Tool(
        "gpg",
        RequiredProof.SEAL,
        f"mkdir -pm 700 gnupg; export GNUPGHOME=gnupg; gpg --batch --import $OWN/release-key.asc"
        f" && gpg --batch --verify {_SUMS}.asc {_SUMS} && {_FILES}",
        "gpg --version",
        ("debian", "gnupg"),
    ),
    Tool(
        "apt-get update",
        RequiredProof.SEAL,
        'cp widget@1.0/InRelease .; mkdir -p apt/lists/partial; touch apt/status; echo "'
        'deb [signed-by=$OWN/release-key.asc] file:$PWD ./" >apt/sources'
        " && apt-get update -oDir::State=$PWD/apt -oDir::State::status=$PWD/apt/status -oDir::Cache=$PWD/apt"
        " -oDir::Etc::SourceList=$PWD/apt/sources -oDir::Etc::SourceParts=/dev/null -oAPT::Sandbox::User="
        " -oAPT::Update::Error-Mode=any",
        "apt-get --version",
        ("debian", "apt"),
    ),
    Tool(
        "dnf makecache",
        RequiredProof.SEAL,
        "cp widget@1.0/repodata/repomd.xml.asc repodata"
        " && dnf --assumeyes --installroot=$PWD/root --releasever=1 --setopt=reposdir=/dev/null"
        " --repofrompath=acme,file://$PWD --setopt=acme.skip_if_unavailable=0"
        " --setopt=acme.repo_gpgcheck=1 --setopt=acme.gpgkey=file://$OWN/release-key.asc makecache",
        "dnf --version",
        ("debian", "dnf"),
    ),
    Tool(
        "slsa-verifier verify-vsa",
        RequiredProof.SEAL,
        "slsa-verifier verify-vsa --attestation-path widget@1.0/vsa.intoto.jsonl"
        " --verifier-id https://acme/log --resource-uri pkg:generic/acme/widget@1.0"
        " --verified-level QUORUM_APPROVED"
        " --public-key-path $OWN/release-key.pub --subject-digest sha256:$DIGEST",
        "slsa-verifier version >/dev/null"
        " && ls $(dirname $(realpath $(command -v slsa-verifier)))/../conda-meta | grep slsa-verifier",
        ("conda", "slsa-verifier"),
    ),
    Tool(
        "securesystemslib",
        RequiredProof.SEAL,
        f"python -c {quote(_PYTHON)} widget.tar.gz $OWN/release-key.pub {_BUNDLE}",
        "python -m pip show securesystemslib",
    ),
    Tool(
        "@sigstore/verify",
        RequiredProof.SEAL,
        f"node -e {quote(SIGSTORE_VERIFY)} -- widget.tar.gz $OWN/release-key.pub {_BUNDLE}",
        "node -p \"require('@sigstore/verify/package.json').version\"",
        ("npm", "@sigstore/verify@3", "@sigstore/bundle@4"),
    ),
    Tool(
        "in-toto attestation-verifier",
        RequiredProof.QUORUM,
        f"mkdir -p claims; python -c {quote(_CLAIMS)} && attestation-verifier --layout $OWN/layout.json"
        " --attestations-directory claims --substitute-parameters digest.json",
        "attestation-verifier --version",
        ("go", "github.com/in-toto/attestation-verifier@latest", "."),
    ),
    Tool(
        "gh attestation verify",
        RequiredProof.CERTIFICATE,
        "cat $(python -c 'import sigstore; print(*sigstore.__path__)')/_store/*sigstore.dev/trusted_root.json"
        " | tr -d '\\n' >root.jsonl; GH_TOKEN=none gh attestation verify widget.tar.gz --owner acme"
        f" --bundle {_BUNDLE} --predicate-type https://quorumseal.dev/seal/v1"
        " --custom-trusted-root root.jsonl",
        "gh --version",
        ("conda", "gh"),
    ),
    Tool(
        "sigstore-python",
        RequiredProof.CERTIFICATE,
        f"sigstore verify identity --offline --bundle {_BUNDLE} --cert-identity releases@acme.example"
        " --cert-oidc-issuer https://accounts.acme.example widget.tar.gz",
        "sigstore --version",
        ("pypi", "sigstore"),
    ),
    Tool(
        "notation",
        RequiredProof.CERTIFICATE,
        f"{_NOTATION}notation verify --insecure-registry $PINNED",
        "notation version",
        ("go", "github.com/notaryproject/notation@v1.3.2", "./cmd/notation"),
    ),
)
