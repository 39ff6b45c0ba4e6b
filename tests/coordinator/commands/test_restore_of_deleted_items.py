# SPDX-License-Identifier: Apache-2.0
"""Tests that a restore neither copies nor relies on unsigned state, which may be outdated or edited."""

import sqlite3
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from datetime import UTC, datetime
from pathlib import Path

import pytest

from coordinator.log import rollback_detector
from coordinator.log.tip import load_tip
from coordinator.membership.enrollments import enroll, retire_credentials
from coordinator.membership.members import MemberDirectory
from coordinator.membership.operator_changes import invite
from coordinator.membership.store import load_membership
from coordinator.notifications.dispatcher import ChannelCursor, ChannelDispatcher
from coordinator.process.clock import LogClock
from coordinator.publishing.bundle_writer import BundleWriter
from coordinator.publishing.service_store import read_signature_files
from coordinator.release_key.export_queue import ReleaseExporter
from coordinator.services.context import ServiceContext
from coordinator.storage.transaction import Transaction
from coordinator.writer.writer import Writer
from quorumseal.channels.settings import SERVICE, NotificationSettings
from quorumseal.kernel.documents import write_file, write_payload
from quorumseal.kernel.signers import Key
from quorumseal.proofs.log.signed_note import Checkpoint
from quorumseal.proofs.signatures.dsse import join_envelopes, sign_payload
from quorumseal.release_key.signatures import files_of, messages_of
from quorumseal.rpc.invitations import Invitation
from quorumseal.rules.proposals import Enrollment
from tests.coordinator.notifications.harness import FakeChannel
from tests.harness.documents import DAY, MINUTE
from tests.harness.keys import key, secret
from tests.harness.operator_cli import (
    DIRECTORY,
    copy_log,
    mark_database_as_unmoved,
    run_operator_command,
    set_up_with_log,
    settings,
)
from tests.release_key.harness import listing

pytestmark = pytest.mark.slow


def members(transaction: Transaction) -> MemberDirectory:
    head = load_tip(transaction)
    assert head is not None
    return MemberDirectory(load_membership(transaction), head.state)


def can_call(label: str) -> bool:
    with settings().open_database() as storage, storage.reading() as reader:
        return secret(label).public.raw in members(reader).callers


def add_auditor() -> None:
    now = datetime.now(UTC)
    joined = now - 40 * DAY
    sent = Invitation(name="olga", organization="acme", address="localhost:1")
    enrollment = Enrollment(
        organization="acme", name="olga", agent_key=key("olga"), voucher=Key.of(sent.key.public)
    )
    envelope = join_envelopes(
        sign_payload(write_payload(enrollment), signer) for signer in (sent.key, secret("olga"))
    )
    with settings().open_database() as storage, storage.writing() as writer:
        invite(writer, sent, auditor=True, at=joined)
        enroll(writer, members(writer), envelope, enrollment, at=joined)
    assert can_call("olga")


def lose_database() -> None:
    for file in DIRECTORY.glob("coordinator.db*"):
        file.unlink()


@pytest.mark.parametrize(
    ("is_lost", "backups"), [(False, "monday"), (True, "tuesday monday"), (True, "monday")]
)
def test_an_older_backup_does_not_bring_back_a_dismissed_auditor(backups: str, *, is_lost: bool) -> None:
    set_up_with_log()
    add_auditor()
    run_operator_command("coordinator backup monday")
    run_operator_command("coordinator invite olga --withdraw")
    with settings().open_database() as storage, storage.writing() as writer:
        retire_credentials(writer, members(writer), at=datetime.now(UTC))  # A running coordinator does this.
    run_operator_command("coordinator backup tuesday")
    if is_lost:
        lose_database()
    run_operator_command(f"coordinator restore {backups}")
    assert not can_call("olga")


def test_a_restore_in_several_commands_does_not_bring_back_a_dismissed_auditor() -> None:
    set_up_with_log()
    add_auditor()
    run_operator_command("coordinator backup monday")
    run_operator_command("coordinator invite olga --withdraw")
    run_operator_command("coordinator backup tuesday")
    lose_database()

    first = run_operator_command("coordinator restore monday")
    run_operator_command("coordinator restore tuesday")

    assert not can_call("olga")
    assert "need new invitations" in first.text


def test_an_intact_database_keeps_its_auditors() -> None:
    set_up_with_log()
    run_operator_command("coordinator backup monday")
    add_auditor()

    assert "need new invitations" not in run_operator_command("coordinator restore monday").text
    assert can_call("olga")


