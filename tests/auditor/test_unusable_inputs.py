# SPDX-License-Identifier: Apache-2.0
"""An audit that cannot read, verify, or write something names the actual cause."""

import sqlite3
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from auditor.log_verification import temporary_store
from quorumseal.frozen import replace
from quorumseal.kernel.documents import read_file, write_file
from quorumseal.kernel.verifier import Bundle
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.rpc.transfer_files import write_transfer_file
from tests.auditor.harness import auditable_org, check, export_for_audit, run
from tests.harness.agents import open_agent_factory
from tests.harness.documents import names
from tests.harness.in_memory_org import POLICY, witnessed_log
from tests.harness.keys import secret

pytestmark = pytest.mark.slow


def test_a_missing_log_export_is_not_called_a_forgery() -> None:
    export_for_audit(auditable_org())

    refused = run("audit check missing --trust trust.json")

    assert refused.code == "usage.file"
    assert "fabricated" not in refused.text


def test_a_directory_without_a_manifest_is_not_a_pack() -> None:
    export_for_audit(auditable_org())
    Path("pack").mkdir()

    assert run("audit check pack --trust trust.json").code == "pack.unknown"


def test_an_agent_without_a_log_reports_why_it_cannot_download_one(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with open_agent_factory(tmp_path) as agent_factory:
        agent_factory.link.is_down = True
        monkeypatch.setattr("quorumseal.rpc.grpc_client.connect", lambda *_, **__: agent_factory.link)

        refused = run(f"audit check --home {agent_factory.home('dan').directory}")

    assert refused.code == "coordinator.unreachable"


def test_a_full_temporary_directory_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    full = sqlite3.OperationalError("database or disk is full")
    monkeypatch.setattr(temporary_store.TemporaryStore, "add", Mock(side_effect=full))

    assert "cannot write its temporary file" in check(auditable_org()).text


def test_a_bundle_with_the_proofs_of_another_entry_confirms_nothing() -> None:
    org = auditable_org()
    first = read_file(org.bundle(org.release()), Bundle)
    second = read_file(org.bundle(org.release("2.0")), Bundle)
    Path("bundle.json").write_bytes(write_file(replace(first, proofs=second.proofs)))

    assert "no checkpoint of this log that covers its entry" in check(org, "--against bundle.json").text


def test_an_unreadable_note_that_no_member_signed_is_a_violation() -> None:
    org = auditable_org()
    org.force("note", sign_payload(b"{}", secret("mallory")).to_json())

    assert "logged a note that is invalid" in check(org).text


def test_no_pack_is_written_on_windows_if_a_bundles_name_refers_to_a_device(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    org = auditable_org(rules=tuple(replace(rule, products=names("aux.tools")) for rule in POLICY.rules))
    org.release(product="aux.tools")
    arguments = export_for_audit(org)
    monkeypatch.setattr("quorumseal.system.files.sys", SimpleNamespace(platform="win32"))

    assert run(f"audit export pack --log {arguments}").code == "file.name"
    assert not Path("pack").exists()


def test_a_pack_does_not_replace_an_empty_directory() -> None:
    Path("pack").mkdir()

    refused = run(f"audit export pack --log {export_for_audit(auditable_org())}")

    assert "already exists" in refused.text
    assert not list(Path("pack").iterdir())


def test_the_replay_does_not_read_past_a_log_that_lacks_its_checkpoint() -> None:
    org = auditable_org()
    unsigned = replace(org.page(), checkpoint=b"")
    org.change(log=witnessed_log(origin="acme/2"))
    next_log = replace(org.page(), entries=(*org.page().entries, b"junk"))
    arguments = export_for_audit(org)
    write_transfer_file("log", [unsigned, next_log])

    assert run(f"audit check {arguments}").code == "log.proof"
