# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for status files (S) and for selecting the newest policy (V1)."""

from datetime import timedelta
from typing import Final

from conformance.generator.edits import alter, drop, put, unchanged
from conformance.generator.organization import (
    ELSEWHERE,
    FIRST,
    GOVERNORS,
    HOLD,
    NEWCOMERS,
    RELEASE,
    ROOT,
    YEAR,
    initial_policy,
)
from conformance.generator.scene import (
    ACCEPTED,
    BEGUN,
    BUNDLE,
    KEPT_STATUS,
    PREPARED,
    RELEASED,
    SKEW,
    STATUS,
    TICK,
    WEEK,
    Scene,
    Table,
    under,
)
from quorumseal.frozen import format_timestamp, replace
from quorumseal.kernel.entries import FIRST_HEAD, Outcome
from quorumseal.proofs.signatures.encodings import encode_base64
from tests.harness.documents import DAY, HOUR, START, log, signer

MONTH: Final = 30 * DAY


def _required(scene: Scene) -> Scene:
    return scene.trusting(status_required=True)


def _signed_after(scene: Scene, time: timedelta) -> Scene:
    """Sign the same status again with the log key, with a signing time that is later by ``time``."""
    return scene.sign_status(put("predicate.signed_at", format_timestamp(START + time)))


def _keeping(scene: Scene, other: Scene) -> Scene:
    return scene.having({KEPT_STATUS: other.files[STATUS]})


def _oldest(scene: Scene, of: Scene) -> Scene:
    return scene.trusting(oldest_policy=of.log.governance.policy.digest)


LISTED: Final = RELEASED.status()
FRESH: Final = _required(LISTED)
GOOD: Final = PREPARED.release()
BEFORE: Final = GOOD.status()
REVOKED: Final = GOOD.release(action="revoke")
RENEWED: Final = RELEASED.change()
RIVAL: Final = RELEASED.change(expires=START + 2 * YEAR)
HANDED_OVER: Final = RELEASED.change("dan erin", root=NEWCOMERS, root_by=GOVERNORS)
UNDER_SECOND: Final = BEGUN.change().release()
ABANDONED: Final = BEGUN.change(expires=START + 2 * YEAR).release()
FOREIGN: Final = under(initial_policy(root=NEWCOMERS, by="dan erin")).status()
RETIRED_ROOT_GOES_ON: Final = under(FIRST.next(GOVERNORS, history=HANDED_OVER.log.governance.policy.lineage))
WITHOUT_IT: Final = BEGUN.wait(HOUR).status()
WITH_PHONE: Final = under(
    initial_policy(signer("carol/phone", "security"), signer("dan", "security"), rules=(RELEASE, HOLD))
)
NO_SIGNATURE: Final = encode_base64(bytes(64))

