# SPDX-License-Identifier: Apache-2.0
"""Checks that ``trust update`` never rolls a trust file or its saved status file back."""

import os

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.trust_file import read_trust
from quorumseal.verification import trust_update_command
from tests.harness.consumer_dir import BUNDLE, ConsumerDir
from tests.harness.documents import DAY, HOUR
from tests.harness.example_org import FIRST, ROOT, ExampleOrg
from tests.harness.web import page, serving

pytestmark = pytest.mark.slow


def update(downloads: ConsumerDir, status: bytes) -> tuple[int, str | None]:
    """Return the exit code and the error code, and check that a failed update changed nothing."""

    def files() -> dict[str, bytes]:
        return {path.name: path.read_bytes() for path in downloads.directory.iterdir()}

    downloads.put("offered.json", status)
    before = files()
    ran = downloads.run("trust update --status offered.json --json")
    assert ran.json["trusted"] is (ran.exit == 0)
    assert ran.exit == 0 or files() == before
    return ran.exit, ran.json.get("code")


def kept(downloads: ConsumerDir) -> bytes:
    return (downloads.directory / "trust.status.json").read_bytes()


def test_trust_update_changes_only_the_pinned_root_and_policy_and_saves_the_status_file(
    downloads: ConsumerDir,
) -> None:
    acme = downloads.acme
    file = downloads.directory / "trust.json"
    acme.change(root=replace(ROOT, signers=ROOT.signers[:5]))
    file.chmod(0o640)
    status = acme.status()
    now = acme.log.governance
    assert update(downloads, status) == (0, None)
    assert read_trust(file.read_bytes()) == replace(
        acme.trust, root=now.root.digest, oldest_policy=now.policy.digest
    )
    assert kept(downloads) == status
    assert file.stat().st_mode & 0o777 == 0o640
    assert downloads.answer() == (0, None), "the kept status vouches for the older bundle"


def test_trust_update_fetches_the_status_url_and_fails_if_it_is_unset_or_unreachable(
    downloads: ConsumerDir,
) -> None:
    assert downloads.run("trust update").exit == 2
    status = downloads.acme.status()
    with serving(lambda _: page(status)) as host:
        downloads.trust(status_url=f"http://{host}/")
        assert downloads.run("trust update").exit == 0
    assert kept(downloads) == status
    assert downloads.run("trust update").exit == 7


def test_trust_update_refuses_a_stale_status_file_even_if_status_is_optional(downloads: ConsumerDir) -> None:
    status = downloads.acme.status()
    downloads.acme.now += 8 * DAY
    assert update(downloads, status) == (7, "status.stale")


