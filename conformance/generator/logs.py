# SPDX-License-Identifier: Apache-2.0
"""Test logs for a witness (W). The witness uses the scene's time, and only the last entry can be faulty."""

from collections.abc import Sequence
from typing import Any, Final

from conformance.generator.organization import (
    BREAK_GLASS,
    ELSEWHERE,
    FIRST,
    GOVERNORS,
    NEWCOMERS,
    ROLES,
    ROOT,
    YEAR,
    initial_policy,
)
from conformance.generator.scene import (
    ACCEPTED,
    APPROVED,
    ASKED,
    BEGUN,
    PREPARED,
    RELEASED,
    SKEW,
    TICK,
    WEEK,
    Scene,
    Table,
    under,
)
from quorumseal.frozen import replace
from quorumseal.kernel.entries import FIRST_HEAD, Outcome, heads_of
from quorumseal.kernel.witness_checks import PolicyEntryBody
from tests.harness.documents import DAY, START, PolicyFixture, log, rejection, revoked_keys, signer
from tests.harness.unchecked_log import UncheckedLog

SECOND_LOG: Final = log("alice carol", origin="log.acme.example/2", by="log/2")
STRANGE: Final = Outcome(commit=ELSEWHERE)


def _new_log(scene: Scene, inherited: Sequence[Outcome] = (), **changes: Any) -> Scene:
    changes = {"log": SECOND_LOG, "seen": heads_of(inherited)[-1], **changes}
    return scene.adopt(scene.log.governance.next(GOVERNORS, **changes), inherited)


def _first(governance: PolicyFixture, *inherited: Outcome) -> Scene:
    return replace(
        under(governance), log=UncheckedLog(governance, START, inherited=inherited), outcomes=inherited
    )


def _beginning(kind: str, **changes: Any) -> Scene:
    """Return a scene whose first log entry has this kind and these changed fields."""
    written = BEGUN.log.fork()
    written.entries = [replace(BEGUN.write(kind).log.entries[-1], **changes)]
    return replace(BEGUN, log=written)


def _body(governance: PolicyFixture) -> object:
    return PolicyEntryBody(signed=governance.signed, inherited=()).to_json()


def _again(scene: Scene) -> Scene:
    return scene.write("statement", body=ASKED.log.entries[-1].body, previous=None)


VETOED: Final = APPROVED.reject("carol")
BEFORE_THE_VETO: Final = APPROVED.log.entries[-1].digest
REVOKED: Final = PREPARED.release().release(action="revoke")
HELD: Final = PREPARED.release(action="hold")
HANDED_OVER: Final = BEGUN.change("dan erin", root=NEWCOMERS, root_by=GOVERNORS)
RENEWED: Final = BEGUN.change()
WITH_PHONE: Final = under(initial_policy(signer("bob/phone", "engineering"), rules=(BREAK_GLASS,)))
EVERYTHING: Final = REVOKED.release(action="break-glass").wait(DAY).release(action="hold", version="0.9")
NEW_CAROL: Final = FIRST.signers_with(signer("carol/2", "security"))

