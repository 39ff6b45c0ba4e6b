# SPDX-License-Identifier: Apache-2.0
"""Tests for the policy settings about source repositories, CI jobs, and CI accounts."""

from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.statements.policy_settings import (
    PolicySettings,
    SourceRepository,
    TagPrefix,
    products_of,
    status_url_of,
)
from tests.harness.in_memory_org import POLICY
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.kernel.results import MALFORMED, answer, reread


def test_a_source_repository_applies_only_to_its_own_product() -> None:
    tags = "github.com/acme/widget@refs/tags/*"
    settings = reread(PolicySettings(sources=(SourceRepository(product="widget", repository=tags),)))
    assert settings.source_of("widget") == tags
    assert settings.source_of("gadget") is None
    assert PolicySettings().source_of("widget") is None


@pytest.mark.parametrize(
    "spelling",
    ["https://github.com/acme/widget", "github.com/acme/widget.git", "github.com/acme/widget@main"],
)
def test_a_noncanonical_source_repository_is_refused(spelling: str) -> None:
    assert answer(reread, SourceRepository(product="widget", repository=spelling)) == MALFORMED


def test_the_settings_give_the_trusted_ci_job_and_machine_signer_of_a_product() -> None:
    settings = reread(FakeOidcIssuer().settings())
    assert settings.job_of("widget") == FakeOidcIssuer().job()
    assert settings.job_of("gadget") is None
    assert FakeOidcIssuer().job().host == "github.com"
    assert [*settings.job_machines] == ["pipelines"]


def test_settings_without_ci_jobs_omit_the_jobs_and_accounts_fields() -> None:
    assert not {"jobs", "accounts"} & PolicySettings().to_json().keys()


@pytest.mark.parametrize(
    ("part", "name", "value"),
    [
        ("jobs", "issuer", "http://acme.example"),
        ("jobs", "repository_id", "07"),
        ("accounts", "number", "rita"),
    ],
)
def test_a_malformed_ci_job_or_ci_account_is_refused(part: str, name: str, value: str) -> None:
    written: Any = FakeOidcIssuer().settings().to_json()
    written[part][0][name] = value
    assert answer(PolicySettings.read, FieldReader(written)) == MALFORMED


def test_the_products_of_a_policy_are_those_that_its_rules_name() -> None:
    assert products_of(POLICY) == {"gadget", "widget"}


def test_only_readable_settings_give_a_status_url() -> None:
    url = "https://releases.acme.example/status.json"
    notes = PolicySettings(status_url=url).to_json()
    assert status_url_of(replace(POLICY, notes=notes)) == url
    assert status_url_of(replace(POLICY, notes={**notes, "future_setting": True})) is None


def test_a_product_has_one_tag_prefix_which_is_literal() -> None:
    prefix = TagPrefix(product="widget", prefix="widget-v")
    assert reread(PolicySettings(tag_prefixes=(prefix,))).tag_of("widget", "1.0") == "widget-v1.0"
    assert answer(reread, PolicySettings(tag_prefixes=(prefix, replace(prefix, prefix="")))) == MALFORMED
    assert answer(reread, replace(prefix, prefix="v\n")) == MALFORMED