@pytest.mark.parametrize("forgotten", ["trust.status.json", "oldest_policy"])
def test_either_the_saved_status_or_the_oldest_policy_field_prevents_a_policy_rollback(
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


def test_a_policy_history_that_conflicts_with_the_saved_status_file_is_refused(
    downloads: ConsumerDir,
) -> None:
    other = ExampleOrg()
    other.change(expires=FIRST.policy.expires + DAY)
    downloads.acme.change()
    downloads.put("trust.status.json", downloads.acme.status())
    assert update(downloads, other.status()) == (3, "policy.fork")


def test_the_newer_of_two_status_files_under_the_same_policy_is_saved(downloads: ConsumerDir) -> None:
    earlier = downloads.acme.status()
    downloads.acme.now += HOUR
    later = downloads.acme.status()
    for offered, expected in ((earlier, earlier), (later, later), (earlier, later)):
        assert update(downloads, offered) == (0, None)
        assert kept(downloads) == expected


def kept_revocations(downloads: ConsumerDir) -> int:
    return len(read_trust((downloads.directory / "trust.json").read_bytes()).revocations or ())


def with_and_without(acme: ExampleOrg, action: str = "revoke") -> tuple[bytes, bytes]:
    """Return a status file with an unwitnessed revocation, and a later one from which it was dropped."""
    acme.status()
    entry = acme.log.entries[-1]
    outcomes = acme.outcomes()
    asked = acme.approve(acme.submit_request(action=action), "alice bob carol dan")
    acme.commit(asked)
    revoking = acme.log.status_file(entry, outcomes, acme.now, recent=[asked])
    acme.now += HOUR
    return revoking, acme.log.status_file(entry, outcomes, acme.now)


@pytest.mark.parametrize(
    ("action", "code", "later"), [("revoke", "release.revoked", 1), ("hold", "release.held", 0)]
)
def test_a_revocation_that_a_newer_status_file_omits_is_kept_while_it_is_in_effect(
    downloads: ConsumerDir, action: str, code: str, later: int
) -> None:
    revoking, without = with_and_without(downloads.acme, action)
    assert update(downloads, revoking) == (0, None)
    downloads.put("offered.json", without)
    warning = "omits a revocation that you have seen (widget 1.0)"
    assert warning in downloads.run("trust update --status offered.json").text
    assert kept(downloads) == without
    assert downloads.answer() == (4, code)
    downloads.acme.now += 4 * DAY
    assert warning not in downloads.run("trust update --status offered.json").text
    assert kept_revocations(downloads) == later


def test_a_revocation_leaves_the_trust_file_when_the_status_has_it_again(downloads: ConsumerDir) -> None:
    for status in with_and_without(downloads.acme):
        assert update(downloads, status) == (0, None)
    assert update(downloads, downloads.acme.status()) == (0, None)
    assert kept_revocations(downloads) == 0
    assert downloads.answer() == (4, "release.revoked")


def test_the_revocation_of_an_older_offered_status_is_kept_too(downloads: ConsumerDir) -> None:
    revoking, without = with_and_without(downloads.acme)
    downloads.put("trust.status.json", without)
    assert update(downloads, revoking) == (0, None)
    assert kept(downloads) == without
    assert downloads.answer() == (4, "release.revoked")


@pytest.mark.parametrize("writes", [0, 1, 2])
def test_a_crash_during_the_update_does_not_lose_a_revocation_that_the_new_status_omits(
    downloads: ConsumerDir, monkeypatch: pytest.MonkeyPatch, writes: int
) -> None:
    revoking, without = with_and_without(downloads.acme)
    downloads.put("trust.status.json", revoking)
    downloads.put("offered.json", without)
    rename = os.replace
    remaining = iter(range(writes))

    def rename_until_crash(draft: str, target: str) -> None:
        if next(remaining, None) is None:
            raise KeyboardInterrupt
        rename(draft, target)

    monkeypatch.setattr(os, "replace", rename_until_crash)
    assert downloads.run("trust update --status offered.json").exit == 130
    assert downloads.answer() == (4, "release.revoked")


def test_a_saved_revocation_that_was_never_logged_does_not_block_a_root_update(
    downloads: ConsumerDir,
) -> None:
    acme = downloads.acme
    other = ExampleOrg()
    other.release(action="revoke", version="99", artifacts=())
    downloads.put("trust.status.json", other.status())
    acme.now += HOUR
    acme.change(root=replace(ROOT, signers=ROOT.signers[:5]))
    assert update(downloads, acme.status()) == (0, None)
    pinned = read_trust((downloads.directory / "trust.json").read_bytes()).root
    assert pinned == acme.log.governance.root.digest
    assert kept_revocations(downloads) == 1
    assert downloads.answer() == (0, None)


def test_a_stalled_download_does_not_undo_a_change_to_the_trust_file(downloads: ConsumerDir) -> None:
    status = downloads.acme.status()

    def change_and_answer(_: object) -> list[bytes]:
        downloads.trust(status_required=True)
        return page(status)

    with serving(change_and_answer) as host:
        downloads.trust(status_url=f"http://{host}/")
        assert downloads.run("trust update").exit == 0
    assert read_trust((downloads.directory / "trust.json").read_bytes()).status_required


def test_updating_a_symlinked_trust_file_preserves_the_symlink(downloads: ConsumerDir) -> None:
    link = downloads.directory / "trust.json"
    link.symlink_to(link.rename(downloads.directory / "shared.json"))
    assert update(downloads, downloads.acme.status()) == (0, None)
    assert link.is_symlink()
    assert b"oldest_policy" in link.read_bytes()


def test_verification_still_works_after_a_crash_between_the_two_file_writes(
    downloads: ConsumerDir, monkeypatch: pytest.MonkeyPatch
) -> None:
    downloads.acme.change(root=replace(ROOT, signers=ROOT.signers[:5]))
    status = downloads.acme.status()
    rename = os.replace
    renamed = []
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


def test_a_lifted_revocation_does_not_replace_a_later_one_that_was_dropped(downloads: ConsumerDir) -> None:
    acme = downloads.acme
    acme.release(action="revoke")
    downloads.put(BUNDLE, acme.release(lifts=frozenset({acme.outcomes()[-1].commit})))
    assert update(downloads, acme.status()) == (0, None)
    assert downloads.answer() == (0, None)
    for status in with_and_without(acme):
        assert update(downloads, status) == (0, None)
        assert downloads.answer() == (4, "release.revoked")


def test_a_flood_of_revocations_neither_stops_the_update_nor_displaces_a_kept_one(
    downloads: ConsumerDir, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(trust_update_command, "MAX_KEPT_BYTES", 600)
    acme = downloads.acme
    forged = ExampleOrg()
    for status in with_and_without(acme):
        assert update(downloads, status) == (0, None)
    for version in range(90, 99):
        forged.release(action="revoke", version=str(version), artifacts=())
    downloads.put("trust.status.json", forged.status())
    later = ExampleOrg()
    later.now = acme.now
    later.change(root=replace(ROOT, signers=ROOT.signers[:5]))
    downloads.put("offered.json", later.status())
    ran = downloads.run("trust update --status offered.json")
    assert "omits 7 more revocations than your trust file can hold" in ran.text
    trust = read_trust((downloads.directory / "trust.json").read_bytes())
    assert trust.root == later.log.governance.root.digest
    assert "1.0" in {kept.revocation.version for kept in trust.revocations or () if kept.revocation}