@contextmanager
def serving(published: Path) -> Iterator[ServiceContext]:
    """Run the real writer, bundle writer, and exporter once, after the witnesses have connected."""
    mark_database_as_unmoved(settings().database)
    (clock := LogClock()).record_agreement()
    with (
        settings().open_database() as storage,
        closing(Writer(storage, lambda: [secret("log")], clock=clock)) as writer,
    ):
        writer.start()
        with closing(BundleWriter(writer, [published])) as bundles:
            bundles.start()
            context = ServiceContext(writer, bundles, DIRECTORY / "coordinator.toml")
            exporter = ReleaseExporter(context, lambda _: {"raw-signatures.json": b"signed"})
            for _ in range(3):
                exporter.work(threading.Event())
            assert bundles.get_published(None).places
            yield context


def test_an_older_backup_does_not_publish_a_revoked_releases_signatures_again() -> None:
    org = set_up_with_log()
    with serving(Path("first")):
        assert Path("first/widget@1.0.signatures").exists()
    run_operator_command("coordinator backup monday")
    org.release(action="revoke")
    run_operator_command(f"coordinator restore {copy_log(org, 'tuesday')}")
    with serving(Path("first")):
        assert not Path("first/widget@1.0.signatures").exists()
    with serving(Path("control")):
        assert not Path("control/widget@1.0.signatures").exists()

    run_operator_command("coordinator restore monday")  # The database is intact.

    with serving(Path("second")):  # A new or emptied directory, or a standby's disk.
        assert not Path("second/widget@1.0.signatures").exists()


def test_a_revoked_releases_signatures_are_withdrawn_after_a_restore_from_an_export() -> None:
    org = set_up_with_log()
    with serving(Path("web")):
        assert Path("web/widget@1.0.signatures").exists()
    org.release(action="revoke", witness="")  # A new bundle would also remove the files.
    lose_database()

    run_operator_command(f"coordinator restore {copy_log(org, 'tuesday')}")

    with serving(Path("web")):
        assert not Path("web/widget@1.0.signatures").exists()


def restore_backup_with(kind: str, items: dict[str, bytes], export: str) -> None:
    """Lose the database, and restore it from an export and a backup that contains these key-value items."""
    with settings().open_database() as storage, storage.writing() as writer:
        for name, data in items.items():
            writer.kv_put(kind, name, data)
    run_operator_command("coordinator backup edited")
    lose_database()
    run_operator_command(f"coordinator restore edited {export}")


def test_an_edited_backup_does_not_silence_the_notification_of_an_emergency() -> None:
    org = set_up_with_log()
    org.wait(DAY - MINUTE)
    org.submit_request(action="break-glass", version="2.0")
    silenced = ChannelCursor(since=org.now + 365 * DAY, position=0, watched=())
    restore_backup_with(f"service {SERVICE}", {"inbox route": write_file(silenced)}, copy_log(org, "export"))

    inbox = FakeChannel()
    with serving(Path("web")) as context:
        dispatcher = ChannelDispatcher(context, NotificationSettings(channels={"inbox": inbox}), "inbox")
        while dispatcher.work():
            pass

    notified = {message.to[0] for message in inbox.messages if message.release == "widget@2.0"}
    assert notified >= {"alice", "audit", "bob", "carol", "dan"}


def test_an_edited_backups_addresses_are_listed_or_else_dropped() -> None:
    set_up_with_log()
    edited = {
        "alice": b"thief@evil.example",
        "bob": b"bob@acme.example\r\nBcc: thief@evil.example",
        "carol": b"\xff",
        "Not a name": b"dan@acme.example",
    }
    with settings().open_database() as storage, storage.writing() as writer:
        for name, address in edited.items():
            writer.kv_put("email address", name, address)
    run_operator_command("coordinator backup edited")
    lose_database()

    assert (
        "not signed: alice thief@evil.example To" in run_operator_command("coordinator restore edited").text
    )
    assert stored_addresses() == {"alice": "thief@evil.example"}


def stored_addresses() -> dict[str, str]:
    return dict(run_operator_command("coordinator email --json").json["addresses"])


@pytest.mark.parametrize(
    ("is_lost", "restores", "expected"),
    [
        (False, ["monday"], "wednesday"),
        (True, ["monday tuesday"], "tuesday"),
        (True, ["tuesday monday"], "tuesday"),
        (True, ["first.transfer", "tuesday"], "tuesday"),
    ],
)
def test_the_newest_backup_supplies_the_addresses_unless_the_database_has_some(
    restores: list[str], expected: str, *, is_lost: bool
) -> None:
    set_up_with_log()
    for day in "monday", "tuesday", "wednesday":
        run_operator_command(f"coordinator email alice={day}@acme.example")
        run_operator_command(f"coordinator backup {day}")
    if is_lost:
        lose_database()

    for files in restores:
        run_operator_command(f"coordinator restore {files}")

    assert stored_addresses() == {"alice": f"{expected}@acme.example"}


