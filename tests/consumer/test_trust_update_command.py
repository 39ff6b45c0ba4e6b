# SPDX-License-Identifier: Apache-2.0
"""Checks that ``trust update`` never rolls a trust file or its saved status file back."""

import os
from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.trust_file import read_trust
from tests.harness.consumer_dir import ConsumerDir
from tests.harness.documents import DAY, HOUR, subject
from tests.harness.example_org import FIRST, ROOT, ExampleOrg
from tests.harness.web import page, serving


def update(downloads: ConsumerDir, status: bytes) -> tuple[int, str | None]:
    """Return the exit code and the error code, and check that a failed update changed nothing."""

    def files() -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in downloads.directory.iterdir()}

    downloads.put("offered.json", status)
    before, ran = files(), downloads.run("trust update --status offered.json --json")
    assert ran.json["trusted"] is (ran.exit == 0)
    assert ran.exit == 0 or files() == before
    return ran.exit, ran.json.get("code")


def kept(downloads: ConsumerDir) -> bytes:
    return (downloads.directory / "trust.status.json").read_bytes()


def test_it_moves_root_and_policy_keeps_the_status_and_leaves_the_rest(downloads: ConsumerDir) -> None:
    acme, file = downloads.acme, downloads.directory / "trust.json"
    acme.change(root=replace(ROOT, signers=ROOT.signers[:5]))
    file.chmod(0o640)
    status, now = acme.status(), acme.log.governance
    assert update(downloads, status) == (0, None)
    assert read_trust(file.read_bytes()) == replace(
        acme.trust, root=now.root.digest, oldest_policy=now.policy.digest
    )
    assert (kept(downloads), file.stat().st_mode & 0o777) == (status, 0o640)
    assert downloads.answer() == (0, None), "the kept status vouches for the older bundle"


def test_it_fetches_status_url_or_cannot_tell(downloads: ConsumerDir) -> None:
    assert downloads.run("trust update").exit == 2
    status = downloads.acme.status()
    with serving(lambda _: page(status)) as host:
        downloads.trust(status_url=f"http://{host}/")
        assert downloads.run("trust update").exit == 0
    assert kept(downloads) == status
    assert downloads.run("trust update").exit == 7


def test_the_status_must_be_fresh_even_where_none_is_required(downloads: ConsumerDir) -> None:
    status = downloads.acme.status()
    downloads.acme.now += 8 * DAY
    assert update(downloads, status) == (7, "status.stale")


@pytest.mark.parametrize("forgotten", ["trust.status.json", "oldest_policy"])
def test_kept_status_and_oldest_policy_each_refuse_an_earlier_policy(
    downloads: ConsumerDir, forgotten: str
) -> None:
    earlier = downloads.acme.status()
    downloads.acme.change()
    assert update(downloads, downloads.acme.status()) == (0, None)
    if forgotten == "oldest_policy":
        downloads.trust()
    else:
        (downloads.directory / forgotten).unlink()
    assert update(downloads, earlier) == (3, "policy.too_old")


def test_another_history_than_the_kept_one_is_a_fork(downloads: ConsumerDir) -> None:
    other = ExampleOrg()
    other.change(expires=FIRST.policy.expires + DAY)
    downloads.acme.change()
    downloads.put("trust.status.json", downloads.acme.status())
    assert update(downloads, other.status()) == (3, "policy.fork")


def test_of_two_statuses_under_one_policy_the_later_is_kept(downloads: ConsumerDir) -> None:
    earlier = downloads.acme.status()
    downloads.acme.now += HOUR
    later = downloads.acme.status()
    for offered, expected in ((earlier, earlier), (later, later), (earlier, later)):
        assert (update(downloads, offered), kept(downloads)) == ((0, None), expected)


@pytest.mark.parametrize(("action", "later"), [("revoke", (3, "status.forgets")), ("hold", (0, None))])
def test_the_logs_key_cannot_make_it_forget_a_revocation_that_still_holds(
    downloads: ConsumerDir, action: str, later: tuple[int, str | None]
) -> None:
    acme = downloads.acme
    acme.status()
    entry, outcomes, asked = (
        acme.log.entries[-1],
        acme.outcomes(),
        acme.approve(acme.submit_request(action=action), "alice bob carol dan"),
    )
    acme.commit(asked)
    assert update(downloads, acme.log.status_file(entry, outcomes, acme.now, recent=[asked])) == (0, None)
    acme.now += HOUR
    without = acme.log.status_file(entry, outcomes, acme.now)
    assert update(downloads, without) == (3, "status.forgets")
    acme.now += 4 * DAY
    assert update(downloads, without) == later


