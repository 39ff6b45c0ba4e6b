# SPDX-License-Identifier: Apache-2.0
"""Tests how administrators propose, review, and sign changes to ``shipped.txt``."""

from hashlib import sha256
from pathlib import Path

import pytest

from quorumseal.frozen import replace
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_file_writer import write_policy_config
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.proposals import Proposal, awaited_signers
from quorumseal.statements.policy_settings import require_settings
from quorumseal.statements.shipped_list import MAX_SHIPPED_BYTES, Label, write_shipped
from tests.harness.cli_org import CliOrg
from tests.harness.process_org import ProcessOrg

pytestmark = pytest.mark.slow

HASH = "a" * 64
LOCATION = "npm:widget https://npm.acme.example"
TARGET = f'\n[targets.npm]\nproduct = "widget"\nfiles = ["*"]\nlocation = "{LOCATION}"\n'


@pytest.fixture
def people(people: CliOrg, monkeypatch: pytest.MonkeyPatch) -> CliOrg:
    """An organization whose policy came from ``policy edit``, and that adopts fully signed proposals."""

    def put_proposal(proposal: Proposal) -> None:
        people.link.proposals.append(proposal)
        if not awaited_signers(proposal, people.org.state):
            people.org.adopt(proposal)
            people.link.proposals.clear()

    monkeypatch.setattr(people.link, "put_proposal", put_proposal)
    name = people.run("alice", "policy edit --renew --yes --json").json["proposal"]
    people.run("bob", f"policy sign {name} --yes")
    return people


def list_of(**labels: str) -> bytes:
    return write_shipped({(LOCATION, name, HASH): Label(label) for name, label in labels.items()})


def propose(people: CliOrg, data: bytes, options: str = "") -> str:
    """Propose a list as alice, and return the command with which another administrator signs it."""
    people.build(data, "shipped.txt")
    name = people.run("alice", f"policy edit --shipped shipped.txt --yes --json {options}").json["proposal"]
    return f"policy sign {name} --yes"


def adopt(people: CliOrg, data: bytes) -> None:
    people.run("bob", propose(people, data))


def test_the_review_warns_of_every_shipped_list_change_that_allows_an_unapproved_item(people: CliOrg) -> None:
    adopt(people, list_of(same="kept", excused="bad", forgotten="bad", found="kept", dropped="kept"))
    shown = people.run(
        "bob", propose(people, list_of(same="kept", excused="kept", found="bad", new="kept", evil="bad"))
    ).text
    for line in (
        "! Allow without approval (kept): 'new'",
        "! Allow a known incident (bad becomes kept): 'excused'",
        "! Forget an incident (bad is removed): 'forgotten'",
        "· Acknowledge an incident (bad): 'evil'",
        "· Acknowledge an incident (kept becomes bad): 'found'",
        "· Stop allowing (kept is removed): 'dropped'",
    ):
        assert f"{line} at '{LOCATION}', {HASH}" in shown
    assert "! Change shipped.txt" in shown
    assert "'same'" not in shown
    assert "less " not in shown


def test_an_item_name_in_the_shipped_list_review_cannot_escape_its_quotes(people: CliOrg) -> None:
    shown = people.run("bob", propose(people, list_of(**{"1' at 'npm:toy": "kept"}))).text
    assert rf"'1\x27 at \x27npm:toy' at '{LOCATION}'" in shown


def test_a_padded_name_is_shortened_on_the_screen_and_saved_in_full(people: CliOrg) -> None:
    name = f"widget{' ' * 900}end"
    shown = people.run("bob", propose(people, list_of(**{name: "kept"})))
    assert f"...' at '{LOCATION}', {HASH}" in shown.text
    assert " end'" not in shown.text
    assert name in Path(shown.out.split("less ")[1].split()[0]).read_text()


