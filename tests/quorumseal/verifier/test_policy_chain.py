# SPDX-License-Identifier: Apache-2.0
"""One organisation through three versions, and what somebody else makes of them."""

from collections.abc import Callable, Sequence
from datetime import timedelta

import pytest

from quorumseal.proofs.strict_json.document import write_json
from quorumseal.refusal import Refusal
from quorumseal.rules.policy.policy import POLICY_NAME
from quorumseal.rules.policy.signed_policy import write_policy
from quorumseal.rules.statements.statements import Subject
from quorumseal.value import replace
from quorumseal.verifier.bundle import ApprovedPolicy, PolicyVersion, parse_version
from quorumseal.verifier.part import Part
from quorumseal.verifier.policy_chain import verify_newest_policy, verify_policies
from quorumseal.verifier.verification import verify
from tests.quorumseal.verifier.keepers import claimed, handed_to, kept_by
from tests.quorumseal.verifier.published import ARTIFACTS
from tests.stage.changing import Change, next_version
from tests.stage.organisation import NOW, Organisation, changed
from tests.stage.published import QUORUM
from tests.stage.refusing import refuses
from tests.stage.simulated_log import SimulatedLog
from tests.stage.table import for_each_row

DAY = timedelta(days=1)
ONE = kept_by("1 alice")
TWO = handed_to(ONE, "1 alice bob")
THREE = handed_to(TWO, "2 alice bob")
OTHER_TWO = handed_to(ONE, "1 alice erin")
TO_TWO = Change(ONE, TWO, "alice", seen=SimulatedLog(ONE).seen())
TO_THREE = Change(TWO, THREE, "bob", "alice", number=200, at=NOW + DAY)


def story() -> SimulatedLog:
    """Return a log in which each version was taken over as it should be."""
    log = SimulatedLog(ONE)
    log.adopt(TO_TWO)
    log.adopt(TO_THREE)
    return log


LOG = story()
FIRST = LOG.versions[0]
SECOND, THIRD = (version for version in LOG.versions if isinstance(version, ApprovedPolicy))
DOWNGRADED = write_policy(replace(THREE.build_policy(), version=2))
SLOWER = changed(TWO, clock_skew=timedelta(minutes=3)).policy.payload


def test_a_chain_of_three_versions_is_walked_and_survives_its_written_form() -> None:
    again = [parse_version(write_json(version.to_json())) for version in LOG.versions]
    policies = verify_policies(again, LOG.trust)
    assert [policy.policy.version for policy in policies] == [1, 2, 3]
    assert [policy.digest for policy in policies] == [o.policy.digest for o in (ONE, TWO, THREE)]
    assert [policy.signers for policy in policies] == [("alice",), ("alice",), ("alice", "bob")]


def test_a_raised_minimum_refuses_a_chain_that_ends_before_it() -> None:
    trust = LOG.trust.raised_to(THREE.policy)
    assert verify_newest_policy(LOG.versions, trust).policy.version == 3
    with refuses("policy_chain.below_minimum", match="policy version 2 is too old"):
        verify_newest_policy(LOG.versions[:2], trust)


def test_a_raised_minimum_refuses_another_policy_of_that_version() -> None:
    trust = LOG.trust.raised_to(TWO.policy)
    assert verify_newest_policy(LOG.versions, trust).policy.version == 3
    with refuses("policy_chain.broken", match="the trust file pins another"):
        verify_newest_policy([FIRST, _forked()], trust)


def _forked() -> ApprovedPolicy:
    log = SimulatedLog(ONE)
    return claimed(log, OTHER_TWO, Change(ONE, OTHER_TWO, "alice", number=300))


def _unfinished() -> ApprovedPolicy:
    """Return the second version with its change up to the opening alone, which the log has too."""
    log = SimulatedLog(ONE)
    log.append(TO_TWO.entries)
    return log.adopted(TWO.policy.payload, TO_TWO.entries[:1])


def _later() -> Part:
    """Return the change with a checkpoint that was signed after its conclusion."""
    return LOG.part(TO_TWO.entries, size=LOG.size)