@pytest.mark.parametrize("changes_policy", [False, True])
def test_no_revocation_of_either_file_is_lost(downloads: ConsumerDir, changes_policy: bool) -> None:
    acme = downloads.acme
    outcomes = acme.outcomes()
    entry = acme.log.state(outcomes, acme.now)
    acme.run_witnesses()
    log, acme.log = acme.log, acme.log.fork()
    asked = acme.approve(acme.submit_request(action="revoke"), "alice bob carol dan")
    acme.log.commit(asked, acme.now)
    revoking = acme.log.status_file(entry, outcomes, acme.now, recent=[asked])
    acme.log, acme.now = log, acme.now + HOUR
    if changes_policy:
        acme.change()
    newer = acme.status()
    downloads.put("trust.status.json", revoking)
    assert update(downloads, newer) == (3, "status.forgets")
    assert "is forged, delete trust.status.json" in downloads.run("trust update --status offered.json").text
    downloads.put("trust.status.json", newer)
    assert update(downloads, revoking) == (3, "policy.too_old" if changes_policy else "status.forgets")


def test_a_trust_file_that_is_a_link_stays_one(downloads: ConsumerDir) -> None:
    link = downloads.directory / "trust.json"
    link.symlink_to(link.rename(downloads.directory / "shared.json"))
    assert update(downloads, downloads.acme.status()) == (0, None)
    assert (link.is_symlink(), b"oldest_policy" in link.read_bytes()) == (True, True)


def test_a_crash_between_the_two_files_leaves_a_trust_that_works(
    downloads: ConsumerDir, monkeypatch: pytest.MonkeyPatch
) -> None:
    downloads.acme.change(root=replace(ROOT, signers=ROOT.signers[:5]))
    status, rename, renamed = downloads.acme.status(), os.replace, []
    downloads.put("offered.json", status)

    def rename_once(draft: str, target: str) -> None:
        renamed.append(target)
        if len(renamed) == 2:
            raise KeyboardInterrupt
        rename(draft, target)

    monkeypatch.setattr(os, "replace", rename_once)
    assert downloads.run("trust update --status offered.json").exit == 130
    assert not list(downloads.directory.glob("*.draft"))
    assert downloads.answer() == (0, None)
    assert update(downloads, status) == (0, None)


@pytest.mark.parametrize(
    ("lost_action", "again", "is_covered"),
    [
        ("revoke", {}, True),
        ("revoke", {"artifacts": (subject(), subject("more", b"more"))}, True),
        ("hold", {}, True),
        ("hold", {"action": "hold"}, True),
        ("revoke", {"action": "hold"}, False),
        ("revoke", {"artifacts": ()}, False),
        ("revoke", {"version": "1.1"}, False),
        ("revoke", {"product": "gadget"}, False),
    ],
)
def test_a_lost_revocation_must_be_covered_by_another(
    downloads: ConsumerDir, lost_action: str, again: dict[str, Any], is_covered: bool
) -> None:
    acme, other = downloads.acme, ExampleOrg()
    other.release(action=lost_action)
    downloads.put("trust.status.json", other.status())
    acme.now += HOUR
    acme.change()
    changes: dict[str, Any] = {"action": "revoke", **again}
    acme.release(**changes)
    assert update(downloads, acme.status()) == ((0, None) if is_covered else (3, "status.forgets"))


def test_a_lifted_revocation_does_not_cover_a_later_one_that_the_coordinator_dropped(
    downloads: ConsumerDir,
) -> None:
    acme = downloads.acme
    acme.release(action="revoke")
    acme.release(lifts=frozenset({acme.outcomes()[-1].commit}))
    acme.status()
    entry, outcomes = acme.log.entries[-1], acme.outcomes()
    second = acme.approve(acme.submit_request(action="revoke"), "alice bob carol dan")
    acme.commit(second)
    assert update(downloads, acme.log.status_file(entry, outcomes, acme.now, recent=[second])) == (0, None)
    acme.now += HOUR
    assert update(downloads, acme.log.status_file(entry, outcomes, acme.now)) == (3, "status.forgets")
