# SPDX-License-Identifier: Apache-2.0
"""Tests how targets and publishers are written, checked, displayed, and removed."""

import re

import pytest

from quorumseal.frozen import replace
from quorumseal.messages.policy_changes import change_text
from quorumseal.messages.policy_summary import describe_policy
from quorumseal.messages.policy_warnings import notice_texts
from quorumseal.policy.policy_diff import compare_policies
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change
from quorumseal.policy.policy_file_reader import read_policy_config
from quorumseal.policy.policy_file_writer import write_policy_config
from quorumseal.policy.policy_warnings import find_unmatchable_wheels, find_warnings
from quorumseal.policy.proposal_checks import check_change
from tests.harness.documents import names
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.policy.harness import (
    FILE,
    apply_edit,
    context_of,
    error_of,
    first_proposal,
    org_from_file,
    with_signatures,
)

LOCATION = "pypi:widget https://pypi.acme.example/simple"
WITHOUT = FILE.replace('ci = ["managers"]', 'ci = ["publishers"]')
WITH = f"""{WITHOUT}
[targets.widget-pypi]
product = "widget"
files = ["widget-{{version}}.tar.gz"]
location = "pypi:widget https://pypi.acme.example/simple"
publisher = "ci"
"""
TARGET = (
    "When a release is approved, ci delivers widget-{version}.tar.gz of widget to "
    "pypi:widget https://pypi.acme.example/simple. "
    "If the rules allow emergency releases, those are published too, which cannot be undone."
)


def differences(old: str, new: str) -> list[tuple[str, bool]]:
    was = first_proposal(old)
    now = first_proposal(new)
    assert was.root is not None
    found = compare_policies(was.root, was.policy, was.root, now.policy)
    return [(change_text(change), change.weakens) for change in found]


def test_targets_survive_a_round_trip() -> None:
    more = 'manual = true\nbreak_glass = false\n[targets."a.b"]\nproduct = "gadget"\nfiles = ["b", "a/*"]\n'
    config = read_policy_config(WITH + more)
    assert read_policy_config(write_policy_config(config)) == config
    assert [target.name for target in config.settings.targets or ()] == ["a.b", "widget-pypi"]


def test_tags_start_requests_of_a_signed_policy_is_left_out_of_the_policy_file() -> None:
    config = read_policy_config(WITH)
    (target,) = config.settings.targets or ()
    settings = replace(config.settings, targets=(replace(target, tags_start_requests=True),))
    assert read_policy_config(write_policy_config(replace(config, settings=settings))) == config


def change_to(org: InMemoryOrg, file: str) -> None:
    """Check a policy file as a signer would, and adopt it."""
    proposal = draft_change(read_policy_config(file), PolicyEditOptions(), (), context_of(org), at=org.now)
    check_change(proposal, context_of(org), at=org.now)
    org.adopt(with_signatures(org, proposal))


@pytest.mark.parametrize("between", [WITH, WITHOUT], ids=["directly", "after its removal"])
@pytest.mark.parametrize(
    ("was", "now"),
    [
        ("pypi:widget", "pypi:other"),
        ('location = "pypi:widget https://pypi.acme.example/simple"', ""),
        ('product = "widget"', 'product = "gadget"'),
    ],
)
def test_a_target_keeps_its_product_and_location(between: str, was: str, now: str) -> None:
    org = org_from_file(WITH)
    change_to(org, between)
    assert "cannot be moved" in error_of(lambda: change_to(org, WITH.replace(was, now)))
    change_to(org, WITH.replace(was, now).replace("widget-pypi", "renamed"))
    change_to(org, WITH.replace(".tar.gz", ".zip"))


def test_a_setting_that_is_false_is_the_same_as_an_omitted_setting() -> None:
    assert read_policy_config(WITH + "manual = false\n") == read_policy_config(WITH)


