# SPDX-License-Identifier: Apache-2.0
from datetime import timedelta
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.policy import Policy, ReleaseKey, Root
from quorumseal.kernel.quorum import RoleRequirement
from quorumseal.kernel.signers import Key
from quorumseal.messages.formatting import key_text
from quorumseal.messages.policy_changes import change_text
from quorumseal.messages.policy_summary import describe_policy, list_keys
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.policy_diff import compare_policies, is_weaker_rule
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.statements.policy_settings import require_settings
from tests.harness.documents import names, need, revoked_keys, rule, signer
from tests.harness.keys import key
from tests.policy.harness import FILE, first_proposal

FIRST = first_proposal()
POLICY = FIRST.policy
assert FIRST.root is not None
ROOT: Root = FIRST.root


def lines(old: Policy, new: Policy, root: Root = ROOT) -> list[str]:
    return [
        f"{'!' if change.weakens else '·'} {change_text(change)}"
        for change in compare_policies(ROOT, old, root, new)
    ]


def test_an_equivalent_later_policy_has_an_empty_diff() -> None:
    assert lines(POLICY, replace(POLICY, history=POLICY.lineage, rules=POLICY.rules[::-1])) == []


@pytest.mark.parametrize(
    ("strict", "lax", "is_back_weaker"),
    [
        ("{ everyone = 3 }", "{ everyone = 2 }", False),
        ("{ everyone = 2, managers = 1 }", "{ everyone = 2 }", False),
        ("{ security = 2 }", "{ everyone = 2 }", True),
        ('veto = ["security", "managers"]', 'veto = ["security"]', False),
        ('security = ["scan", "sbom"] }', 'security = ["scan"] }', False),
        ("waivable = []", 'waivable = ["scan"]', False),
        ('duration = "1d"', 'duration = "2d"', False),
        ("{ everyone = 2 }\n#", "{ everyone = 2 }\n", False),
        ("requesters = ['security']", 'requesters = ["managers"]', True),
        ('"bob", "carol"]\nthreshold = 3', '"bob", "carol"]\nthreshold = 2', False),
        ('["alice", "bob"]', '["alice", "bob", "carol"]', False),
        ("[witnesses]\nthreshold = 2\n[root]", "[root]", False),
        ("[witnesses]\nmembers = ['bob']\n[root]", "[root]", False),
        ("rita = []", 'rita = ["managers"]', False),
        ('pat = ["security"]', "pat = []", True),
        ('[settings]\nveto_window = "1h"', "[settings]", False),
        ('[settings]\nreport_within = "1d"', "[settings]", False),
        ("[settings]\nmax_extensions = 1", "[settings]", False),
        ("[settings]\nbreak_glass_per_quarter = 1", "[settings]", False),
        ("demo = true\norg", "\norg", False),
    ],
)
def test_a_change_that_relaxes_a_control_is_marked_as_weakening(
    strict: str, lax: str, is_back_weaker: bool
) -> None:
    other = first_proposal(FILE.replace(lax, strict))
    assert other.root is not None
    assert any(change.weakens for change in compare_policies(other.root, other.policy, ROOT, POLICY))
    back = compare_policies(ROOT, POLICY, other.root, other.policy)
    assert back
    assert any(change.weakens for change in back) == is_back_weaker


def test_the_diff_shows_added_changed_and_removed_rules_for_each_product() -> None:
    release, revoke, emergency = POLICY.rules
    moved = (
        replace(release, products=names("widget")),
        replace(revoke, action=release.action, products=names("gadget new")),
    )
    any_two = "Requires any 2 people, who can include the requester. Anyone on the team can request it."
    found = lines(POLICY, replace(POLICY, rules=moved))
    assert [line.partition(" Old rule: ")[0] for line in found] == [
        (
            "! Change the release rule for gadget. "
            "New: It requires any 2 people. Old: It requires 1 approval each from engineering and security. "
            "New: The requester's own approval counts. Old: The requester's own approval does not count. "
            "New: Anyone on the team can request it. Old: The managers role can request it. "
            "New: No one can veto it. Old: The security role can veto it."
        ),
        f"! Add a release rule for new. {any_two}",
        "! Remove the revoke rule for gadget and widget.",
        f"· Remove the {emergency.action} rule for gadget.",
    ]