@pytest.mark.parametrize("files", ["nightly.backup carol.transfer", "carol.transfer nightly.backup"])
def test_a_restore_names_the_file_that_supplied_the_addresses(files: str) -> None:
    set_up_with_log()
    run_operator_command("coordinator email bob=bob@acme.example")
    run_operator_command("coordinator backup nightly.backup")
    run_operator_command("coordinator email bob=bob@evil.example")
    run_operator_command("coordinator backup carol.transfer")  # This backup poses as a log export.
    restore = f"coordinator restore {files}"

    lose_database()
    text = run_operator_command(restore).text
    assert "addresses from carol.transfer, because they are not signed: bob bob@evil.example" in text

    lose_database()
    assert run_operator_command(f"{restore} --json").json["addresses_from"] == "carol.transfer"
    # The database now has addresses, so a second restore takes none.
    assert run_operator_command(f"{restore} --json").json["addresses_from"] is None


def test_a_restore_that_fails_after_it_took_addresses_still_lists_them() -> None:
    set_up_with_log()
    run_operator_command("coordinator email alice=alice@acme.example")
    run_operator_command("coordinator backup monday")
    lose_database()
    Path("status.json").write_text("{}")

    refused = run_operator_command("coordinator restore monday status.json", exit_code=3)

    assert "from monday, because they are not signed: alice=alice@acme.example" in refused.text


@pytest.mark.parametrize("case", ["genuine", "forged", "revoked"])
def test_only_verified_signatures_of_valid_releases_are_restored(case: str) -> None:
    org = set_up_with_log()
    org.change(release_keys=listing())
    request = org.release("2.0")
    signer = secret("thief" if case == "forged" else "release")
    messages = messages_of("acme", request, org.state.policy, signer.public)
    signatures = {message: signer.sign(message) for message in messages}
    files = files_of("acme", request, org.state.policy, signer.public, signatures)
    if case == "revoked":
        org.release("2.0", "revoke")

    planted = {"SHA256SUMS": b"malware", "install.sh": b"malware"}
    restore_backup_with("signatures widget@2.0", files | planted, copy_log(org, "export"))

    with settings().open_database() as storage, storage.reading() as reader:
        assert read_signature_files(reader, "widget@2.0") == (files if case == "genuine" else {})


def test_an_edited_backup_does_not_overwrite_the_databases_evidence_of_a_rollback() -> None:
    set_up_with_log()
    run_operator_command("coordinator backup monday")
    kind = rollback_detector._PRESENTED_KIND
    with settings().open_database() as storage, storage.writing() as transaction:
        head = load_tip(transaction)
        assert head is not None
        current = head.state.checkpoint
        lost = Checkpoint(current.origin, current.size + 3, b"x" * 32)
        transaction.kv_put(kind, lost.root.hex(), rollback_detector._write_checkpoint(lost))
    with closing(sqlite3.connect("monday")) as backup, backup:
        harmless = rollback_detector._write_checkpoint(current)
        backup.execute("INSERT INTO papers VALUES (?, ?, ?)", (kind, lost.root.hex(), harmless))

    run_operator_command("coordinator restore monday", exit_code=None)

    with settings().open_database() as storage:
        rollback = rollback_detector.find_rollback(storage, None)
    assert rollback is not None
    assert rollback.code == "log.rolled_back"


@pytest.mark.parametrize("backups", ["genuine edited", "edited genuine"])
def test_an_edited_backup_does_not_overwrite_another_backups_evidence_of_a_rollback(backups: str) -> None:
    set_up_with_log()
    with settings().open_database() as storage, storage.reading() as reader:
        head = load_tip(reader)
    assert head is not None
    current = head.state.checkpoint
    lost = Checkpoint(current.origin, current.size + 3, b"x" * 32)

    for name, checkpoint in {"genuine": lost, "edited": current}.items():
        run_operator_command(f"coordinator backup {name}")
        evidence = rollback_detector._write_checkpoint(checkpoint)
        row = (rollback_detector._PRESENTED_KIND, lost.root.hex(), evidence)
        with closing(sqlite3.connect(name)) as backup, backup:
            backup.execute("INSERT INTO papers VALUES (?, ?, ?)", row)

    run_operator_command(f"coordinator restore {backups}", exit_code=None)

    with settings().open_database() as storage:
        rollback = rollback_detector.find_rollback(storage, None)
    assert rollback is not None
    assert rollback.code == "log.rolled_back"
