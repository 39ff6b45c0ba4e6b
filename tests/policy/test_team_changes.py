# SPDX-License-Identifier: Apache-2.0
"""A join, a departure, or a reset keeps the administrators, witnesses, and CI accounts consistent."""

from typing import Any, Final

import pytest

from quorumseal.frozen import replace
from quorumseal.messages.formatting import awaited_text
from quorumseal.messages.policy_changes import summary_text
from quorumseal.messages.policy_warnings import notice_texts
from quorumseal.policy import team_changes
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.policy_config import PolicyConfig, policy_config_of
from quorumseal.policy.policy_edits import (
    PolicyEditOptions,
    draft_change,
    is_by_invitation,
    select_enrollments,
)
from quorumseal.policy.proposal_checks import check_change
from quorumseal.policy.proposal_review import ProposalReview, missing_signatures, review_change
from quorumseal.policy.team_changes import (
    Vacancies,
    add_signer,
    check_can_reset,
    find_vacancies,
    remove_signers,
    set_accounts,
    set_roles,
)
from quorumseal.rules.proposals import Enrollment, Proposal, can_add_signature
from quorumseal.statements.policy_settings import Target
from tests.harness.documents import names
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key
from tests.policy.harness import (
    FILE,
    apply_edit,
    context_of,
    enrollment,
    error_of,
    org_from_file,
    replies,
    with_signatures,
)

TWO_OF_TWO: Final = FILE.replace('["alice", "bob", "carol"]', '["alice", "bob"]')
WITH_JOB: Final = (
    FILE.replace('ci = ["managers"]', 'ci = ["jobs"]').replace(
        'requesters = ["managers"]', 'requesters = ["jobs"]'
    )
    + """
[jobs.widget]
machine = "ci"
provider = "github"
issuer = "https://token.actions.githubusercontent.com"
repository = "github.com/acme/widget"
repository_id = "1"
workflow = "release.yml"
[accounts."github.com"]
bob = "7"
"""
)


def with_witnesses(members: str, threshold: int = 1) -> str:
    return FILE.replace(
        "[root]", f"[witnesses]\nmembers = {members.split()}\nthreshold = {threshold}\n[root]"
    )


def config_of(org: InMemoryOrg) -> PolicyConfig:
    return policy_config_of(org.state.root, org.state.policy)


def drafted(org: InMemoryOrg, config: PolicyConfig, *enrollments: Enrollment) -> Proposal:
    """Draft a configuration, and check it as every administrator would."""
    options = PolicyEditOptions(new_keys_for=frozenset(enrolled.name for enrolled in enrollments))
    proposal = draft_change(config, options, enrollments, context_of(org), at=org.now)
    check_change(proposal, context_of(org), at=org.now)
    return proposal


def reviewed(org: InMemoryOrg, proposal: Proposal) -> ProposalReview:
    return review_change(proposal, context_of(org), at=org.now)


def added(org: InMemoryOrg, name: str = "eve", roles: str = "security", **kind: bool) -> PolicyConfig:
    kind = {"is_machine": False, "has_agent": True, **kind}
    return add_signer(org.state.root, org.state.policy, name, names(roles), **kind)


@pytest.mark.parametrize(
    ("file", "kind", "administrators"),
    [
        (FILE, {}, "alice bob carol"),
        (TWO_OF_TWO, {}, "alice bob eve"),
        (TWO_OF_TWO, {"is_machine": True}, "alice bob"),
        (TWO_OF_TWO, {"has_agent": False}, "alice bob"),
        (FILE.replace('["alice", "bob", "carol"]\nthreshold = 2', '["alice"]\nthreshold = 1'), {}, "alice"),
    ],
)
def test_a_new_person_becomes_an_administrator_only_to_repair_n_of_n_and_never_to_act_alone(
    file: str, kind: dict[str, bool], administrators: str
) -> None:
    org = org_from_file(file)
    config = added(org, "eve", "security", **kind)
    assert config.root == names(administrators)
    assert config.root_threshold == config_of(org).root_threshold


def test_an_organization_with_offline_keys_gets_no_administrator_with_an_everyday_key() -> None:
    org = org_from_file(TWO_OF_TWO)
    offline = replace(config_of(org), offline_keys={"bob": (key("bob/offline"),)})
    org.adopt(with_signatures(org, drafted(org, offline), "alice bob bob/offline"))
    assert added(org).root == names("alice bob")
    check_can_reset(org.state.root, org.state.policy, "bob")  # His offline key is not lost.