@pytest.mark.parametrize(
    ("line", "signed"), [("", True), ("break_glass = true", True), ("break_glass = false", "absent")]
)
def test_a_target_gets_emergency_releases_unless_it_opts_out(line: str, signed: object) -> None:
    (target,) = read_policy_config(WITH + line).settings.targets or ()
    assert target.to_json().get("break_glass", "absent") == signed


def test_the_example_in_the_comments_is_valid() -> None:
    (example,) = re.findall(r"# \[targets.*\n(?:#.*\n)*", write_policy_config(read_policy_config(FILE)))
    config = read_policy_config(FILE + re.sub("(?m)^# ", "", example))
    assert [target.location for target in config.settings.targets or ()] == [LOCATION]


def test_the_summary_shows_each_target() -> None:
    first = first_proposal(WITH)
    assert first.root is not None
    assert ("Target", f"widget-pypi: {TARGET}") in describe_policy(first.root, first.policy)


def test_adding_and_removing_a_target_are_both_marked_as_weakening() -> None:
    assert differences(WITHOUT, WITH) == [(f"Add the target widget-pypi. {TARGET}", True)]
    assert differences(WITH, WITHOUT) == [(f"Remove the target widget-pypi. Old target: {TARGET}", True)]


@pytest.mark.parametrize(
    ("was", "now"),
    [
        ('product = "widget"', 'product = "gadget"'),
        (".tar.gz", ".*"),
        ("pypi:widget", "pypi:other"),
        ('location = "pypi:widget https://pypi.acme.example/simple"', ""),
        ('publisher = "ci"', ""),
        ('publisher = "ci"', 'publisher = "ci"\nmanual = true'),
        ('publisher = "ci"', 'publisher = "ci"\nbreak_glass = false'),
    ],
)
def test_a_change_to_any_target_field_is_displayed_and_marked_as_weakening(was: str, now: str) -> None:
    ((text, weakens),) = differences(WITH, WITH.replace(was, now))
    assert weakens is True
    assert text.startswith("Change the target widget-pypi for ")
    pairs = [pair.split(" Old: ") for pair in text.split(" New: ")[1:]]
    assert pairs
    assert all(new != old for new, old in pairs)


def test_removing_a_publisher_keeps_its_targets_and_says_to_revoke_its_credentials() -> None:
    org = org_from_file(WITH + "manual = true\nbreak_glass = true\n")
    before = org.state
    apply_edit(org, remove=names("ci"))
    assert [
        (target.location, target.publisher, target.break_glass) for target in org.settings.targets or ()
    ] == [(LOCATION, None, True)]
    changes = compare_policies(before.root, before.policy, org.state.root, org.state.policy)
    assert any(
        change.weakens and "revoke its registry credentials" in change_text(change) for change in changes
    )


@pytest.mark.parametrize(
    ("was", "now", "why"),
    [
        (
            '["widget", "gadget"]',
            '["gadget"]',
            "[targets.widget-pypi] lists widget, but the policy has no such product",
        ),
        ('publisher = "ci"', 'publisher = "rita"', "rita, which is not a machine signer with the role"),
        ('ci = ["publishers"]', "ci = []", "ci, which is not a machine signer with the role"),
        ('ci = ["publishers"]', 'ci = ["publishers", "managers"]', "but its role managers can"),
        ('ci = ["publishers"]', 'ci = ["publishers", "engineering"]', "but its role engineering can"),
        ('veto = ["security"]', 'veto = ["publishers"]', "but its role publishers can"),
        ('duration = "2d"', 'requesters = ["publishers"]', "but its role publishers can"),
        (LOCATION, "web:https://alice:hunter2@acme.example", "without credentials"),
        (LOCATION, "git:https://alice:hunter2@acme.example", "tag protection and immutable releases instead"),
        (f'{LOCATION}"', 'git:https://acme.example/a"\ntags_start_requests = true', "tag protection"),
        ('publisher = "ci"', "tags_start_requests = true", "tags_start_requests"),
        (LOCATION, "oci:acme.example/widget", "needs staging instead of files"),
        (LOCATION, "pypi:widget", "needs its registry's URL"),
        (LOCATION, "npm:@acme/widget", "needs its registry's URL"),
        ("widget-{version}", "../widget", "must look like widget-{version}-*.whl"),
        ('["widget-{version}.tar.gz"]', "[]", "files"),
        ('publisher = "ci"', "manual = true", "needs a publisher"),
        ('publisher = "ci"', 'name = "other"', "name"),
        ('publisher = "ci"', "[targets.widget-pypi]", "twice"),
        ("[targets.widget-pypi]", "[targets.PyPI]", "PyPI"),
    ],
)
def test_an_unsafe_or_inconsistent_target_is_refused(was: str, now: str, why: str) -> None:
    assert was in WITH
    message = error_of(lambda: first_proposal(WITH.replace(was, now)))
    assert why in message, message
    assert "hunter2" not in message, message


