# SPDX-License-Identifier: Apache-2.0
"""Conformance cases for a new log that retires old releases. The consumer keeps the first trust file."""

from typing import Any, Final

from conformance.generator.organization import GOVERNORS, ROOT
from conformance.generator.scene import ACCEPTED, CLASSICAL, KEPT_STATUS, PREPARED, STATUS, Scene, Table
from quorumseal.kernel.entries import FIRST_HEAD, heads_of
from tests.harness.documents import log, revoked_keys

RETIRED: Final = PREPARED.release(version="1")
RETAINED: Final = RETIRED.release(version="2")
REVOKED: Final = RETAINED.release(version="3")
BEFORE_THEFT: Final = REVOKED.release(action="revoke", version="3", artifacts=())
VOID: Final = BEFORE_THEFT.release(version="4")
OLD_LOG: Final = VOID.change(
    signers=PREPARED.log.governance.signers_with(without="rita"),
    revoked_keys=revoked_keys("rita", BEFORE_THEFT.head),
)
"""Rita requested all four releases, and her key was stolen before the last one."""
INHERITED: Final = OLD_LOG.outcomes[1:]


def _new_log(first: int = 1, good_until: str = heads_of(INHERITED)[-2], **changes: Any) -> Scene:
    """Start a new log that inherits the outcomes from the index ``first`` on."""
    inherited = OLD_LOG.outcomes[first:]
    governance = OLD_LOG.log.governance.next(
        GOVERNORS,
        log=log("alice carol", origin="log.acme.example/2"),
        seen=heads_of(inherited)[-1],
        revoked_keys=revoked_keys("rita", good_until),
        **changes,
    )
    return OLD_LOG.adopt(governance, inherited)


def _new_consumer(scene: Scene) -> Scene:
    """Pin the current root and policy of an organization that has renewed its root."""
    governance = NEW_ROOT.log.governance
    return scene.trusting(root=governance.root.digest, oldest_policy=governance.policy.digest)


NEW_LOG: Final = _new_log().status()
NEW_ROOT: Final = _new_log(root=ROOT).status()

CASES: Final[Table] = {
    ("V3", CLASSICAL): {
        "A new log retains a release and restates good_until": RETAINED.status_of(NEW_LOG),
        "A retired release verifies without a status": RETIRED,
        "A retired release is approved again": _new_log().release(by="bob", version="1").status(),
        "A new consumer's kept status vouches for a retained release": _new_consumer(RETAINED).having(
            {KEPT_STATUS: NEW_ROOT.files[STATUS]}
        ),
    },
    ("V3", "release.unlisted"): {
        "A new log has retired the release": RETIRED.status_of(NEW_LOG),
        "Only the kept status of the old log lists a retired release": RETIRED.status_of(NEW_LOG).having(
            {KEPT_STATUS: OLD_LOG.status().files[STATUS]}
        ),
        "A new log has retired a release and kept its revocation": REVOKED.status_of(
            _new_log(3, FIRST_HEAD).status()
        ),
    },
    ("V1", "root.not_pinned"): {"A new consumer has an old bundle and no status": _new_consumer(RETAINED)},
    ("V4", "release.revoked_key"): {"A restated good_until keeps a release void": VOID.status_of(NEW_LOG)},
    ("V6", "release.revoked"): {"A revocation survives a retirement": REVOKED.status_of(NEW_LOG)},
}

LOGS: Final[Table] = {
    ("W5", ACCEPTED): {"A new log retires a release and restates good_until": _new_log()},
    ("W5", "log.outcomes"): {
        "A new log retires a release and keeps the old good_until": _new_log(good_until=BEFORE_THEFT.head),
        "A new log retires a revocation with its release": _new_log(4, FIRST_HEAD),
    },
}
