# SPDX-License-Identifier: Apache-2.0
"""Tests ``docs/examples/sign`` with Notation, Rekor, Fulcio, relic, and jsign, which take long to build."""

import os
import re
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from tests.harness.vault import VaultServer
from tests.release_key.platform_signing.formats import AUTHORITY, FORMATS, PackageFormat
from tests.release_key.platform_signing.harness import SigningHarness
from tests.release_key.platform_signing.services import (
    ARCHIVE,
    IMAGES,
    REGISTRY,
    REPOSITORY,
    Service,
    check_file,
    check_image,
    key_in_vault,
    open_signer,
)
from tests.release_key.platform_signing.timestamp_authority import TimestampAuthority

pytestmark = [pytest.mark.slow, pytest.mark.deep("signing-tools")]


def certificate(name: str) -> str:
    return f"""openssl x509 -new -force_pubkey {name}.pub -subj /C=AQ/ST=Ross/O=acme/CN={name} \\
        -CA ca.pem -CAkey ca.key -extfile code.extensions -out {name}.pem; cat ca.pem >>{name}.pem"""


def key_in_file(name: str, kind: str = "RSA") -> str:
    return f"""openssl genpkey -algorithm {kind} -out {name}.key
        openssl pkey -in {name}.key -pubout -out {name}.pub"""


RELIC = """
echo 'tokens: {files: {type: file, pin: ""}}
keys: {mac: {token: files, keyfile: mac.key, x509certificate: mac.pem}}' >relic.yml
"""
MACH_O = PackageFormat(
    name="Mach-O",
    programs="relic go openssl",
    keys=(AUTHORITY, key_in_file("mac"), certificate("mac"), RELIC),
    build="""echo 'package main; func main() {}' >main.go
        GOOS=darwin GOARCH=amd64 go build -o ../dist/widget-macos main.go""",
    verify="relic verify --cert ../signing/ca.pem widget-macos",
    unsigned="contains no signatures",
)
JSIGN = replace(
    next(package_format for package_format in FORMATS if package_format.name == "exe"),
    programs="jsign java vault osslsigncode openssl",
    keys=(AUTHORITY, key_in_vault("code", "rsa-3072"), certificate("code"), "echo code:1 >code.vault"),
)
NOTATION_DIRECTORY = """
mkdir notation; cat >notation/signingkeys.json <<END
{"default": "acme", "keys": [{"name": "acme", "keyPath": "$PWD/images.key", "certPath": "$PWD/images.pem"}]}
END
"""
NOTATION_TRUST = """
echo '{"version": "1.0", "trustPolicies": [{"name": "acme", "registryScopes": ["*"],
    "signatureVerification": {"level": "strict"}, "trustStores": ["ca:acme"],
    "trustedIdentities": ["x509.subject: C=AQ, ST=Ross, O=acme, CN=images"]}]}' >policy.json
notation policy import policy.json; notation certificate add --type ca --store acme ca.pem
"""
NOTATION = PackageFormat(
    name="Notation",
    programs="notation crane openssl",
    keys=(
        AUTHORITY,
        key_in_file("images"),
        certificate("images"),
        NOTATION_DIRECTORY,
        NOTATION_TRUST,
        REPOSITORY,
    ),
    build=IMAGES,
    verify='notation verify "$(cat ../build/image)"',
    unsigned="no signature is associated",
)