BROKEN, SHORT = "policy_chain.broken", "policy.governance_short"
TALES: dict[str, tuple[str, Callable[[], Sequence[PolicyVersion]]]] = {
    "nothing": (BROKEN, list),
    "a version skipped": (BROKEN, lambda: [FIRST, THIRD]),
    "a version replayed": (BROKEN, lambda: [FIRST, SECOND, SECOND]),
    "two exchanged": (BROKEN, lambda: [FIRST, THIRD, SECOND]),
    "back to the first": (BROKEN, lambda: [FIRST, SECOND, FIRST]),
    "the first is missing": (BROKEN, lambda: [SECOND, THIRD]),
    "founded again": (BROKEN, lambda: [FIRST, TWO.policy.envelope]),
    "another first": (BROKEN, lambda: [OTHER_TWO.policy.envelope, SECOND]),
    "downgraded to another version 2": (
        SHORT,
        lambda: [FIRST, SECOND, replace(THIRD, payload=DOWNGRADED)],
    ),
    "forked: other bytes for the same ceremony": (
        SHORT,
        lambda: [FIRST, replace(SECOND, payload=OTHER_TWO.policy.payload)],
    ),
    "forked: the change to another": (SHORT, lambda: [FIRST, replace(SECOND, change=_forked().change)]),
    "one field changed": (SHORT, lambda: [FIRST, replace(SECOND, payload=SLOWER)]),
    "the change of the version after it": (BROKEN, lambda: [FIRST, replace(SECOND, change=THIRD.change)]),
    "the change has no end": (SHORT, lambda: [FIRST, _unfinished()]),
    "a log that is not shown to extend itself": (
        "log.seen_checkpoint",
        lambda: [FIRST, replace(SECOND, change=replace(SECOND.change, consistency={}))],
    ),
    "a checkpoint after the conclusion": (
        "log.conclusion_checkpoint",
        lambda: [FIRST, replace(SECOND, change=_later())],
    ),
}


@for_each_row("tale", TALES)
def test_any_other_chain_is_refused(tale: str) -> None:
    code, tell = TALES[tale]
    with pytest.raises(Refusal) as refused:
        verify_newest_policy(tell(), LOG.trust)
    assert refused.value.code == code


def test_a_version_without_the_entries_of_its_change_is_none() -> None:
    written = replace(SECOND, change=replace(SECOND.change, entries=())).to_json()
    with refuses("bundle.format", match="a policy change has no entries"):
        parse_version(write_json(written))


def test_nothing_concludes_under_a_version_before_it_holds() -> None:
    """The keys of the log and a quorum of version 2 make no release before its change is approved."""
    request = TWO.sign_request(TWO.request(number=9, requester="alice"))
    _, release = TWO.run("rita", request=request)
    early, late = SimulatedLog(ONE), SimulatedLog(ONE)
    early.append(release)
    early.adopt(TO_TWO)
    late.adopt(TO_TWO)
    late.append(release)
    assert verify(late.bundle(release), late.trust, ARTIFACTS).policy.policy.version == 2
    with refuses("policy_chain.not_yet", match="its policy held only from"):
        verify(early.bundle(release), early.trust, ARTIFACTS)


@pytest.mark.parametrize("drill", [True, False], ids=["an exercise", "an organisation in earnest"])
def test_no_policy_change_turns_an_exercise_into_a_real_organisation(drill: bool) -> None:
    """All keys of the people and of the log sign the next version, past every coordinator."""
    one = kept_by("1 alice", drill=drill)
    two = handed_to(one, "1 alice", drill=not drill)
    log = SimulatedLog(one)
    version = claimed(log, two, Change(one, two, "alice"))
    with refuses("policy.proposal", match="word on drills"):
        verify_newest_policy([*log.versions, version], log.trust)


def test_a_policy_that_was_approved_as_a_file_is_no_next_one() -> None:
    """Those who release approved its bytes; those who govern did not."""
    acme = Organisation()
    takeover = next_version(acme, roles={**acme.roles, "release": ("mallory", "rita")})
    file = Subject(name=POLICY_NAME, digest=takeover.policy.digest)
    _, entries = acme.run(*QUORUM, request=acme.sign_request(acme.request(subjects=(file,))))
    log = SimulatedLog(acme)
    log.append(entries)
    forged = log.adopted(takeover.policy.payload, entries)
    with refuses("policy.governance_short", match="this release is no change to policy"):
        verify_newest_policy([*log.versions, forged], log.trust)
