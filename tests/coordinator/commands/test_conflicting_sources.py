# SPDX-License-Identifier: Apache-2.0
"""Attacks on ``coordinator restore`` with conflicting, invented, shortened, or edited sources."""

import json
import sqlite3
from collections.abc import Callable
from contextlib import closing
from datetime import UTC, datetime
from functools import partial
from hashlib import sha256
from pathlib import Path

import pytest

from coordinator.log.tip import load_tip
from coordinator.membership.store import StoredProposal, load_membership, put
from coordinator.storage.restore_detection import ANSWERED, EXCUSED
from coordinator.storage.storage import Storage
from quorumseal.frozen import replace
from quorumseal.kernel.entries import Entry, EntryType
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.witness_checks import PolicyEntryBody
from quorumseal.policy.bootstrap import draft_log_change
from quorumseal.proofs.log.merkle import Frontier, leaf_hash
from quorumseal.proofs.log.signed_note import Checkpoint, sign_checkpoint
from quorumseal.replay import index_keys
from quorumseal.replay.log_state import LogState, outcomes_of
from quorumseal.rpc.transfer_files import write_transfer_file
from quorumseal.rules.proposals import build_signed_policy
from quorumseal.statements.policy_settings import blocks_of, discarded_of
from tests.harness.agents import branch_of
from tests.harness.documents import DAY, signer
from tests.harness.in_memory_org import ROOT, InMemoryOrg, first_proposal, witnessed_log
from tests.harness.keys import key, secret
from tests.harness.operator_cli import (
    DIRECTORY,
    add_setting,
    org_of_yesterday,
    run_operator_command,
    set_up_with_log,
    settings,
)

pytestmark = pytest.mark.slow
NEW_LOG = "--new-log --no-status --listen 127.0.0.1:0"


def export(org: InMemoryOrg, name: str) -> str:
    write_transfer_file(name, org.export())
    return name


def stored_state() -> LogState:
    with closing(Storage(settings().database, "acme")) as storage, storage.reading() as reader:
        head = load_tip(reader)
    assert head is not None
    return head.state


def proposed_policy() -> Policy:
    with closing(Storage(settings().database, "acme")) as storage, storage.reading() as reader:
        [stored] = load_membership(reader).proposals.values()
    return stored.proposal.policy


def lose_database() -> None:
    for file in DIRECTORY.glob("coordinator.db*"):
        file.unlink()


def hide_veto_behind_a_longer_history(org: InMemoryOrg) -> InMemoryOrg:
    """Log Carol's veto on a branch of its own, which is returned, and pad the other branch."""
    asked = org.submit_request(version="2.0")
    vetoed = branch_of(org)
    vetoed.reject(asked, "carol")
    for _ in range(9):
        org.force("note")
    return vetoed


def test_a_longer_export_does_not_win_against_one_with_a_veto() -> None:
    org = org_of_yesterday()
    export(org, "old")
    vetoed = hide_veto_behind_a_longer_history(org)
    org.release("3.0")
    export(vetoed, "dan")
    vetoed.cosign_checkpoint("alice bob carol")
    files = f"old {export(org, 'alice')} {export(vetoed, 'carol')} dan"

    refused = run_operator_command(f"coordinator restore {files} {NEW_LOG}", exit_code=None)

    assert refused.exit == 3
    assert refused.code == "log.fork"
    assert not DIRECTORY.exists()
    assert "Only in alice: the release of widget 3.0 (it has a bundle);" in refused.text
    assert "Only in carol, dan: carol's rejection of widget 2.0 (confirmed);" in refused.text
    assert "--discard FILE" in refused.text


def test_discarding_needs_every_source_of_that_history_and_records_its_versions_and_blocks() -> None:
    org = org_of_yesterday()
    vetoed = hide_veto_behind_a_longer_history(org)
    export(vetoed, "dan")
    vetoed.release(action="hold")
    vetoed.block("rita", "alice bob")
    org.block("dan", "alice bob")
    command = f"coordinator restore {export(org, 'alice')} {export(vetoed, 'carol')} dan {NEW_LOG}"
    assert run_operator_command(f"{command} --discard carol", exit_code=3).code == "log.fork"

    shown = run_operator_command(f"{command} --discard carol --discard dan").text

    assert discarded_of(proposed_policy()) == {"widget@1.0", "widget@2.0"}
    assert blocks_of(proposed_policy()) == org.state.blocked | vetoed.state.blocked
    assert stored_state().checkpoint == org.state.checkpoint
    assert "It also discards: carol's rejection of widget 2.0; the hold on widget 1.0;" in shown