P256 = "EC -pkeyopt ec_paramgen_curve:P-256"
REKOR = Service(
    name="REKOR",
    keys=key_in_file("rekor", "ed25519"),
    serve="""rekor serve --storage-dir "$PWD/tiles" --signer-filepath rekor.key --hostname 127.0.0.1 \\
        --http-port $REKOR --grpc-port $SPARE --http-metrics-port $METRICS --checkpoint-interval 1s""",
)
CERTIFICATE_LOG = Service(
    name="CT",
    keys=f"""{key_in_file("ct", P256)}
        openssl req -x509 -newkey {P256} -subj /O=acme/CN=fulcio -passout pass:fulcio -keyout fulcio.key \\
            -addext keyUsage=critical,keyCertSign -out fulcio.pem
        openssl ec -in ct.key -out ct.key""",
    serve="""tesseract --private_key ct.key --origin 127.0.0.1 --storage_dir "$PWD/certificates" \\
        --roots_pem_file fulcio.pem --ext_key_usages CodeSigning --http_endpoint 127.0.0.1:$CT""",
)
ISSUER = "$VAULT_ADDR/v1/identity/oidc"
FULCIO = Service(
    name="FULCIO",
    keys=f"""cat >fulcio.yaml <<END
oidc-issuers: {{"{ISSUER}": {{issuer-url: "{ISSUER}", client-id: sigstore, type: email}}}}
END""",
    serve="""fulcio serve --ca fileca --fileca-cert fulcio.pem --fileca-key fulcio.key \\
        --fileca-key-passwd fulcio --config-path fulcio.yaml --ct-log-url http://127.0.0.1:$CT \\
        --host 127.0.0.1 --port $FULCIO --grpc-host 127.0.0.1 --grpc-port $SPARE --metrics-port $METRICS \\
        --legacy-unix-domain-socket @fulcio-$FULCIO""",
)
IDENTITY = """
vault write identity/oidc/key/signing allowed_client_ids=sigstore
vault write identity/oidc/role/signing key=signing client_id=sigstore \\
    template='{"email": "signing@acme.example", "email_verified": true}'
echo 'path "identity/oidc/token/signing" { capabilities = ["read"] }' | vault policy write signing -
vault write auth/token/roles/signing allowed_entity_aliases=signing allowed_policies=signing
VAULT_TOKEN=$(vault token create -role signing -entity-alias signing -field token)
vault read -field token identity/oidc/token/signing >identity.jwt
"""
"""Vault is the OIDC provider here. It holds no key for cosign."""

SINCE = "start-time=2020-01-01T00:00:00Z"
USES_REKOR = f"--rekor url=http://127.0.0.1:$REKOR,api-version=2,operator=acme,{SINCE} --rekor-config ANY"
TRUSTS = {
    "rekor": f"--rekor url=http://127.0.0.1:$REKOR,public-key=rekor.pub,origin=127.0.0.1,{SINCE}",
    "fulcio": f"--fulcio url=http://127.0.0.1:$FULCIO,certificate-chain=fulcio.pem,{SINCE}",
    "ct": f"--ctfe url=http://127.0.0.1:$CT,public-key=ct.pub,{SINCE}",
    "tsa": f"--tsa url=$TSA,certificate-chain=$TSA_CHAIN,{SINCE}",
}
WITH_KEY = (
    key_in_vault("cosign", "ecdsa-p256"),
    f"cosign signing-config create {USES_REKOR} --out signing-config.json",
    f"cosign trusted-root create {TRUSTS['rekor']} --out trusted-root.json",
)
KEYLESS = (
    IDENTITY,
    f"""cosign signing-config create {USES_REKOR} --out signing-config.json \\
        --fulcio url=http://127.0.0.1:$FULCIO,api-version=1,operator=acme,{SINCE} \\
        --tsa url=$TSA,api-version=1,operator=acme,{SINCE} --tsa-config ANY""",
    f"cosign trusted-root create {' '.join(TRUSTS.values())} --out trusted-root.json",
)
BY_KEY = "--key ../signing/cosign.pub"
BY_IDENTITY = f"""--certificate-identity signing@acme.example --certificate-oidc-issuer {ISSUER} \\
    --use-signed-timestamps"""
"""This Rekor tells no time, and the certificate lasts ten minutes."""


def by_cosign(what: str, programs: str, keys: tuple[str, ...], signer: str) -> PackageFormat:
    """No check of the verifier is switched off."""
    trust = f"--trusted-root ../signing/trusted-root.json {signer}"
    file = PackageFormat(
        name=f"cosign's {what}",
        programs=f"cosign crane vault openssl {programs}",
        keys=(*keys, REPOSITORY),
        build=ARCHIVE,
        verify=f"cosign verify-blob {trust} --bundle widget.zip.sigstore.json widget.zip",
        unsigned="only supported with --new-bundle-format|sigstore.json: no such file",  # there is no bundle
    )
    verify = f'cosign verify {trust} "$(cat ../build/image)"'
    return (
        file if what == "file" else replace(file, build=IMAGES, verify=verify, unsigned="no signatures found")
    )