LOGS: Final[Table] = {
    ("W1", ACCEPTED): {
        "A log is its first policy": BEGUN,
        "An entry is five minutes ahead": BEGUN.write("note", at=START + SKEW),
        "A log is years old": RELEASED.wait(9 * YEAR),
        "A note names anything": BEGUN.write("note", ceremony=ELSEWHERE, previous=ELSEWHERE, body={"a": 0}),
    },
    ("W1", "log.time"): {
        "An entry is before the one before": BEGUN.write("note", at=START - TICK),
        "An entry is too far ahead": BEGUN.write("note", at=START + SKEW + TICK),
        "The first entry is too far ahead": BEGUN.wait(-SKEW - TICK),
        "A commit is dated back behind a later entry": APPROVED.wait(WEEK).write("note").commit(at=START),
        "A new log begins before the old one ended": _new_log(BEGUN.wait(-TICK)),
    },
    ("W1", "log.policy"): {
        "A log begins with a note": _beginning("note"),
        "The first entry names another policy": _beginning("policy", body=_body(FIRST), policy=ELSEWHERE),
        "A note names the policy before": RENEWED.write("note", policy=FIRST.policy.digest),
        "A policy entry names the policy before": BEGUN.write("policy", body=_body(RENEWED.log.governance)),
    },
    ("W2", ACCEPTED): {
        "The root hands over to other people": HANDED_OVER.release(),
        "A new witness pins the second root of the first entry": replace(
            under(HANDED_OVER.log.governance), pinned=HANDED_OVER.log.governance.root.digest
        ),
        "A policy was drafted before the last outcome": RELEASED.change(seen=FIRST_HEAD),
        "A key is good until an earlier head": RELEASED.change().change(revoked_keys=revoked_keys("mallory")),
        "The log gets another key": BEGUN.change(log=log("alice", by="log/2")).release(),
        "An expired policy is renewed": BEGUN.wait(2 * YEAR).change(expires=START + 3 * YEAR),
    },
    ("W2", "format.malformed"): {"A policy entry has no body": BEGUN.write("policy")},
    ("W2", "root.not_pinned"): {
        "The first policy is of another root": replace(BEGUN, pinned=ELSEWHERE),
        "A retired root signs the next policy": HANDED_OVER.adopt(
            FIRST.next(GOVERNORS, history=HANDED_OVER.log.governance.policy.lineage)
        ),
    },
    ("W2", "root.quorum"): {
        "Too few signed the policy": BEGUN.change("alice"),
        "Too few signed the next root": BEGUN.change(root=ROOT, root_by="alice"),
    },
    ("W2", "policy.invalid"): {
        "A revoked key is still listed": BEGUN.change(revoked_keys=revoked_keys("rita"))
    },
    ("W2", "log.policy"): {
        "An abandoned draft follows the policy that replaced it": RENEWED.adopt(
            FIRST.next(GOVERNORS, expires=START + 2 * YEAR)
        ),
        "A policy skips one that was never logged": BEGUN.adopt(RENEWED.change().log.governance),
        "A policy is adopted again": BEGUN.adopt(FIRST),
        "A history lacks the oldest policy": RENEWED.change(
            history=RENEWED.log.governance.policy.lineage[1:]
        ),
    },
    ("W2", "log.outcomes"): {
        "A policy has seen outcomes that this log lacks": PREPARED.release().change(seen=REVOKED.head),
        "A second policy has not seen a release": RELEASED.change(seen=FIRST_HEAD).change(seen=FIRST_HEAD),
        "A policy has seen less than the one before": RELEASED.change().change(seen=FIRST_HEAD),
        "A key is good until no head": BEGUN.change(revoked_keys=revoked_keys("mallory", ELSEWHERE)),
        "A policy inherits within one log": BEGUN.adopt(FIRST.next(GOVERNORS), [STRANGE]),
    },
    ("W3", ACCEPTED): {
        "Each of the four actions adds its outcome": EVERYTHING,
        "Two ceremonies are open at once": replace(
            APPROVED.release(version="1.1"), asked=ASKED.asked
        ).commit(),
        "A vetoed ceremony is aborted": VETOED.write("abort"),
        "A commit comes just before the expiry": APPROVED.wait(WEEK - TICK).commit(),
        "An abort comes after the expiry": ASKED.wait(2 * WEEK).write("abort"),
        "A veto stands in a note outside its ceremony": APPROVED.write(
            "note", body=rejection("carol", ASKED.asked, START, ROLES).to_json()
        ).commit(),
    },
    ("W3", "log.ceremony"): {
        "A vetoed request opens again": _again(VETOED),
        "An aborted request opens again": _again(VETOED.write("abort")),
        "A committed request opens again": _again(RELEASED),
        "A request opens as it expires": _again(replace(BEGUN, asked=ASKED.asked).wait(WEEK)),
        "A decision comes as the request expires": ASKED.wait(WEEK).approve("alice"),
        "A commit comes as the request expires": APPROVED.wait(WEEK).commit(),
        "A decision follows the commit": RELEASED.reject("carol"),
        "A commit follows the commit": RELEASED.commit(),
        "A commit follows an abort": APPROVED.write("abort").commit(),
        "An abort follows the commit": RELEASED.write("abort"),
        "A commit names no ceremony": BEGUN.write("commit", ceremony=None),
        "A commit follows a new policy": APPROVED.change().commit(),
        "A new key decides on an earlier request": ASKED.change(signers=NEW_CAROL).approve("carol/2"),
        "A ceremony goes on in a new log": _new_log(APPROVED).write("commit", previous=BEFORE_THE_VETO),
    },
    ("W3", "ceremony.chain"): {
        "A commit passes over a veto": VETOED.commit(previous=BEFORE_THE_VETO),
        "A decision passes over a veto": VETOED.write(
            "statement", body=APPROVED.approve("bob").log.entries[-1].body, previous=BEFORE_THE_VETO
        ),
        "An abort passes over a veto": VETOED.write("abort", previous=BEFORE_THE_VETO),
        "An approval stands twice": APPROVED.approve("alice"),
        "A request of the policy before opens": _again(ASKED.change()),
        "A request opens under another name": BEGUN.write(
            "statement", body=ASKED.log.entries[-1].body, ceremony=ELSEWHERE
        ),
    },
    ("W3", "statement.signature"): {
        "A stranger asks": BEGUN.ask("mallory"),
        "A stranger approves a revocation": PREPARED.ask(action="revoke").approve("alice carol mallory"),
        "A replaced key approves": BEGUN.change(signers=NEW_CAROL).ask().approve("carol"),
    },
    ("W3", "statement.passkey"): {
        "A passkey asks": WITH_PHONE.ask("bob/phone", "break-glass"),
        "A passkey approves a break-glass": WITH_PHONE.ask(action="break-glass").approve("bob/phone"),
    },
    ("W3", "statement.time"): {
        "A hold is dated ahead of its commit": PREPARED.release(action="hold", signed_at=START + SKEW + TICK)
    },
    ("W3", "request.invalid"): {"A revocation without a rule is committed": BEGUN.release(action="revoke")},
    ("W3", "ceremony.cancelled"): {"A cancelled ceremony is committed": APPROVED.reject("rita").commit()},
    ("W3", "ceremony.vetoed"): {"A vetoed ceremony is committed": VETOED.commit()},
    ("W3", "quorum.short"): {
        "A revocation is committed too early": PREPARED.release("alice", action="revoke")
    },
    ("W4", ACCEPTED): {"Status entries hold the present head": BEGUN.status().release().status()},
    ("W4", "log.status"): {
        "A status hides a revocation": REVOKED.listing(*REVOKED.outcomes[:1]).status(),
        "A status entry has no body": BEGUN.status(body=None),
        "A status adds an outcome": BEGUN.listing(STRANGE).status(),
    },
    ("W5", ACCEPTED): {
        "A new log inherits everything and goes on": _new_log(REVOKED, REVOKED.outcomes).release(version="2"),
        "A new log inherits in another order": _new_log(REVOKED, REVOKED.outcomes[::-1]),
        "A new log drops a release of an earlier policy": _new_log(REVOKED.change(), REVOKED.outcomes[1:]),
        "A new log drops a hold that has just ended": _new_log(HELD.change().wait(3 * DAY)),
        "A new log knows of a lost policy and outcome": _new_log(
            BEGUN, [STRANGE], history=(FIRST.policy.digest, ELSEWHERE)
        ),
        "A witness begins with a log that inherits": _first(
            initial_policy(history=(ELSEWHERE,), seen=RELEASED.head), *RELEASED.outcomes
        ),
    },
    ("W5", "root.not_pinned"): {
        "People who left begin a new log": HANDED_OVER.adopt(
            FIRST.next(GOVERNORS, log=SECOND_LOG, history=HANDED_OVER.log.governance.policy.lineage)
        )
    },
    ("W5", "log.policy"): {"A new log forgets a policy": _new_log(RENEWED, history=FIRST.policy.lineage)},
    ("W5", "log.outcomes"): {
        "A new log drops a revocation of an earlier policy": _new_log(REVOKED.change(), REVOKED.outcomes[:1]),
        "A new log drops a hold that is about to end": _new_log(HELD.change().wait(3 * DAY - TICK)),
        "A new log drops an ended hold of the last policy": _new_log(HELD.wait(3 * DAY)),
        "A new log drops a release of the last policy": _new_log(RELEASED),
        "A new log makes a release of a revocation": _new_log(
            REVOKED.change(), [Outcome(commit=outcome.commit) for outcome in REVOKED.outcomes]
        ),
        "A new log inherits more than was seen": _new_log(
            RELEASED, [*RELEASED.outcomes, STRANGE], seen=RELEASED.head
        ),
        "A new log does not restate good_until": _new_log(
            RELEASED.change(revoked_keys=revoked_keys("mallory", RELEASED.head))
        ),
        "A new witness is given less than was seen": _first(
            initial_policy(seen=REVOKED.head), *REVOKED.outcomes[:1]
        ),
    },
}