def test_an_invented_organization_does_not_win_and_adds_nothing_when_it_is_discarded() -> None:
    at = datetime.now(UTC).replace(microsecond=0) - DAY
    invented = InMemoryOrg(at=at, log=witnessed_log(by="mallory"))
    invented.log_key = "mallory"
    for version in "1.0", "2.0", "3.0":
        invented.release(version)
    invented.block("dan", "alice bob")
    real = InMemoryOrg(at=at)
    command = f"coordinator restore {export(real, 'alice')} {export(invented, 'mallory')} {NEW_LOG}"

    refused = run_operator_command(command, exit_code=None)

    assert refused.exit == 3
    assert not DIRECTORY.exists()
    assert "different organizations that have the same name" in refused.text
    run_operator_command(f"{command} --discard mallory")
    assert stored_state().checkpoint == real.state.checkpoint
    assert not blocks_of(proposed_policy()) | discarded_of(proposed_policy())


def test_an_invented_organization_that_claims_the_real_policies_and_outcomes_does_not_win() -> None:
    org = org_of_yesterday()
    root = replace(ROOT, signers=tuple(signer(f"{name}/forged", "root") for name in ("alice", "bob")))
    claims = {"history": org.state.policy.lineage, "seen": org.state.witness_state.head}
    log = witnessed_log(by="mallory")
    proposal = first_proposal(root, "alice/forged bob/forged", at=org.now, log=log, **claims)
    inherited = outcomes_of(org.state, org.store)
    body = PolicyEntryBody(signed=build_signed_policy(proposal, None), inherited=inherited).to_json()
    entry = partial(Entry, at=org.now, policy=proposal.policy.digest)
    entries = (entry(type=EntryType.POLICY, body=body).data, *[entry(type=EntryType.NOTE, body={}).data] * 20)
    tree, _ = Frontier().extend(map(leaf_hash, entries))
    checkpoint = sign_checkpoint(Checkpoint(log.origin, tree.size, tree.root()), secret("mallory"))
    write_transfer_file("mallory", [replace(org.page(), entries=entries, checkpoint=checkpoint)])

    refused = run_operator_command(
        f"coordinator restore {export(org, 'alice')} mallory {NEW_LOG}", exit_code=None
    )

    assert refused.exit == 3
    assert not DIRECTORY.exists()


def test_the_end_of_a_finished_log_is_not_dropped() -> None:
    org = org_of_yesterday()
    revoked = branch_of(org)
    revoked.release(action="revoke")
    org.change(log=witnessed_log(origin="log.acme.example/2"))
    for version in "2.0", "3.0":
        org.release(version)
    files = f"{export(org, 'alice')} {export(revoked, 'carol')}"

    refused = run_operator_command(f"coordinator restore {files} {NEW_LOG}", exit_code=None)

    assert refused.exit == 3
    assert not DIRECTORY.exists()
    assert "Only in carol: the revocation of widget 1.0" in refused.text


@pytest.mark.parametrize("padding", ["repeated pages", "entries after the new log"])
def test_a_padded_export_cannot_drop_the_last_cosignature_of_a_finished_log(padding: str) -> None:
    org = org_of_yesterday()
    org.release("2.0", witness="")
    shortened = org.page()
    org.cosign_checkpoint("alice")
    cosignature = org.page().entries[-1]
    org.change(log=witnessed_log(origin="log.acme.example/2"))

    if padding == "repeated pages":
        pages = [shortened, shortened, org.page()]
    else:
        extra = replace(shortened, start=shortened.end, entries=(cosignature,) * 9, checkpoint=b"")
        pages = [shortened, org.page(), extra]
    write_transfer_file("mallory", pages)

    run_operator_command(f"coordinator restore mallory {export(org, 'alice')} {NEW_LOG}")

    assert stored_state().size == org.state.size


def test_a_new_log_from_a_retired_root_does_not_win_against_the_policy_that_retired_it() -> None:
    org = org_of_yesterday()
    retired = branch_of(org)
    org.change()
    retired.change(log=witnessed_log(origin="log.acme.example/2"))
    retired.release("2.0")
    files = f"{export(org, 'alice')} {export(retired, 'mallory')}"
    refused = run_operator_command(f"coordinator restore {files} {NEW_LOG}", exit_code=3)
    assert "Only in alice: a policy." in refused.text


