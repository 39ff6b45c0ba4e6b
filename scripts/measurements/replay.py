# SPDX-License-Identifier: Apache-2.0
"""Compare what a new agent's first sync costs per release in this tree and in an earlier commit.

Both trees read the same log into an empty replica on disk. The log belongs to an organization of 100 people
with hybrid keys, and each release has a request, three approvals, a commit, and two cosignatures. The pages
come from a file, so the result does not include gRPC. The cost of reading a log without releases, which is
mostly the start of Python, is subtracted.
"""

import marshal
import sys
from argparse import ArgumentParser
from datetime import UTC, datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

from quorumseal.frozen import replace
from quorumseal.proofs.strict_json.values import truncate_to_milliseconds
from quorumseal.rules.policy_settings import AgentKey, PolicySettings
from quorumseal.wire.transport import split_into_pages
from scripts.measurements.costs import format_result, measure
from scripts.measurements.older import unpack_commit
from tests.harness.documents import DAY, MINUTE, names, need, rule, signer
from tests.harness.in_memory_org import ROLES, ROOT, InMemoryOrg, witnessed_log
from tests.harness.keys import key, owner

_PROJECT: Final = Path(__file__).parents[2]
_ENGINEERS: Final = [f"engineer{number}/hybrid" for number in range(80)]
_REVIEWERS: Final = [f"reviewer{number}/hybrid" for number in range(20)]
_TARGET_RATIO: Final = 0.7
_FIRST_SYNC: Final = """
import marshal, pathlib, sys, tempfile, types
sys.path.insert(0, sys.argv[1])
from quorumseal.wire.transport import CoordinatorTimeBudget, LogPage
from signer_agent.home.home import AgentHome
from signer_agent.replica import database, replica, sync
assert sync.__file__.startswith(sys.argv[1])
with tempfile.TemporaryDirectory(dir=".") as home, open(sys.argv[2], "rb") as pages:
    copy = replica.Replica(database.ReplicaDatabase(AgentHome(pathlib.Path(home))))
    transport = types.SimpleNamespace(read_log=lambda *_, **__: LogPage(**marshal.load(pages)))
    pinned = sync.PinnedOrganization(organisation="acme", pinned=None)
    sync.read_log(copy, transport, pinned, 0, CoordinatorTimeBudget())
    assert copy.state.size == int(sys.argv[3]) and not copy.state.cosignatures.commits
"""


def main() -> None:
    parser = ArgumentParser(prog="scripts/measure replay", description=__doc__)
    parser.add_argument("commit", help="the earlier commit")
    parser.add_argument("--releases", type=int, default=500, help="the length of the log (default: 500)")
    parser.add_argument("--rounds", type=int, default=5, help="how often each tree reads it (default: 5)")
    arguments = parser.parse_args()
    with TemporaryDirectory() as scratch:
        directory = Path(scratch)
        trees = {arguments.commit: unpack_commit(arguments.commit, directory / "old"), "this tree": _PROJECT}
        sizes = {"empty": write_log(directory / "empty", 0)}
        sizes["full"] = write_log(directory / "full", arguments.releases)
        commands = {
            f"{name} {log}": (sys.executable, "-c", _FIRST_SYNC, str(tree), log, str(size))
            for log, size in sizes.items()
            for name, tree in trees.items()
        }
        measure(commands, directory, 1)  # The first round compiles the bytecode.
        costs = measure(commands, directory, arguments.rounds)
    seconds = [costs[f"{name} full"].seconds - costs[f"{name} empty"].seconds for name in trees]
    for name, spent in zip(trees, seconds, strict=True):
        per_release = 1000 * spent / arguments.releases
        print(f"{name}: {per_release:.2f} ms of CPU time per release ({costs[f'{name} full']} in all)")
    print(f"Ratio: {format_result(seconds[1] / seconds[0], _TARGET_RATIO)}")


def write_log(path: Path, releases: int) -> int:
    """Write the pages of a log with this many releases to a file, and return the number of entries."""
    people, administrators = [*_ENGINEERS, *_REVIEWERS], _REVIEWERS[:3]
    quorum = need("engineering", 2), need("security")
    agents = (AgentKey(name=owner(label), key=key(f"{label}/witness")) for label in people)
    org = InMemoryOrg(
        replace(ROOT, signers=tuple(signer(label, "root") for label in administrators)),
        " ".join(administrators),
        at=truncate_to_milliseconds(datetime.now(UTC)) - DAY - releases * MINUTE,
        signers=tuple(
            signer(label, "security" if label in _REVIEWERS else "engineering") for label in people
        ),
        rules=tuple(rule(action, quorum, ROLES, veto=names("security")) for action in ("release", "revoke")),
        log=witnessed_log(" ".join(_REVIEWERS), 2),
        notes=PolicySettings(agents=tuple(agents)).to_json(),
    )
    for number in range(releases):
        requester, *engineers = (_ENGINEERS[(3 * number + seat) % len(_ENGINEERS)] for seat in range(3))
        reviewers = [_REVIEWERS[(number + seat) % len(_REVIEWERS)] for seat in range(2)]
        org.approve(
            org.submit_request(requester, version=f"2.{number}"), " ".join([*engineers, reviewers[0]])
        )
        org.cosign_checkpoint(" ".join(reviewers))
    entries = (stored.entry.data for stored in org.store.entries)
    with path.open("wb") as file:
        for page in split_into_pages(org.state.policy.log.origin, entries, org.checkpoint(), is_last=True):
            marshal.dump({name: getattr(page, name) for name in page.__struct_fields__}, file)
    return org.state.size


if __name__ == "__main__":
    main()