@pytest.mark.parametrize(
    ("file", "roles", "is_machine", "is_witness"),
    [
        (FILE, "security", False, True),
        (with_witnesses("alice bob carol dan rita ci", 2), "security", False, True),
        (with_witnesses("alice bob"), "security", False, False),
        (FILE, "builders", True, False),
        (FILE, "publishers", True, True),
        (with_witnesses("alice bob carol dan rita", 2), "publishers", True, False),
        (with_witnesses("ci"), "publishers", True, False),
    ],
)
def test_a_new_signer_becomes_a_witness_only_where_that_keeps_the_kind_of_quorum(
    file: str, roles: str, is_machine: bool, is_witness: bool
) -> None:
    org = org_from_file(file)
    policy = drafted(org, added(org, roles=roles, is_machine=is_machine), enrollment("eve")).policy
    new_witnesses = {witness.name for witness in {*policy.log.witnesses} ^ {*org.state.policy.log.witnesses}}
    assert new_witnesses == ({"acme/eve"} if is_witness else set())
    assert ("eve" not in policy.persons) == is_machine
    assert policy.log.threshold == org.state.policy.log.threshold


def test_a_new_person_is_no_witness_if_there_is_no_room(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(team_changes, "MAX_WITNESSES", 5)
    assert added(org_from_file()).witnesses == names("alice bob carol dan rita")


def test_adding_a_person_who_is_listed_without_keys_keeps_their_roles() -> None:
    org = org_from_file(FILE.replace("pat = []", 'pat = ["security"]'))
    policy = drafted(org, added(org, "pat", ""), enrollment("pat")).policy
    assert policy.roles_held("pat", key("pat")) == names("security everyone")
    assert error_of(lambda: added(org, "bob")) == "bob is already a signer"


def test_roles_are_set_exactly() -> None:
    config = config_of(org_from_file())
    assert set_roles(config, "dan", names("managers everyone")).people["dan"] == names("managers")
    assert set_roles(config, "ci", names("builders")).machines == {"ci": names("builders")}
    assert error_of(lambda: set_roles(config, "dann", names(""))) == "The policy has no signer named dann"


def test_a_cover_that_does_not_help_says_whose_absence_still_stops_a_release() -> None:
    org = org_from_file(
        FILE.replace('bob = ["engineering"]', "bob = []").replace('dan = ["security"]', "dan = []")
    )

    def warnings(name: str, roles: str) -> str:
        proposal = drafted(org, set_roles(config_of(org), name, names(roles)))
        return " ".join(notice_texts(reviewed(org, proposal).warnings))

    assert "is not possible if alice or carol is unavailable" in warnings("alice", "engineering security")
    assert warnings("dan", "security").count("is not possible if alice is unavailable.") == 1
    assert warnings("dan", "security engineering") == ""


@pytest.mark.parametrize(
    ("leaving", "roles", "has_no_spare", "hosts"),
    [
        ("dan", "", False, ""),
        ("carol", "", True, ""),
        ("bob", "", True, "github.com"),
        ("carol dan", "security", True, ""),
        ("rita", "", False, ""),  # No rule uses her role.
    ],
)
def test_a_departure_reports_what_it_would_leave_vacant(
    leaving: str, roles: str, has_no_spare: bool, hosts: str
) -> None:
    expected = Vacancies(roles=names(roles), has_no_spare_administrator=has_no_spare, hosts=names(hosts))
    assert find_vacancies(config_of(org_from_file(WITH_JOB)), names(leaving)) == expected


def test_a_successor_gets_the_seat_and_only_the_roles_that_would_be_vacant() -> None:
    org = org_from_file()
    config = remove_signers(config_of(org), names("carol"), "rita")
    assert config.root == names("alice bob rita")
    assert config.people["rita"] == names("managers")
    assert not reviewed(org, drafted(org, config)).leaves_no_spare
    assert remove_signers(config, names("dan"), "bob").people["bob"] == names("engineering security")
    assert remove_signers(config_of(org), names("dan"), "rita").root == names("alice bob carol")


@pytest.mark.parametrize(
    ("file", "leaving", "successor", "message"),
    [
        (FILE, "carol dan", None, "No one would be left to fill these roles: security"),
        *((FILE, "carol", name, f"{name} cannot be the successor") for name in ("carol", "ci", "pat", "eve")),
        (with_witnesses("alice dan", 2), "dan", "rita", "only 1 of the witnesses"),
    ],
)
def test_an_impossible_departure_is_refused(
    file: str, leaving: str, successor: str | None, message: str
) -> None:
    org = org_from_file(file)
    assert message in error_of(
        lambda: drafted(org, remove_signers(config_of(org), names(leaving), successor))
    )


def test_removing_the_only_ci_account_is_a_warning_unless_the_successor_gets_one() -> None:
    org = org_from_file(WITH_JOB)
    config = remove_signers(config_of(org), names("bob"), "dan")
    assert set_accounts(config, "dan", {}) == config
    warnings = notice_texts(reviewed(org, drafted(org, config)).warnings)
    assert any(text.startswith("No one can start the CI job for widget") for text in warnings)
    config = set_accounts(set_accounts(config, "dan", {"github.com": "8"}), "dan", {"github.com": "9"})
    assert [(account.name, account.number) for account in config.settings.accounts or ()] == [("dan", "9")]
    assert "job_without_account" not in [
        warning.kind for warning in reviewed(org, drafted(org, config)).warnings
    ]


@pytest.mark.parametrize(
    ("file", "changes", "leaves_no_spare"),
    [
        (FILE, {"root": names("alice bob")}, True),
        (FILE, {"root_threshold": 3}, True),
        (FILE, {"without_keys": names("pat carol")}, True),
        (FILE, {"root": names("alice bob dan")}, False),
        (TWO_OF_TWO, {}, False),
        (TWO_OF_TWO, {"root": names("alice bob dan"), "root_threshold": 3}, True),
    ],
)
def test_the_review_notices_a_change_that_makes_every_administrator_necessary(
    file: str, changes: dict[str, Any], leaves_no_spare: bool
) -> None:
    org = org_from_file(file)
    review = reviewed(org, drafted(org, replace(config_of(org), **changes)))
    is_warned = "no administrator can stand in" in " ".join(notice_texts(review.warnings))
    assert review.leaves_no_spare == leaves_no_spare
    assert is_warned == leaves_no_spare


def test_a_reset_is_refused_if_the_old_root_needs_the_lost_key() -> None:
    org = org_from_file(TWO_OF_TWO)
    check_can_reset(org.state.root, org.state.policy, "carol")
    assert "only alice can sign" in error_of(lambda: check_can_reset(org.state.root, org.state.policy, "bob"))
    apply_edit(org, enrollment("bob/spare", agent="bob/witness", voucher="bob", is_spare=True))
    check_can_reset(org.state.root, org.state.policy, "bob")


def test_a_reset_does_not_wait_for_the_lost_key_and_a_new_key_signs_only_once() -> None:
    org = org_from_file()
    proposal = with_signatures(org, drafted(org, config_of(org), enrollment("bob/2")), "alice")
    assert awaited_text(missing_signatures(proposal, org.state)) == "carol"
    assert can_add_signature(proposal, key("bob/2").id, org.state)
    proposal = with_signatures(org, proposal, "bob/2")
    assert awaited_text(missing_signatures(proposal, org.state)) == "carol"
    useful = [
        label
        for label in ("alice", "bob/2", "carol", "dan")
        if can_add_signature(proposal, key(label).id, org.state)
    ]
    assert useful == ["carol"]


@pytest.mark.parametrize(
    ("options", "selected"),
    [
        ({}, "eve"),
        ({"confirmed": replies("bob", key("bob/2"))}, "eve bob"),
        ({"revoke": names("carol")}, "eve carol"),
        ({"revoke": names(fingerprint(key("carol")))}, "eve carol"),
    ],
)
def test_an_edit_uses_only_the_enrollments_of_the_signers_that_it_names(
    options: dict[str, Any], selected: str
) -> None:
    org = org_from_file()
    pending = [
        enrollment("eve"),
        enrollment("zed"),
        enrollment("bob/2", voucher="bob"),
        enrollment("carol/2"),
    ]
    found = select_enrollments(pending, added(org), PolicyEditOptions(**options), context_of(org))
    assert [enrolled.name for enrolled in found] == selected.split()
    assert [is_by_invitation(enrolled, org.state) for enrolled in pending] == [True, True, False, True]


def test_the_summary_of_a_proposal_shows_no_fingerprint() -> None:
    org = org_from_file()
    summary = summary_text(
        reviewed(org, drafted(org, added(org), enrollment("eve"), enrollment("bob/2"))).differences
    )
    assert summary.startswith("Change the keys of bob. Add eve as a signer with the security role. (")
    assert not any(fingerprint(key(label)) in summary for label in ("eve", "bob/2", "bob/2/witness"))


def test_a_reset_for_a_misspelled_name_says_that_there_is_no_such_signer() -> None:
    state = org_from_file().state
    assert "no signer named bpb" in error_of(lambda: check_can_reset(state.root, state.policy, "bpb"))


def test_setting_or_removing_an_account_keeps_the_other_accounts() -> None:
    def numbers(config: PolicyConfig) -> list[str]:
        return [account.number for account in config.settings.accounts or ()]

    config = config_of(org_from_file(WITH_JOB))
    config = set_accounts(config, "alice", {"github.com": "6"})
    config = set_accounts(config, "bob", {"gitlab.com": "8"})

    assert numbers(config) == ["6", "7", "8"]
    assert numbers(remove_signers(config, {"bob"})) == ["6"]


def test_a_departure_keeps_the_targets_of_other_publishers() -> None:
    config = config_of(org_from_file())
    target = Target(name="index", product="widget", files=("*.whl",), publisher="ci", manual=True)
    config = replace(config, settings=replace(config.settings, targets=(target,)))

    assert remove_signers(config, {"dan"}).settings.targets == (target,)


def test_a_job_does_not_restrict_a_release_rule_under_which_it_cannot_request() -> None:
    rule = '[[rule]]\naction = "release"\nproducts = ["docs"]\nquorum = { security = 1 }\n'
    assert "docs" in org_from_file(WITH_JOB + rule).state.policy.rules[-1].products