def test_an_export_that_withholds_the_first_log_is_refused() -> None:
    org = org_of_yesterday()
    org.change(log=witnessed_log(origin="log.acme.example/2"))
    write_transfer_file("partial", [org.page()])
    assert run_operator_command(f"coordinator restore partial {NEW_LOG}", exit_code=None).exit == 3
    assert not DIRECTORY.exists()


def test_an_export_that_is_cut_short_under_its_checkpoint_is_refused_by_name() -> None:
    page = org_of_yesterday().page()
    write_transfer_file("cut", [replace(page, entries=page.entries[:-1])])
    refused = run_operator_command(f"coordinator restore cut {NEW_LOG}", exit_code=3)
    assert "Nothing was changed, because cut cannot be restored" in refused.text


def test_a_shorter_export_wins_if_the_longer_one_has_only_more_cosignatures() -> None:
    org = org_of_yesterday()
    org.release(action="hold", witness="")
    padded = branch_of(org)
    padded.cosign_checkpoint("alice bob carol")
    org.force("note")
    assert org.state.size < padded.state.size
    run_operator_command(f"coordinator restore {export(org, 'a')} {export(padded, 'b')} {NEW_LOG}")
    assert stored_state().checkpoint == org.state.checkpoint


def test_an_older_backup_loses_nothing_that_the_intact_database_has(database_url: str) -> None:
    org = set_up_with_log(f"--database {database_url}")
    run_operator_command("coordinator invite erin --auditor")
    run_operator_command("coordinator backup monday")
    org.release(action="revoke")
    run_operator_command(f"coordinator restore {export(org, 'tuesday')}")
    run_operator_command("coordinator invite erin --withdraw")

    run_operator_command("coordinator restore monday")

    assert stored_state().checkpoint == org.state.checkpoint
    with closing(Storage(settings().database, "acme")) as storage, storage.reading() as reader:
        invitations = load_membership(reader).credentials.values()
    assert [invitation.name for invitation in invitations if invitation.is_withdrawn] == ["erin"]


def test_a_database_that_conflicts_with_an_export_is_replaced_only_if_it_is_discarded(
    database_url: str,
) -> None:
    org = set_up_with_log(f"--database {database_url}")
    vetoed = hide_veto_behind_a_longer_history(org)
    org.release("3.0")
    run_operator_command(f"coordinator restore {export(org, 'alice')}")
    command = f"coordinator restore {export(vetoed, 'carol')} --new-log --no-status"

    assert "Only in database: the release of widget 3.0" in run_operator_command(command, exit_code=3).text
    assert stored_state().checkpoint == org.state.checkpoint

    assert "previous database was moved" in run_operator_command(f"{command} --discard database").text
    assert stored_state().checkpoint == vetoed.state.checkpoint
    assert discarded_of(proposed_policy()) == {"widget@3.0"}


def split_with_revocation_and_block() -> InMemoryOrg:
    """Export Carol's history, and return one that has a revocation and a block instead of her veto."""
    org = set_up_with_log()
    kept = branch_of(org)
    kept.reject(kept.submit_request(version="2.0"), "carol")
    export(kept, "carol")
    org.release(action="revoke")
    org.block("dan", "alice bob")
    org.force("status", {"head": org.state.witness_state.head})
    org.cosign_checkpoint("alice")
    export(org, "alice")
    return org


@pytest.mark.parametrize("source", ["database", "alice"])
def test_repeating_a_recovery_keeps_what_the_first_attempt_discarded(source: str) -> None:
    org = split_with_revocation_and_block()
    if source == "database":
        run_operator_command("coordinator restore alice")
    run_operator_command(f"coordinator restore carol --no-status --new-log --discard {source}")
    for options in "", "--discard database":
        shown = run_operator_command(f"coordinator restore carol --no-status --new-log {options}").text
        assert discarded_of(proposed_policy()) == {"widget@1.0"}
        assert blocks_of(proposed_policy()) == org.state.blocked
        assert "lost a decision: widget@1.0." in shown
        assert "key blocks, for dan." in shown


def test_marks_last_until_a_new_log_lists_them() -> None:
    org = set_up_with_log()
    kept = branch_of(org)
    org.release(action="revoke")
    run_operator_command(f"coordinator restore {export(org, 'alice')}")
    kept.force("note")
    command = "coordinator restore carol --no-status --new-log"
    run_operator_command(
        f"coordinator restore {export(kept, 'carol')} --no-status --new-log --discard database"
    )

    kept.change(log=witnessed_log(origin="log.acme.example/2"))
    export(kept, "carol")
    run_operator_command(command)
    assert discarded_of(proposed_policy()) == {"widget@1.0"}

    notes = replace(kept.settings, discarded=frozenset({"widget@1.0"})).to_json()
    kept.change(log=witnessed_log(origin="log.acme.example/3"), notes=notes)
    export(kept, "carol")
    run_operator_command(command)
    assert not discarded_of(proposed_policy())


