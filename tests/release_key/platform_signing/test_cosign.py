# SPDX-License-Identifier: Apache-2.0
"""Tests cosign with a key in Vault and no transparency log. ``test_signing_tools.py`` covers Rekor."""

import pytest

from tests.harness.vault import VaultServer
from tests.release_key.platform_signing.formats import PackageFormat
from tests.release_key.platform_signing.harness import open_workshop
from tests.release_key.platform_signing.services import (
    IMAGES,
    REGISTRY,
    REPOSITORY,
    check_image,
    key_in_vault,
    open_signer,
)

IMAGE = PackageFormat(
    name="an image by cosign",
    programs="cosign crane vault",
    keys=(
        REPOSITORY,
        key_in_vault("cosign", "ecdsa-p256"),
        "cosign signing-config create --out signing-config.json",
        "cosign trusted-root create --out trusted-root.json",
    ),
    build=IMAGES,
    verify="""cosign verify --key ../signing/cosign.pub --trusted-root ../signing/trusted-root.json \\
        --insecure-ignore-tlog "$(cat ../build/image)" """,
    unsigned="no signatures found",
)


@pytest.mark.slow
def test_cosign_signs_an_image_with_its_key_in_vault(vault: VaultServer) -> None:
    with open_signer(IMAGE, vault.environment, REGISTRY) as workshop:
        check_image(IMAGE, workshop)


@pytest.mark.parametrize(
    ("product", "repository", "is_signed"),
    [
        ("widget", "registry.acme.example/widget", True),
        ("gadget", "registry.acme.example/widget", False),
        ("widget", "registry.acme.example/widget-2", False),
        ("widget", "registry.acme.example/widge", False),
        ("widget", "registry-acme.example/widget", False),
    ],
)
def test_a_product_has_images_signed_only_in_its_own_repositories(
    product: str, repository: str, is_signed: bool
) -> None:
    with open_workshop(QUORUMSEAL_PRODUCT=product) as workshop:
        workshop.run("echo widget registry.acme.example/widget >signing/repositories")
        workshop.run("printf '#!/bin/sh\\necho started\\n' >home/cosign; chmod +x home/cosign")
        answer = workshop.attempt(f"PATH=$HOME:$PATH signing/sign {repository}@sha256:{'0' * 64}")
    assert answer.exit == (0 if is_signed else 1)
    assert answer.out == ("started\n" if is_signed else "")


@pytest.mark.parametrize(
    ("name", "signer", "own", "other"),
    [
        ("widget.zip", "cosign", "PK", '{"critical":'),
        ("widget.zip", "cosign", "PK", "DSSEv1 28 application/vnd.in-toto+json"),
        ("repomd.xml", "gpg", "<?xml version", "Origin: acme"),
        ("v1.0.tag", "ssh-keygen", "object 0123", "tree 0123"),
    ],
)
def test_the_signing_script_refuses_a_file_whose_signature_could_pass_for_another_format(
    name: str, signer: str, own: str, other: str
) -> None:
    with open_workshop(QUORUMSEAL_PRODUCT="widget") as workshop:
        workshop.run(f"printf '#!/bin/sh\\necho started >&2\\n' >home/{signer}; chmod +x home/{signer}")
        for start, exit_code, is_started in (own, 0, True), (other, 1, False):
            answer = workshop.attempt(f"echo '{start}' >{name}; PATH=$HOME:$PATH signing/sign {name}")
            assert answer.exit == exit_code
            assert ("started" in answer.err) == is_started