@pytest.mark.parametrize("roles", ['["publishers"]', '["publishers", "managers"]'])
def test_the_machine_signer_of_a_ci_job_cannot_be_a_publisher(roles: str) -> None:
    policy = WITH.replace('["publishers"]', roles) + FakeOidcIssuer().policy_lines("rita", "ci")
    assert re.search("No rule allows ci|ci is a publisher", error_of(lambda: first_proposal(policy)))


def test_relaxing_a_target_without_a_publisher_is_marked_as_weakening() -> None:
    added = "break_glass = true"
    text = "accepts break-glass releases"
    monitored = WITH.replace('publisher = "ci"', "")
    strict = monitored + added.replace("true", "false")
    ((change, weakens),) = differences(strict, monitored + added)
    assert weakens is True
    assert change.count(text) == 1
    assert text in change.partition("Old:")[0]
    config = read_policy_config(monitored + added)
    assert read_policy_config(write_policy_config(config)) == config
    assert read_policy_config(write_policy_config(read_policy_config(strict))) == read_policy_config(strict)


def with_pattern(pattern: str) -> str:
    return WITH.replace("widget-{version}.tar.gz", pattern)


@pytest.mark.parametrize(
    ("pattern", "corrected"),
    [
        ("my-widget-{version}-*.whl", "my_widget-{version}-*.whl"),
        ("my-widget-*.whl", "my_widget-*.whl"),
        ("My-Big.Widget-{version}-py3-none-any.whl", "my_big_widget-{version}-py3-none-any.whl"),
        ("linux-x64/widget-2fa-{version}-*.whl", "linux-x64/widget_2fa-{version}-*.whl"),
    ],
)
def test_a_wheel_pattern_with_a_hyphen_in_the_package_name_is_corrected(pattern: str, corrected: str) -> None:
    (warning,) = find_unmatchable_wheels(first_proposal(with_pattern(pattern)).policy)
    assert warning.facts == {"target": "widget-pypi", "pattern": pattern, "corrected": corrected}


@pytest.mark.parametrize(
    "pattern",
    [
        "my_widget-{version}-*.whl",
        "My.Widget-{version}-*.whl",
        "widget-v{version}-*.whl",
        "widget-*-{version}-*.whl",
        "widget-1.0-{version}-*.whl",
        "widget-1.0-py3-*.whl",
        "*-py3-none-*.whl",
        "my-wheels/*.whl",
        "my-widget-{version}.tar.gz",
    ],
)
def test_a_pattern_that_can_match_gets_no_warning(pattern: str) -> None:
    assert not list(find_unmatchable_wheels(first_proposal(with_pattern(pattern)).policy))


def test_a_signed_policy_with_an_unmatchable_wheel_warns_and_can_still_be_changed() -> None:
    mistaken = with_pattern("my-widget-{version}-*.whl")
    org = org_from_file(mistaken)
    change_to(org, mistaken.replace('publisher = "ci"', 'publisher = "ci"\nmanual = true'))

    warnings = notice_texts(find_warnings(org.state.root, org.state.policy, at=org.now))
    assert "Write my_widget-{version}-*.whl" in " ".join(warnings)