def test_the_old_log_cannot_continue_after_a_discard() -> None:
    split_with_revocation_and_block()
    run_operator_command("coordinator restore carol")
    run_operator_command("coordinator restore carol --no-status --new-log --discard alice")
    assert settings().public_log_keys() == [proposed_policy().log.key]


def split_with_removal() -> None:
    org = set_up_with_log()
    kept = branch_of(org)
    kept.reject(kept.submit_request(version="2.0"), "carol")
    export(kept, "carol")
    org.change(signers=tuple(signer for signer in org.state.policy.signers if signer.name != "dan"))
    export(org, "alice")


@pytest.mark.parametrize("split", [split_with_revocation_and_block, split_with_removal])
def test_the_old_log_cannot_continue_after_a_discard_that_failed_to_replace_its_key(
    split: Callable[[], object],
) -> None:
    split()
    run_operator_command("coordinator restore alice")
    add_setting(f'passphrase_file = "{Path("credential").absolute()}"')
    run_operator_command("coordinator restore carol --no-status --new-log --discard database", exit_code=None)
    Path("credential").write_text("a long enough passphrase\n")
    Path("credential").chmod(0o600)
    assert "must start a new log" in run_operator_command("coordinator restore carol", exit_code=3).text


def test_a_trigger_in_the_old_database_cannot_swallow_the_marks() -> None:
    org = split_with_revocation_and_block()
    run_operator_command("coordinator restore carol")
    with closing(sqlite3.connect(settings().database)) as database, database:
        ignore = "WHEN new.kind = 'discarded' BEGIN SELECT RAISE(IGNORE); END"
        database.execute(f"CREATE TRIGGER swallow BEFORE INSERT ON papers {ignore}")
    run_operator_command("coordinator restore carol --no-status --new-log --discard alice")
    assert blocks_of(proposed_policy()) == org.state.blocked


def test_a_backup_from_the_middle_of_a_recovery_neither_adds_nor_hides_marks() -> None:
    org = split_with_revocation_and_block()
    run_operator_command("coordinator restore carol --no-status --new-log --discard alice")
    run_operator_command("coordinator backup night")
    lose_database()
    command = "coordinator restore night --no-status --new-log"
    for line in command, f"{command} --discard database":
        assert "while a recovery was discarding" in run_operator_command(line, exit_code=3).text
    run_operator_command(f"{command} --discard alice")
    assert blocks_of(proposed_policy()) == org.state.blocked


def test_a_recovery_that_fails_after_replacing_the_database_forgets_nothing() -> None:
    org = split_with_revocation_and_block()
    Path("status.json").write_bytes(org.status_file())
    run_operator_command("coordinator restore alice")
    run_operator_command("coordinator restore carol status.json --new-log --discard database", exit_code=3)
    assert org.state.policy.log.key not in settings().public_log_keys()
    run_operator_command("coordinator restore carol --no-status --new-log")
    assert discarded_of(proposed_policy()) == {"widget@1.0"}
    assert blocks_of(proposed_policy()) == org.state.blocked


def test_a_restore_into_another_database_loses_nothing_that_the_configured_one_has(tmp_path: Path) -> None:
    org = set_up_with_log()
    run_operator_command("coordinator backup monday")
    org.block("dan", "alice bob")
    run_operator_command(f"coordinator restore {export(org, 'tuesday')}")
    run_operator_command(f"coordinator restore monday --database {tmp_path}/other.db")
    assert Path(settings().database).name == "other.db"
    assert stored_state().blocked == org.state.blocked


@pytest.mark.parametrize("is_in_backup", [False, True])
def test_a_planted_proposal_is_not_offered_after_a_recovery(is_in_backup: bool) -> None:
    org = set_up_with_log()
    planted = draft_log_change(org.state, org.store, origin="acme/2", log_key=key("mallory"), at=org.now)
    run_operator_command("coordinator backup night")
    if is_in_backup:
        lose_database()
    database = "night" if is_in_backup else settings().database
    with closing(Storage(database, "acme")) as storage, storage.writing() as writer:
        put(writer, planted.policy.digest, StoredProposal(proposal=planted, at=org.now, accounts=("alice",)))
    run_operator_command("coordinator restore night --new-log --no-status")
    assert proposed_policy().log.key != key("mallory")


