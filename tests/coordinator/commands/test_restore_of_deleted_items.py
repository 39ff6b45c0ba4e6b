# SPDX-License-Identifier: Apache-2.0
"""Tests that an older backup does not bring back what the database has deleted since."""

import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from datetime import UTC, datetime
from pathlib import Path

import pytest

from coordinator.log.head import load_head
from coordinator.membership.enrollments import enroll, retire_credentials
from coordinator.membership.members import MemberDirectory
from coordinator.membership.operator_changes import invite
from coordinator.membership.store import load_membership
from coordinator.process.clock import LogClock
from coordinator.publishing.bundle_writer import BundleWriter
from coordinator.release_key.export_queue import ReleaseExporter
from coordinator.services.context import ServiceContext
from coordinator.storage.transaction import Transaction
from coordinator.writer.writer import Writer
from quorumseal.kernel.documents import write_payload
from quorumseal.kernel.signers import Key
from quorumseal.proofs.signatures.dsse import join_envelopes, sign_payload
from quorumseal.rpc.invitations import Invitation
from quorumseal.rules.proposals import Enrollment
from tests.harness.documents import DAY
from tests.harness.keys import key, secret
from tests.harness.operator_cli import (
    DIRECTORY,
    copy_log,
    mark_database_as_unmoved,
    run_operator_command,
    set_up_with_log,
    settings,
)


def members(transaction: Transaction) -> MemberDirectory:
    head = load_head(transaction)
    assert head is not None
    return MemberDirectory(load_membership(transaction), head.state)


def can_call(label: str) -> bool:
    with settings().open_database() as storage, storage.reading() as reader:
        return secret(label).public.raw in members(reader).callers


def add_auditor() -> None:
    now = datetime.now(UTC)
    joined, sent = now - 40 * DAY, Invitation(name="olga", organization="acme", address="localhost:1")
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


@pytest.mark.parametrize(("is_lost", "backups"), [(False, "monday"), (True, "tuesday monday")])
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


def test_a_backup_that_is_restored_after_a_newer_export_brings_back_the_auditors() -> None:
    org = set_up_with_log()
    add_auditor()
    run_operator_command("coordinator backup monday")
    org.release("2.0")
    lose_database()
    run_operator_command(f"coordinator restore {copy_log(org, 'tuesday')}")
    assert not can_call("olga")
    run_operator_command("coordinator restore monday")
    assert can_call("olga")


@contextmanager
def serving(published: Path) -> Iterator[None]:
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
            yield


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