def check_cosign(kind: PackageFormat, workshop: SigningHarness, *others: tuple[str, str]) -> None:
    """Each of the others changes what the verifier trusts, and has its reason to refuse then."""
    (check_image if kind.build == IMAGES else check_file)(kind, workshop)
    workshop.run("[ ! -e approved ] || cp approved image", "build")
    workshop.run(kind.verify, "signed")
    for options, reason in others:
        refused = workshop.attempt(f"{kind.verify} {options}", "signed")
        assert refused.exit != 0, options
        assert re.search(reason, refused.text), refused.text
    if kind.build == ARCHIVE:
        refused = workshop.attempt(f"printf x >>widget.zip; {kind.verify}", "signed")
        assert refused.exit == 1, refused.text
        assert "failed to verify signature" in refused.err, refused.text


def without(workshop: SigningHarness, left_out: str, *, of: str) -> str:
    trusted = " ".join(TRUSTS[service] for service in of.split() if service != left_out)
    workshop.run(f"cosign trusted-root create {trusted} --out no-{left_out}.json", "signing")
    return f"--trusted-root ../signing/no-{left_out}.json"


def test_relic_signs_a_mach_o_program() -> None:
    with open_signer(MACH_O, {}) as workshop:
        check_file(MACH_O, workshop)


def test_jsign_signs_an_exe_with_its_key_in_vault(vault: VaultServer) -> None:
    with open_signer(JSIGN, vault.environment) as workshop:
        check_file(JSIGN, workshop)


def test_notation_accepts_only_an_approved_image_that_the_trusted_key_signed() -> None:
    with open_signer(NOTATION, {}, REGISTRY) as workshop:
        check_image(NOTATION, workshop)
        # The forger's authority and certificate have the same names as the real ones, but other keys.
        workshop.run(
            "\n".join([AUTHORITY, key_in_file("images"), certificate("images"), NOTATION_DIRECTORY]), "build"
        )
        workshop.run('XDG_CONFIG_HOME=$PWD notation sign "$(cat other)"', "build")
        refused = workshop.attempt('notation verify --verbose "$(cat other)"', "build")
        assert refused.exit == 1, refused.text
        assert "trusted certificate" in refused.err, refused.text


@pytest.mark.parametrize("what", ["file", "image"])
def test_cosign_signs_with_its_key_in_vault_and_logs_in_rekor(what: str, vault: VaultServer) -> None:
    kind = by_cosign(what, "rekor", WITH_KEY, BY_KEY)
    with open_signer(kind, vault.environment, REGISTRY, REKOR) as workshop:
        check_cosign(kind, workshop, (without(workshop, "rekor", of="rekor"), "log entries"))


@pytest.mark.parametrize("what", ["file", "image"])
def test_cosign_signs_keyless_with_fulcio_and_logs_in_rekor(
    what: str, vault: VaultServer, tmp_path: Path
) -> None:
    if not os.environ.get("QUORUMSEAL_OWN_NETWORK"):
        pytest.skip("Fulcio, which serves metrics on every address, for lack of a network namespace")
    kind = by_cosign(what, "rekor fulcio tesseract", KEYLESS, BY_IDENTITY)
    authority = TimestampAuthority(tmp_path)
    chain = tmp_path / "chain.pem"
    chain.write_bytes(authority.signer.pem.read_bytes() + authority.root.pem.read_bytes())
    with authority.serving() as address:
        environment = vault.environment | {"TSA": address, "TSA_CHAIN": str(chain)}
        with open_signer(kind, environment, REGISTRY, REKOR, CERTIFICATE_LOG, FULCIO) as workshop:
            reasons = {"rekor": "log entries", "fulcio": "leaf certificate", "ct": "SCT", "tsa": "timestamp"}
            check_cosign(
                kind,
                workshop,
                ("--certificate-identity mallory@acme.example", "no matching CertificateIdentity"),
                *((without(workshop, service, of=" ".join(TRUSTS)), why) for service, why in reasons.items()),
            )
