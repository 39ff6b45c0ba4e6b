# SPDX-License-Identifier: Apache-2.0
"""Two founders write a policy of their own, away from the coordinator. Both verifiers judge their release."""

import json
from datetime import timedelta
from pathlib import Path

from quorumseal.cli.main import main
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey
from quorumseal.proofs.strict_json.document import write_json
from quorumseal.rules.ceremony.commands import PassTime
from quorumseal.rules.policy.log import LogKey
from quorumseal.rules.policy_change.agreement import TIME_TO_OBJECT
from quorumseal.value import replace
from tests.stage.changing import Change, next_version
from tests.stage.organisation import NOW, key_of
from tests.stage.rotating import Rotating
from tests.whole.differential.comparing import product_verdict, second_verdict
from tests.whole.differential.courses import Case, LoggedCeremonies, LoggedCeremony
from tests.whole.differential.rotated import RotatingLog

ACME = Rotating(witnessing=frozenset({"bob", "dan", "rita"}), cosignatures=2)
"""Four approve a release, and two witnesses vouch for it; alice and carol are enough to govern."""
LONG_AGO = NOW - timedelta(days=10)


def forged(*, with_the_logs_key: bool) -> Case:
    """Return a release by two, after a backdated change that drops the witnesses and names their log key."""
    own_key = key_of("the founders' own log key")
    assert isinstance(own_key, Ed25519PrivateKey)
    story = LoggedCeremonies(ACME)
    story.log = log = RotatingLog(ACME, own_key)
    seen = log.seen()  # every member's agent has such a checkpoint
    weaker = next_version(ACME, quorum={"engineering": 1, "security": 1}, cosignatures=0).policy.policy
    keys = (*weaker.log.keys, LogKey(key=own_key.public, from_size=seen.size, from_root=seen.root))
    theirs = ACME.follow(replace(weaker, log=replace(weaker.log, keys=keys)))
    change = Change(ACME, theirs, "alice", "carol", seen=seen, at=LONG_AGO)
    log.append(change.happen(PassTime(), after=TIME_TO_OBJECT).entries)
    log.until = log.size if with_the_logs_key else seen.size
    log.versions.append(log.adopted(theirs.policy.payload, change.entries))
    release = LoggedCeremony(theirs, theirs.request(number=2)).approve("alice", "carol")
    return story.add(release).make_case("forged")


def after_they_left() -> Case:
    """Return an honest release, under the true version 2: alice and carol are no members any more."""
    roles = {name: tuple(sorted({*members} - {"alice", "carol"})) for name, members in ACME.roles.items()}
    true = next_version(ACME, roles=roles, witnessing=frozenset(), cosignatures=0)
    story = LoggedCeremonies(ACME)
    story.log.adopt(Change(ACME, true, "bob", "dan", "erin", "rita", at=LONG_AGO))
    release = LoggedCeremony(true, true.request(number=2)).approve("bob", "erin", "dan", "rita")
    return story.add(release).make_case("honest")


def judged(case: Case) -> str:
    verdict = product_verdict(case)
    assert second_verdict(case) == verdict
    return verdict.said


def test_a_log_key_proves_no_change_that_names_it_first() -> None:
    assert judged(forged(with_the_logs_key=False)) == "log.note_signature"


def test_with_the_logs_key_those_who_govern_are_a_whole_quorum() -> None:
    """The threat model says so."""
    assert judged(forged(with_the_logs_key=True)) == "approved"


def test_an_updated_trust_file_refuses_another_policy_of_its_minimum_version(tmp_path: Path) -> None:
    honest, trust, bundle = after_they_left(), tmp_path / "trust.json", tmp_path / "new.quorumseal.json"
    trust.write_bytes(honest.trust)
    bundle.write_bytes(honest.bundle)
    main(["trust", "update", str(trust), "--bundle", str(bundle), "--yes"])
    updated = trust.read_bytes()
    assert judged(replace(honest, trust=updated)) == "approved"
    assert judged(replace(forged(with_the_logs_key=True), trust=updated)) == "policy_chain.broken"


def test_a_minimum_version_without_its_digest_is_no_trust_file() -> None:
    case = forged(with_the_logs_key=True)
    number_alone = write_json({**json.loads(case.trust), "minimum_version": 2})
    assert judged(replace(case, trust=number_alone)) == "trust.format"