CASES: Final[Table] = {
    ("S1", ACCEPTED): {
        "The status lists the release": LISTED,
        "The status is of a root after the pinned one": HANDED_OVER.status(),
        "The status has more outcomes than its policy has seen": RENEWED.release(version="1.1").status(),
    },
    ("S1", "root.not_pinned"): {
        "The status is of another organisation": RELEASED.status_of(FOREIGN),
        "The status is of a retired root": HANDED_OVER.release()
        .trusting(root=HANDED_OVER.log.governance.root.digest)
        .status_of(LISTED),
    },
    ("S1", "root.quorum"): {"Too few signed the status's policy": RELEASED.change("alice").status()},
    ("S1", "status.signature"): {
        "A witness signed the status": LISTED.sign_status(unchanged, "alice/witness"),
        "Somebody signed beside the log": LISTED.sign_status(unchanged, "log alice"),
        "The log's signature is invalid": LISTED.edit(STATUS, put("status.signatures.0.sig", NO_SIGNATURE)),
        "The log's former key signed": RELEASED.change(log=log("alice", by="log/2"))
        .status()
        .sign_status(unchanged, "log"),
    },
    ("S1", "status.invalid"): {
        "The entry is a note": RELEASED.status(kind="note"),
        "The entry names another policy": RELEASED.status(policy=ELSEWHERE),
        "The entry has no body": RELEASED.status(body=None),
        "The entry holds more than the head": RELEASED.status(body={"head": RELEASED.head, "more": 1}),
        "The entry holds an earlier head": RELEASED.status(body={"head": FIRST_HEAD}),
        "A revocation is cut out of the outcomes": REVOKED.status().sign_status(drop("predicate.outcomes.1")),
        "A revocation is made to look like a release": REVOKED.status().sign_status(
            drop("predicate.outcomes.1.revocation")
        ),
        "An outcome is added": LISTED.sign_status(
            alter("predicate.outcomes", lambda known: [*known, {"commit": ELSEWHERE}])
        ),
        "Witnesses hide a revocation that the policy has seen": REVOKED.change()
        .listing(*GOOD.outcomes)
        .status(),
        "Witnesses insert an outcome before what was seen": RENEWED.listing(
            Outcome(commit=ELSEWHERE), *RELEASED.outcomes
        ).status(),
    },
    ("S1", "log.proof"): {
        "The proof is of another entry": LISTED.sign_status(put("predicate.proofs.0.index", 4))
    },
    ("S1", "log.witnesses"): {
        "No witness saw the status entry": RELEASED.status(""),
        "Only a former witness saw the status entry": RELEASED.change(log=log("carol")).status("alice"),
    },
    ("S2", ACCEPTED): {
        "A required status was signed 7 days ago": FRESH.wait(WEEK),
        "A required status was witnessed 30 days ago": _signed_after(FRESH, MONTH).wait(MONTH),
        "A required status is signed five minutes ahead": _signed_after(FRESH, SKEW),
        "A required status's entry is five minutes ahead": _required(RELEASED.status(at=START + SKEW)),
        "A required status's policy is about to expire": _required(RELEASED.wait(YEAR - TICK).status()),
        "The consumer allows an older signature": FRESH.trusting(max_signed_age_seconds=10**6).wait(
            WEEK + DAY
        ),
        "A status that is not required is years old": LISTED.wait(9 * YEAR),
        "A status that is not required is of the future": RELEASED.wait(YEAR).status().wait(-YEAR),
    },
    ("S2", "status.stale"): {
        "A required status was signed too long ago": FRESH.wait(WEEK + TICK),
        "A required status was witnessed too long ago": _signed_after(FRESH, MONTH).wait(MONTH + TICK),
        "The consumer demands a newer signature": FRESH.trusting(max_signed_age_seconds=0).wait(TICK),
        "The consumer demands a newer entry": FRESH.trusting(max_witnessed_age_seconds=3600).wait(
            HOUR + TICK
        ),
    },
    ("S2", "clock.behind"): {
        "A required status is signed too far ahead": _signed_after(FRESH, SKEW + TICK),
        "A required status's entry is too far ahead": _required(RELEASED.status(at=START + SKEW + TICK)),
    },
    ("S2", "policy.expired"): {
        "Former witnesses keep an expired policy fresh": _required(RELEASED.wait(YEAR).status())
    },
    ("S3", ACCEPTED): {
        "A recent ceremony is a release": BEFORE.with_recent(GOOD.release(version="1.1")),
        "A recent revocation is of another product": BEFORE.with_recent(
            GOOD.release(action="revoke", product="gadget")
        ),
        "A recent hold has ended": BEFORE.with_recent(GOOD.release(action="hold")).wait(3 * DAY),
    },
    ("S3", "release.revoked"): {
        "No witness has seen a recent revocation": BEFORE.with_recent(REVOKED),
        "A recent revocation was committed late": BEFORE.wait(2 * WEEK).with_recent(
            GOOD.ask(action="revoke").wait(2 * WEEK).approve("alice carol").commit()
        ),
    },
    ("S3", "release.held"): {
        "No witness has seen a recent hold": BEFORE.with_recent(GOOD.release(action="hold")),
        "One own key and a passkey hold a release": WITH_PHONE.release("alice dan")
        .status()
        .with_recent(WITH_PHONE.release("alice carol/phone", "alice", "hold")),
    },
    ("S3", "quorum.short"): {
        "A recent revocation lacks its quorum": BEFORE.with_recent(GOOD.release("alice", action="revoke"))
    },
    ("S3", "ceremony.chain"): {
        "A recent revocation is of the policy before": GOOD.change().status().with_recent(REVOKED)
    },
    ("S4", ACCEPTED): {
        "The deciding status has a later root": _keeping(HANDED_OVER.status(), LISTED),
        "More outcomes decide before a later entry": _keeping(
            RELEASED.wait(HOUR).status_of(WITHOUT_IT), LISTED
        ),
        "The kept status was signed later": _keeping(FRESH.wait(2 * WEEK), _signed_after(LISTED, 2 * WEEK)),
        "The kept status is stale beside a fresh one": _keeping(
            _required(RELEASED.wait(2 * MONTH).status()), LISTED
        ),
    },
    ("S4", "release.unlisted"): {
        "A longer lineage decides before more outcomes": _keeping(
            RELEASED.release(version="1.1").wait(HOUR).status(), RENEWED.status()
        ),
        "A later entry decides before a later signature": _keeping(
            _signed_after(RELEASED.status_of(BEGUN.status()), DAY).wait(DAY), WITHOUT_IT
        ),
    },
    ("S4", "status.stale"): {
        "A fresh status has fewer outcomes than the kept one": _keeping(
            _required(GOOD.wait(MONTH).status()), GOOD.release(version="1.1").status()
        )
    },
    ("S4", "log.fork"): {
        "Two statuses have rival outcomes": _keeping(LISTED, BEGUN.release(version="1.1").status()),
        "The longer list leaves a revocation out": _keeping(
            GOOD.release(version="1.1").release(version="1.2").status(), REVOKED.status()
        ),
    },
    ("S4", "release.revoked"): {
        "Only a status of an earlier policy has a revocation": _keeping(
            GOOD.change().status(), REVOKED.status()
        ),
        "Only the older kept status has the revocation": _keeping(GOOD.wait(HOUR).status(), REVOKED.status()),
        "Only the older named status has the revocation": _keeping(
            BEFORE.with_recent(REVOKED).wait(HOUR), GOOD.wait(HOUR).status()
        ),
    },
    ("S4", "policy.fork"): {
        "A retired root claims the longer lineage": _keeping(
            RETIRED_ROOT_GOES_ON.release().status(), HANDED_OVER.status()
        ),
        "Two statuses have rival policies": _keeping(RENEWED.status(), RIVAL.status()),
        "The longer lineage lacks the other policy": _keeping(RENEWED.change().status(), RIVAL.status()),
    },
    ("V1", ACCEPTED): {
        "The status has a later policy than the bundle": _required(RENEWED.status()),
        "The status vouches for a policy of a retired root": HANDED_OVER.status().trusting(
            root=HANDED_OVER.log.governance.root.digest
        ),
        "The status vouches for a policy with bad signatures": LISTED.edit(
            BUNDLE, put("policy.signatures.0.sig", NO_SIGNATURE)
        ),
        "The bundle has a later policy than the status": UNDER_SECOND.status_of(BEGUN.status()),
        "The bundle has a later root than the status": BEGUN.status().change(root=ROOT).release(),
        "The bundle's policy is the oldest allowed": _oldest(RELEASED, BEGUN),
        "The bundle's policy follows the oldest allowed": _oldest(UNDER_SECOND, BEGUN),
        "Only the status has the oldest policy allowed": _oldest(RENEWED.status(), RENEWED),
    },
    ("V1", "status.missing"): {
        "A required status is missing": _required(RELEASED),
        "Without a required status the bundle is not read": _required(RELEASED).having({BUNDLE: b"{"}),
    },
    ("V1", "status.stale"): {
        "A required status does not know the bundle's policy": _required(
            UNDER_SECOND.status_of(BEGUN.status())
        )
    },
    ("V1", "policy.fork"): {
        "The bundle is of an abandoned draft": ABANDONED.status_of(BEGUN.change().status()),
        "The bundle is of a longer branch": ABANDONED.change().release().status_of(BEGUN.change().status()),
    },
    ("V1", "root.not_pinned"): {
        "A retired root claims to follow the status": RETIRED_ROOT_GOES_ON.release().status_of(
            HANDED_OVER.status()
        )
    },
    ("V1", "root.quorum"): {
        "Too few signed a policy after the status": BEGUN.status().change("alice").release()
    },
    ("V1", "policy.invalid"): {
        "The status vouches for an invalid policy": under(
            initial_policy(rules=(RELEASE, replace(HOLD, duration=None)))
        )
        .release()
        .change(rules=(RELEASE,))
        .status()
    },
    ("V1", "policy.too_old"): {
        "The bundle's policy is before the oldest allowed": _oldest(RELEASED, RENEWED),
        "People who left wrote a second policy of their own": _oldest(ABANDONED, RENEWED),
        "Former witnesses show a status of an old policy": _oldest(FRESH, RENEWED),
    },
}
