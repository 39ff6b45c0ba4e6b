# SPDX-License-Identifier: Apache-2.0
"""Tests adding a product, requiring a role, the warning about unused roles, and the form of fingerprints."""

import re

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Action
from quorumseal.messages.policy_warnings import notice_texts
from quorumseal.policy.bootstrap import preview_first_policy, suggest_policy_file
from quorumseal.policy.fingerprints import fingerprint, read_fingerprint
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.policy_warnings import find_unused_roles
from quorumseal.policy.proposal_review import review_change
from quorumseal.statements.policy_settings import require_settings
from tests.harness.documents import START, names
from tests.harness.keys import key, secret
from tests.policy.harness import (
    FILE,
    context_of,
    draft_edit,
    error_of,
    org_from_file,
)

SAME_RULES = FILE.replace('products = ["gadget"]', 'products = ["widget", "gadget"]')


@pytest.mark.parametrize(("file", "like"), [(FILE, "widget"), (FILE, "gadget"), (SAME_RULES, "")])
def test_a_new_product_gets_exactly_the_rules_of_the_product_that_it_is_based_on(
    file: str, like: str
) -> None:
    org = org_from_file(file)
    policy = draft_edit(org, products={"gizmo": like}).policy
    for action in Action:
        assert policy.find_rule(action, "gizmo") == policy.find_rule(action, like or "widget")
    without = tuple(replace(rule, products=rule.products - {"gizmo"}) for rule in policy.rules)
    assert without == org.state.policy.rules


@pytest.mark.parametrize(
    ("products", "message"),
    [
        ({"gizmo": ""}, "Specify which existing product's rules gizmo should get"),
        ({"gizmo": "wigdet"}, "Specify which existing product's rules gizmo should get"),
        ({"widget": "gadget"}, "The policy already has a product named widget"),
    ],
)
def test_the_rules_of_a_new_product_are_never_guessed(products: dict[str, str], message: str) -> None:
    assert error_of(lambda: draft_edit(org_from_file(), products=products)) == message


def test_a_new_product_inherits_no_target_or_source_and_the_review_says_so() -> None:
    extras = '[sources]\nwidget = "github.com/acme/widget"\n[targets.pypi]\nproduct = "widget"\nfiles = ["a"]'
    for text, expected in (extras, ["gizmo has no target or required source repository"]), ("", []):
        org = org_from_file(FILE + text)
        proposal = draft_edit(org, products={"gizmo": "widget"})
        assert require_settings(proposal.policy) == require_settings(org.state.policy)
        effects = notice_texts(review_change(proposal, context_of(org), at=org.now).consequences)
        assert re.findall("gizmo[^.]*", " ".join(effects)) == expected


def test_an_unused_role_gets_a_warning_whose_option_removes_it() -> None:
    org, add = org_from_file(), {"dan": names("legal")}
    [warning] = notice_texts(find_unused_roles(org.state.root, draft_edit(org, add=add).policy))
    assert "legal role of dan" in warning
    assert "--require legal" in warning
    policy = draft_edit(org, add=add, required_roles=names("legal security")).policy
    assert not [*find_unused_roles(org.state.root, policy)]
    release, *others = policy.rules
    assert [required.role for required in release.quorum] == ["engineering", "security", "legal"]
    assert (release.veto, others) == (names("legal security"), [*org.state.policy.rules[1:]])


def test_a_misspelled_role_gets_a_suggestion() -> None:
    org = org_from_file()
    policy = draft_edit(org, add={"rita": names("secuirty")}).policy
    assert "Did you mean security?" in notice_texts(find_unused_roles(org.state.root, policy))[0]


def test_a_policy_with_many_roles_cannot_stall_the_search_for_misspellings(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    org, compared = org_from_file(), list[str]()
    used, unused = (frozenset(f"{kind}{number}" for number in range(500)) for kind in ("used", "unused"))
    (first, *signers), (release, *rules) = org.state.policy.signers, org.state.policy.rules
    policy = replace(
        org.state.policy,
        signers=(replace(first, roles=used | unused), *signers),
        rules=(replace(release, veto=used), *rules),
    )
    target = "quorumseal.policy.policy_warnings.find_suggestion"
    monkeypatch.setattr(target, lambda _, choices: compared.extend(choices))
    assert 0 < len([*find_unused_roles(org.state.root, policy)]) < 50
    assert len(compared) < 2000


@pytest.mark.parametrize(
    "file",
    [
        pytest.param(FILE, id="a machine that requests"),
        pytest.param(FILE.replace("[machines]", '[machines]\nup = ["publishers"]'), id="a publisher"),
        pytest.param(
            FILE.replace("[machines]", '[machines]\neye = ["witness"]') + '[witnesses]\nmembers = ["eye"]',
            id="a witness",
        ),
        pytest.param(re.sub(r"(?m)^(alice|bob|carol) = \[", r'\g<0>"admins", ', FILE), id="administrators"),
        pytest.param(suggest_policy_file("acme", ["a"], dict.fromkeys("abc", names("dev"))), id="one role"),
    ],
)
def test_a_normal_role_gets_no_warning(file: str) -> None:
    assert not [*find_unused_roles(*preview_first_policy(read_policy_config(file), at=START))]


def test_a_fingerprint_is_fifty_digits_and_can_be_typed_in_any_grouping() -> None:
    shown = fingerprint(key("alice"))
    assert re.fullmatch(r"(\d{5}-){9}\d{5}", shown)
    typed = shown, shown.replace("-", ""), shown.replace("-", " \n"), secret("alice").public.fingerprint
    assert set(map(read_fingerprint, typed)) == {shown}
    for other in "mary-ann", shown[:-1], key("alice").id:
        assert read_fingerprint(other) == other