def test_the_diff_lists_added_and_removed_people_and_keys() -> None:
    others = [listed for listed in POLICY.signers if listed.name not in ("dan", "rita")]
    new = replace(
        POLICY,
        signers=(*others, signer("dan/2", "security", machine=True), signer("eve", "legal")),
        revoked_keys=revoked_keys("dan old"),
    )
    assert lines(POLICY, new) == [
        "! Change dan from a signer with the security role to a machine signer with the security role.",
        "! Add eve as a signer with the legal role (excluded from the everyone role).",
        "· Remove the signer rita.",
        f"· Revoke dan's signing key: {fingerprint(key('dan'))}",
        f"! Add a new signing key for dan: {fingerprint(key('dan/2'))}",
        f"! Add a new signing key for eve: {fingerprint(key('eve'))}",
        f"· Remove rita's signing key without revoking it: {fingerprint(key('rita'))}",
        f"· Revoke the key {key('old').id} (never listed).",
    ]


SEAL = ReleaseKey(key=key("seal"), products=names("widget"))


@pytest.mark.parametrize(
    ("old", "new", "begins"),
    [
        ({"revoked_keys": revoked_keys("old")}, {}, "! Undo the revocation of the key sha256:"),
        (
            {"revoked_keys": revoked_keys("old")},
            {"revoked_keys": revoked_keys("old", POLICY.digest)},
            "· Change the last release that remains valid",
        ),
        ({}, {"release_keys": (SEAL,)}, f"! Add a release key: {fingerprint(SEAL.key)}"),
        ({"release_keys": (SEAL,)}, {}, "· Remove a release key"),
        (
            {"release_keys": (SEAL,)},
            {"release_keys": (replace(SEAL, products=names("")),)},
            f"· Change the products of a release key (previously widget): {fingerprint(SEAL.key)}",
        ),
        (
            {},
            {"log": replace(POLICY.log, origin="acme/2")},
            "! Replace the log acme/1 with the new log acme/2.",
        ),
        (
            {},
            {"expires": POLICY.expires + timedelta(hours=1)},
            "· Change the policy's expiry from 4 Jan 2028 to 4 Jan 2028, 01:00 UTC.",
        ),
    ],
)
def test_the_diff_shows_changes_to_revoked_keys_release_keys_the_log_and_the_expiry(
    old: dict[str, Any], new: dict[str, Any], begins: str
) -> None:
    [line] = lines(replace(POLICY, **old), replace(POLICY, **new))
    assert line.startswith(begins)


def test_the_diff_shows_keys_added_to_or_removed_from_the_root_alone() -> None:
    root = replace(ROOT, signers=(signer("alice/2", "root"), *ROOT.signers[1:]))
    assert lines(POLICY, POLICY, root) == [
        "· Renew the root of trust. The administrators are still any 2 of alice, bob, and carol.",
        f"! Add an offline key for alice, which signs only policy changes: {fingerprint(key('alice/2'))}",
        f"· Remove a key of alice from the root of trust: {fingerprint(key('alice'))}",
    ]


def test_a_key_is_shown_with_its_kind_and_with_control_characters_escaped() -> None:
    assert key_text(key("bob/stick")).endswith("(security key)")
    assert "(passkey at https://" in key_text(key("bob/phone"))
    odd = Key(scheme="odd", public="", application="\x1b[2J")
    assert key_text(odd) == f"{fingerprint(odd)} (unusable: 'odd \\x1b[2J')"


def test_keys_are_listed_with_their_owners() -> None:
    policy = replace(POLICY, release_keys=(SEAL,))
    listed = dict(list_keys(ROOT, policy, {key("bob").id}, {}))
    described = dict(describe_policy(ROOT, policy))
    assert listed["bob"] == f"{key_text(key('bob'))} (blocked)"
    assert listed["bob's agent"] == key_text(key("bob/witness"))
    assert described["Machine signer"] == f"ci (managers) {key_text(key('ci'))} {key_text(key('ci/witness'))}"
    assert described["Release key"] == f"{key_text(key('seal'))} signs widget for other tools."


def test_a_source_repository_is_shown_and_only_its_removal_is_marked_as_weakening() -> None:
    sourced = first_proposal(f'{FILE}\n[sources]\nwidget = "github.com/acme/widget"').policy
    said = "widget must be built from github.com/acme/widget"
    assert ("Source", f"{said}.") in describe_policy(ROOT, sourced)
    for old, new, mark in (POLICY, sourced, "·"), (sourced, POLICY, "!"):
        (line,) = lines(old, new)
        assert line.startswith(mark)
        assert said in line


def test_a_root_change_that_cannot_be_displayed_is_marked_as_weakening() -> None:
    said = lines(POLICY, POLICY, replace(ROOT, notes={"hidden": 1}))
    assert "! Change a part of the root of trust that Quorumseal cannot display." in said