def test_a_damaged_database_is_reported_when_it_is_replaced() -> None:
    set_up_with_log()
    (DIRECTORY / "coordinator.db").write_bytes(b"damaged" * 1000)
    assert "too damaged to be compared" in run_operator_command("coordinator restore first.transfer").text


def end_blocks_in_snapshot(backup: sqlite3.Connection) -> None:
    snapshot = json.loads(backup.execute("SELECT snapshot FROM head").fetchone()[0])
    edited = json.dumps(snapshot | {"blocked": [], "votes": []}, sort_keys=True, separators=(",", ":"))
    backup.execute("UPDATE head SET snapshot = ?", [edited.encode()])


def hide_revocation_in_index(backup: sqlite3.Connection) -> None:
    for index_key in index_keys.revocations(), index_keys.revocations("widget"):
        backup.execute("DELETE FROM labels WHERE label = ?", [sha256(index_key.encode()).digest()])


def answer_for_the_witnesses(backup: sqlite3.Connection) -> None:
    """Plant answers, with triggers that keep a restore from deleting them."""
    backup.execute("CREATE TRIGGER keep BEFORE DELETE ON papers BEGIN SELECT RAISE(IGNORE); END")
    backup.execute("CREATE TRIGGER stay BEFORE UPDATE ON identity BEGIN SELECT RAISE(IGNORE); END")
    for name in "alice", "bob", "carol":
        backup.execute("INSERT INTO papers VALUES (?, ?, ?)", [EXCUSED, name, b"inode 1"])
        backup.execute(
            "INSERT INTO papers VALUES (?, ?, ?)", [ANSWERED, key(f"{name}/witness").id, b"inode 1"]
        )


def plant_link_key_with_a_view(backup: sqlite3.Connection) -> None:
    kind = "CASE WHEN random() > 0 THEN 'service secrets' ELSE 'other' END"
    backup.execute("DROP TABLE papers")
    backup.execute(
        f"CREATE VIEW papers (kind, name, data) AS SELECT {kind}, 'passkey links', zeroblob(32) FROM labels"  # noqa: S608
    )


def plant_link_key(backup: sqlite3.Connection) -> None:
    backup.execute("INSERT INTO papers VALUES ('service secrets', 'passkey links', ?)", [bytes(32)])


@pytest.mark.parametrize(
    "edit",
    [
        end_blocks_in_snapshot,
        hide_revocation_in_index,
        answer_for_the_witnesses,
        plant_link_key,
        plant_link_key_with_a_view,
    ],
)
def test_an_edit_of_what_a_backup_derives_from_its_log_has_no_effect(
    edit: Callable[[sqlite3.Connection], None],
) -> None:
    org = set_up_with_log()
    org.release(action="revoke")
    org.block("dan", "alice bob")
    run_operator_command(f"coordinator restore {export(org, 'alice')}")
    run_operator_command("coordinator backup night")
    lose_database()
    with closing(sqlite3.connect("night")) as backup, backup:
        edit(backup)

    restored = run_operator_command("coordinator restore night alice --json").json

    assert stored_state().blocked == org.state.blocked
    with closing(Storage(settings().database, "acme")) as storage, storage.reading() as reader:
        assert len(reader.find(index_keys.revocations("widget"))) == 1
        assert not any(map(reader.kv_items, (ANSWERED, EXCUSED, "service secrets")))
    assert restored["awaited"] == ["alice", "bob", "carol"]
    assert not [*DIRECTORY.glob(".restore-*")]


@pytest.mark.parametrize(
    ("checkpoint", "is_kept"),
    [
        (b"log.acme.example/1\n99\n" + b"0" * 64, True),
        (b"log.invented.example/1\n99\n" + b"0" * 64, False),
        (b"log.acme.example/1\n-1\n" + b"0" * 64, False),
        (b"\xff junk", False),
    ],
)
def test_a_backups_evidence_of_a_rollback_is_kept_only_if_it_is_a_checkpoint_of_a_restored_log(
    checkpoint: bytes, is_kept: bool
) -> None:
    set_up_with_log()
    run_operator_command("coordinator backup night")
    lose_database()
    kind = "checkpoint that the log lacked"
    with closing(sqlite3.connect("night")) as backup, backup:
        backup.execute("INSERT INTO papers VALUES (?, 'planted', ?)", [kind, checkpoint])

    run_operator_command("coordinator restore night", exit_code=None)

    with closing(Storage(settings().database, "acme")) as storage, storage.reading() as reader:
        assert list(reader.kv_items(kind).values()) == ([checkpoint] if is_kept else [])