@pytest.mark.parametrize("served", [None, list_of(harmless="bad")], ids=["withheld", "replaced"])
def test_a_list_that_cannot_be_shown_is_signed_only_with_a_matching_copy(
    people: CliOrg, served: bytes | None
) -> None:
    sign = propose(people, data := list_of(malware="kept"))
    people.link.artifacts = {sha256(data).digest(): served} if served else {}
    people.build(list_of(harmless="bad"), "other.txt")
    for option in "", "--shipped other.txt":
        refused = people.run("bob", f"{sign} {option}", exit_code=3)
        assert refused.code == "proposal.unsafe"
        assert "harmless" not in refused.text
    assert len(people.link.proposals) == 1

    people.link.artifacts.clear()
    assert "'malware'" in people.run("bob", f"{sign} --shipped shipped.txt").text
    assert [*people.link.artifacts.values()] == [data]


def test_a_digest_of_something_that_is_not_a_list_is_not_signed(people: CliOrg) -> None:
    people.link.artifacts[sha256(b"junk").digest()] = b"junk"
    text = people.run("alice", "policy show --toml").out
    Path("policy.toml").write_text(
        text.replace("[settings]", f'[settings]\nshipped = "{digest_of(b"junk")}"')
    )
    assert people.run("alice", "policy edit policy.toml --yes", exit_code=3).code == "proposal.unsafe"
    assert people.link.proposals == []


def test_without_the_old_list_every_line_is_shown_as_new(people: CliOrg) -> None:
    adopt(people, old := list_of(history="kept", evil="bad"))
    people.link.artifacts.clear()
    sign = propose(people, list_of(history="kept"))
    shown = people.run("bob", sign.removesuffix("--yes"), "no", exit_code=3).text
    assert "! The current list is unavailable" in shown
    assert "(kept): 'history'" in shown
    people.build(old, "old.txt")
    shown = people.run("carol", f"{sign} --shipped old.txt").text
    assert "(bad is removed): 'evil'" in shown
    assert "history" not in shown


def test_a_flood_of_harmless_lines_does_not_hide_a_kept_line(people: CliOrg) -> None:
    flood = {f"{letter}{number}": "bad" for number in range(500) for letter in "az"}
    shown = people.run("bob", propose(people, list_of(malware="kept", **flood)))
    assert "! Allow without approval (kept): 'malware'" in shown.text
    assert shown.out.count("\n") < 24


def test_a_flood_of_kept_lines_is_counted_by_target_and_saved_in_full(people: CliOrg) -> None:
    Path("policy.toml").write_text(people.run("alice", "policy show --toml").out + TARGET)
    flood = {(f"npm:toy{number}", "1.0", HASH): Label.KEPT for number in range(1000)}
    shown = people.run(
        "bob", propose(people, write_shipped(flood) + list_of(malware="kept", evil="bad"), "policy.toml")
    )
    assert f"! Allow without approval (kept): 1 item at {LOCATION}" in shown.text
    assert "! Allow without approval (kept): 1,000 items at other locations" in shown.text
    file = people.agent_factory.home("bob").directory / "shipped-changes.txt"
    lines = file.read_text().splitlines()
    assert f"less {file}" in shown.text
    assert len(lines) == 1002
    assert "'evil'" in lines[-1]


@pytest.mark.parametrize("size", [1, MAX_SHIPPED_BYTES + 1])
def test_an_invalid_or_huge_file_is_not_proposed(people: CliOrg, size: int) -> None:
    people.build(b"x" * size, "shipped.txt")
    refused = people.run("alice", "policy edit --shipped shipped.txt --yes", exit_code=2)
    assert ("line 1" if size == 1 else "more than 16,777,216 bytes") in refused.text
    assert people.link.proposals == []
    assert people.link.artifacts == {}


@pytest.mark.parametrize("is_active", [False, True])
def test_repeating_the_command_uploads_the_list_again_and_signs_nothing(
    people: CliOrg, is_active: bool
) -> None:
    people.build(data := list_of(old="kept"), "shipped.txt")
    (adopt if is_active else propose)(people, data)
    before = [*people.link.proposals]
    people.link.artifacts = {}
    assert "was uploaded" in people.run("bob", "policy edit --shipped shipped.txt").text
    assert [*people.link.artifacts.values()] == [data]
    assert people.link.proposals == before