def test_the_diff_shows_the_old_and_the_new_deadline() -> None:
    plain = first_proposal(FILE.replace("[settings]", '[settings]\ndeadline = "36h"')).policy
    (line,) = lines(POLICY, plain)
    assert "from 5 days to 36 hours" in line


def test_unreadable_settings_are_named_as_such_and_never_shown_as_defaults() -> None:
    newer = replace(POLICY, notes={**(POLICY.notes or {}), "future_setting": True})
    (change,) = compare_policies(ROOT, POLICY, ROOT, newer)
    assert change.about == "settings"
    assert change.weakens
    assert compare_policies(ROOT, newer, ROOT, newer) == ()
    assert {"Settings", "Deadline"} & dict(describe_policy(ROOT, newer)).keys() == {"Settings"}


def test_a_new_passkey_is_shown_with_the_page_that_registered_it() -> None:
    signers = [
        replace(listed, keys=(*listed.keys, key("bob/phone"))) if listed.name == "bob" else listed
        for listed in POLICY.signers
    ]

    [change] = compare_policies(ROOT, POLICY, ROOT, replace(POLICY, signers=tuple(signers)))

    assert change.weakens
    assert change.kind == "passkey_added"
    assert change_text(change).startswith("Add a passkey for bob, registered at https://")


def test_a_removed_key_does_not_count_as_a_new_one() -> None:
    signers = tuple(listed for listed in POLICY.signers if listed.name != "dan")
    changes = compare_policies(ROOT, POLICY, ROOT, replace(POLICY, signers=signers))
    assert {change.weakens for change in changes} == {False}


def with_settings(**changes: Any) -> Policy:
    return replace(POLICY, notes=replace(require_settings(POLICY), **changes).to_json())


def test_an_unblocked_key_without_a_known_owner_is_reported_by_its_id() -> None:
    key_id = key("mallory").id
    (change,) = compare_policies(ROOT, POLICY, ROOT, with_settings(unblocks=frozenset({key_id})))

    assert change.about == "unknown"
    assert change.facts == {"fingerprint": key_id}


def test_replacing_the_shipped_list_is_marked_as_weakening() -> None:
    old = digest_of(b"old")
    new = digest_of(b"new")
    (change,) = compare_policies(ROOT, with_settings(shipped=old), ROOT, with_settings(shipped=new))

    assert change.facts == {"old": old, "new": new}
    assert change.weakens


@pytest.mark.parametrize(
    "root",
    [
        replace(ROOT, signers=(replace(ROOT.signers[0], machine=True), *ROOT.signers[1:])),
        replace(ROOT, signers=(replace(ROOT.signers[0], roles=names("other")), *ROOT.signers[1:])),
        replace(ROOT, quorum=(replace(ROOT.quorum[0], checks=names("scan")),)),
        replace(ROOT, quorum=(replace(ROOT.quorum[0], role="other"),)),
    ],
)
def test_a_member_or_quorum_that_the_file_cannot_express_is_reported(root: Root) -> None:
    assert "root_unsupported" in [change.kind for change in compare_policies(ROOT, POLICY, root, POLICY)]


def test_requiring_an_sbom_for_releases_is_reported_as_an_exemption() -> None:
    plain = replace(POLICY, rules=(rule("release", (need("security"),), "security"),))
    required = replace(plain.rules[0], quorum=(need("security", 1, "sbom"),))
    requiring = replace(plain, rules=(required,))

    assert lines(plain, requiring)[-1].startswith("! The sbom check lets a requester")
    assert lines(requiring, requiring) == []


@pytest.mark.parametrize(
    ("old", "new", "is_weaker"),
    [
        ([need("everyone", 2)], [need("engineering"), need("security")], False),
        ([need("everyone", 2)], [need("security")], True),
        ([need("everyone", 2)], [need("engineering"), need("scanners")], True),
        ([need("everyone", 2, "scan")], [need("engineering"), need("security")], True),
        ([need("everyone"), need("security")], [need("engineering", 2)], True),
    ],
)
def test_naming_the_roles_of_as_many_people_does_not_weaken_an_emergency_of_any_people(
    old: list[RoleRequirement], new: list[RoleRequirement], is_weaker: bool
) -> None:
    people = signer("alice", "engineering everyone"), signer("carol", "security everyone")
    policy = replace(POLICY, signers=(*people, signer("scanner", "scanners", machine=True)))
    was, now = (rule("break-glass", tuple(quorum), "everyone") for quorum in (old, new))
    assert is_weaker_rule(now.action, was, now, policy) == is_weaker