def test_a_routine_change_keeps_the_list_and_does_not_need_it(people: CliOrg) -> None:
    Path("policy.toml").write_text(people.run("alice", "policy show --toml").out + TARGET)
    adopt(people, data := list_of(old="kept"))
    people.link.artifacts.clear()
    assert digest_of(data) in people.run("alice", "policy show").text
    for change in "--renew", "policy.toml", "--new-log":
        assert "shipped" not in people.run("alice", f"policy edit {change} --yes").text
        assert require_settings(people.link.proposals[-1].policy).shipped == digest_of(data)


def test_urgent_requests_that_the_change_would_end_are_named_first(people: CliOrg) -> None:
    people.org.release("1.0")
    for action, version in ("hold", "1.0"), ("break-glass", "1.1"), ("release", "2.0"):
        people.org.force_request("rita", action, version)
    first, _, rest = people.run("bob", propose(people, list_of(old="kept"))).text.partition(
        "Sign this change"
    )
    assert first.startswith("! This change will interrupt the hold request for widget 1.0.")
    assert "break-glass request for widget 1.1" in first
    assert first.index("widget 1.1") < first.index("widget 2.0")
    assert "will interrupt" not in rest


def test_an_air_gapped_administrator_signs_with_a_copy_of_the_list(team: ProcessOrg) -> None:
    team.create_organization()
    stick = team.computer("stick")
    (stick / "shipped.txt").write_bytes(list_of(old="kept"))
    name = team.run("alice", f"policy edit --shipped {stick}/shipped.txt --yes --json").json["proposal"]
    team.run("alice", f"fetch --log {stick}/log")
    sign = f"policy sign {name} --from {stick}/log --out {stick}/out --yes"
    assert team.run("carol", sign, exit_code=3).code == "proposal.unsafe"
    assert "(kept): 'old'" in team.run("carol", f"{sign} --shipped {stick}/shipped.txt").text
    team.run("alice", f"submit {stick}/out")

    (stick / "shipped.txt").write_bytes(list_of(old="bad"))
    name = team.run("alice", f"policy edit --shipped {stick}/shipped.txt --yes --json").json["proposal"]
    shown = team.run("bob", f"policy sign {name} --yes").text
    assert "(kept becomes bad): 'old'" in shown
    assert "now active" in shown


def test_a_list_that_an_edited_file_names_is_checked_by_digest_and_proposed_with_its_lines(
    people: CliOrg,
) -> None:
    people.build(data := list_of(new="kept"), "shipped.txt")
    text = people.run("alice", "policy show --toml").out
    people.build(text.replace("[settings]", f'[settings]\nshipped = "{digest_of(data)}"').encode(), "p.toml")
    assert "add --shipped FILE" in people.run("alice", "policy edit p.toml --yes", exit_code=3).text
    shown = people.run("alice", "policy edit p.toml --shipped shipped.txt --yes").text
    assert "! Allow without approval (kept): 'new'" in shown


def test_a_second_policy_renewal_on_the_same_day_is_still_described_as_a_renewal(people: CliOrg) -> None:
    assert "Renew the policy, although it already" in people.run("alice", "policy edit --renew --yes").text


@pytest.mark.parametrize(("entries", "times_shown"), [(0, 1), (10, 2)])
def test_a_weakened_rule_is_repeated_at_the_prompt_only_if_it_has_scrolled_away(
    people: CliOrg, entries: int, times_shown: int
) -> None:
    config = policy_config_of(people.org.state.root, people.org.state.policy)
    weaker = tuple(
        replace(rule, quorum=rule.quorum[:1]) if rule.action == "release" else rule for rule in config.rules
    )
    Path("policy.toml").write_text(write_policy_config(replace(config, rules=weaker)))
    shipped = list_of(**{f"1.{number}": "kept" for number in range(entries)})
    sign = propose(people, shipped, "policy.toml").removesuffix(" --yes")

    shown = people.run("bob", sign, "no", exit_code=None).out

    lines = shown.splitlines()
    weakening = next(line for line in lines if line.startswith("  ! ") and "release" in line)
    assert lines.count(weakening) == times_shown
    assert weakening in lines[-23:]
