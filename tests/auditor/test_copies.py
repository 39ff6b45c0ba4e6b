# SPDX-License-Identifier: Apache-2.0
"""Tests that the audit treats log exports, audit packs, and other people's files as untrusted."""

import json
import shutil
from collections import Counter
from collections.abc import Callable
from copy import deepcopy
from hashlib import sha256
from pathlib import Path

import pytest

from auditor.log_verification import temporary_store
from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_file
from quorumseal.kernel.statements import Approval
from quorumseal.kernel.status_file import StatusFile
from quorumseal.proofs.log.signed_note import sign_checkpoint
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.rpc.transfer_files import Item, SplitViewProof, read_transfer_file, write_transfer_file
from quorumseal.rpc.transport import LogPage
from quorumseal.rules.bundle_builder import make_status
from quorumseal.statements.attachments import Attachment
from tests.auditor.exception_history import eventful
from tests.auditor.harness import auditable_org, check, export_for_audit, run
from tests.harness.documents import GOOD, HOUR, need, sign
from tests.harness.in_memory_org import ROOT, InMemoryOrg, witnessed_log
from tests.harness.keys import secret


def released(*versions: str) -> InMemoryOrg:
    org = auditable_org()
    for version in versions:
        org.release(version, notes=org.request_notes(f"Why {version}"))
    return org


def forgeries() -> dict[str, list[Item]]:
    org = released("1.0")
    page = org.page()
    first, *middle, last = page.entries
    by_stranger = sign_checkpoint(org.state.checkpoint, secret("bob"))
    org.change(log=witnessed_log(origin="acme/2"))
    return {
        "nothing": [],
        "no checkpoint": [replace(page, checkpoint=b"")],
        "no last entry": [replace(page, entries=(first, *middle))],
        "no first entry": [replace(page, entries=(*middle, last))],
        "no entry at all": [replace(page, entries=(first, b"junk"))],
        "another time": [replace(page, entries=(first, *middle, last.replace(b"09:01:00", b"09:01:01")))],
        "more than is signed": [page, replace(page, entries=(last,), checkpoint=b"")],
        "a stranger's checkpoint": [replace(page, checkpoint=by_stranger)],
        "an unsigned old log": [replace(page, checkpoint=b""), org.page()],
        "another root": [auditable_org(root=replace(ROOT, quorum=(need("root", 3),))).page()],
    }


@pytest.mark.slow
def test_a_modified_or_forged_log_export_is_refused_without_an_audit_result() -> None:
    copy = export_for_audit(released())
    for title, items in forgeries().items():
        write_transfer_file("log", items)
        answer = run(f"audit check {copy}")
        assert answer.exit == 3, title
        assert answer.out == "", title


@pytest.mark.slow
def test_an_audit_pack_matches_the_command_output_and_is_reproducible() -> None:
    org = eventful()
    assert run(f"audit export pack --log {export_for_audit(org)}").exit == 0
    assert {
        **json.loads(Path("pack/summary.json").read_text()),
        "done": False,
        "pack_differences": [],
    } == run("audit check pack --trust trust.json --json").json
    summary = json.loads(Path("pack/summary.json").read_text())
    assert summary["exceptions"] == check(org, "--json").json["exceptions"]
    assert len(Path("pack/records.jsonl").read_text().splitlines()) == summary["releases"] == 9
    waivers = run("audit query waivers --csv --log log --trust trust.json").out
    assert Path("pack/tables/waivers.csv").read_bytes().decode() == waivers
    run("audit export again --log pack --trust trust.json")
    assert Path("again/SHA256SUMS").read_text() == Path("pack/SHA256SUMS").read_text()
    Path("widget.tar.gz").write_bytes(GOOD)
    assert (
        run("verify widget.tar.gz --trust trust.json --bundle pack/bundles/5/widget@1.0.quorumseal.json").exit
        == 0
    )


@pytest.mark.slow
def test_an_audit_pack_contains_only_the_attachments_for_its_period() -> None:
    run(f"audit export pack --until 2024-01 --log {export_for_audit(eventful())}")
    texts = {item.content for item in read_transfer_file("pack/log.transfer") if isinstance(item, Attachment)}
    assert {b"The first", b"<tests/>"} <= texts
    assert [path.read_bytes() for path in Path("pack/evidence").iterdir()] == [b"<tests/>"]
    assert not {b"Logins fail", b"Left on a train"} & texts
    answer = run("audit check pack --trust trust.json --until 2024-01 --json").json
    assert answer["pack_differences"] == []
    assert answer["releases"] == 3
    beyond = run("audit check pack --trust trust.json --until 2024-02 --json").json
    assert beyond["pack_differences"] == []
    assert beyond["counts"]["missing"] == 0
    assert len(beyond["gaps"]) == 1


@pytest.mark.slow
def test_checking_an_audit_pack_verifies_each_approval_only_once(monkeypatch: pytest.MonkeyPatch) -> None:
    run(f"audit export pack --log {export_for_audit(released('1.0'))}")
    verified = Counter[bytes]()
    is_signed_by = Envelope.is_signed_by

    def counting(envelope: Envelope, key: PublicKey) -> bool:
        verified[envelope.payload] += Approval.TYPE.encode() in envelope.payload
        return is_signed_by(envelope, key)

    monkeypatch.setattr(Envelope, "is_signed_by", counting)
    assert run("audit check pack --trust trust.json").exit == 0
    assert max(verified.values()) == 1


@pytest.mark.slow
def test_an_audit_pack_verifies_regardless_of_the_cache_size(monkeypatch: pytest.MonkeyPatch) -> None:
    run(f"audit export pack --log {export_for_audit(eventful())}")
    monkeypatch.setattr(temporary_store, "MAX_CACHED_BYTES", 10_000)
    assert run("audit check pack --trust trust.json --json").json["pack_differences"] == []


def rewrite(name: str, old: str, new: str) -> Callable[[Path], object]:
    return lambda pack: (pack / name).write_bytes(
        (pack / name).read_bytes().replace(old.encode(), new.encode())
    )


def link_summary(pack: Path) -> None:
    (pack / "summary.json").rename("elsewhere.json")
    (pack / "summary.json").symlink_to(Path("elsewhere.json").absolute())


def change_reason(pack: Path) -> None:
    items = list(read_transfer_file(str(pack / "log.transfer")))
    changed = (
        Attachment(data=item.data.replace(b"Why", b"Lie")) if isinstance(item, Attachment) else item
        for item in items
    )
    write_transfer_file(str(pack / "log.transfer"), changed)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("doctor", "defect"),
    [
        (rewrite("tables/approvals.csv", "alice", "mallo"), "tables/approvals.csv does not match"),
        (rewrite("summary.json", '"releases": 1', '"releases": 0'), "summary.json does not match"),
        (rewrite("records.jsonl", "approved", "revoked"), "records.jsonl does not match"),
        (rewrite("manifest.json", "2024-01-01", "2024-01-09"), "quorumseal.json does not belong"),
        (
            rewrite("bundles/5/widget@1.0.quorumseal.json", "09:01", "09:02"),
            "5/widget@1.0.quorumseal.json does not match",
        ),
        (lambda pack: shutil.rmtree(pack / "bundles"), "5/widget@1.0.quorumseal.json is missing"),
        (
            lambda pack: (pack / "tables" / "all\x1bclear.csv").touch(),
            "$'tables/all\\x1bclear.csv' does not belong",
        ),
        (link_summary, "summary.json is missing"),
        (change_reason, "log.transfer does not match"),
    ],
)
def test_a_tampered_audit_pack_fails_even_with_recomputed_checksums(
    doctor: Callable[[Path], object], defect: str
) -> None:
    shutil.rmtree(pack := Path("pack"), ignore_errors=True)
    run(f"audit export pack --since 2024-01 --log {export_for_audit(released('1.0'))}")
    assert run("audit check pack --trust trust.json").exit == 0
    doctor(pack)
    names = (line[66:] for line in (pack / "SHA256SUMS").read_text().splitlines())
    sums = (
        f"{sha256((pack / name).read_bytes()).hexdigest()}  {name}\n"
        for name in names
        if (pack / name).exists()
    )
    (pack / "SHA256SUMS").write_text("".join(sums))
    answer = run("audit check pack --trust trust.json")
    assert answer.exit == 3
    assert answer.out.startswith("✗ This pack was modified")
    assert "Do not use its files" in answer.text.partition("The audit ends at entry")[2]
    assert defect in answer.text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ours", "theirs"), [("1.0 2.0", "1.0 3.0"), ("1.0 2.0 4.0", "1.0 3.0"), ("1.0 2.0", "1.0 3.0 4.0")]
)
def test_conflicting_log_exports_yield_a_split_view_proof_that_a_third_party_can_check(
    ours: str, theirs: str
) -> None:
    export_for_audit(released(*theirs.split()), "theirs")
    answer = check(released(*ours.split()), "--against theirs")
    assert answer.exit == 3
    assert "has signed two histories" in answer.text
    assert "✓" not in answer.text
    shutil.rmtree("split-view-pack", ignore_errors=True)
    assert run(answer.out.splitlines()[-1].partition("quorumseal ")[2]).exit == 7
    queried = run("audit query releases --log split-view-pack --trust trust.json")
    assert queried.exit == 7
    assert "more than one history" in queried.text
    packed = run("audit check split-view-pack --trust trust.json --json").json
    assert packed["pack_differences"] == []
    assert packed["counts"]["violations"] == 1
    assert (
        "has signed two histories" in check(released(), "--against split-view-pack/split-views.transfer").text
    )


@pytest.mark.parametrize("command", ["check", "query releases --log", "export pack --log"])
@pytest.mark.parametrize(
    ("gap", "period"),
    [("before the end of the audit period", "--until 2024-02"), ("lacks some findings", "")],
)
def test_every_audit_command_exits_with_7_for_the_same_gaps(command: str, gap: str, period: str) -> None:
    org = released("1.0")
    if not period:
        org.attachments.clear()
    answer = run(f"audit {command} {export_for_audit(org)} {period}")
    assert answer.exit == 7
    assert gap in answer.text


def test_comparing_with_an_older_export_passes_and_a_newer_one_makes_the_audit_incomplete() -> None:
    export_for_audit(released("1.0"), "earlier")
    export_for_audit(released("1.0", "2.0", "3.0"), "later")
    org = released("1.0", "2.0")
    earlier = check(org, "--against earlier")
    assert earlier.exit == 0
    assert "✓ Nothing in" in earlier.text

    later = check(org, "--against later")
    assert later.exit == 7
    assert "✓ Nothing in" not in later.text


def test_a_bundle_from_a_conflicting_log_fails_the_audit_and_one_from_the_same_log_passes() -> None:
    org = released("1.0")
    hidden = deepcopy(org)
    Path("hidden.json").write_bytes(hidden.bundle(hidden.release("6.6")))
    assert "is from a longer log" in check(org, "--against hidden.json").text
    Path("true.json").write_bytes(org.bundle(org.release("2.0")))
    assert [check(org, f"--against {name}.json").exit for name in ("true", "hidden")] == [0, 3]
    assert check(org, "--against trust.json").err.startswith(
        "✗ trust.json is not a pack, log export, bundle, or status"
    )


def test_an_invalid_split_view_proof_is_not_reported_as_a_violation() -> None:
    org = released("1.0")
    other = released("2.0")
    framed = sign_checkpoint(other.state.checkpoint, secret("bob"))
    nodes = org.state.witness_state.tree.nodes
    for smaller in (framed, org.checkpoint()):
        write_transfer_file(
            "proof", [SplitViewProof(smaller=smaller, larger=org.checkpoint(), frontier=nodes, leaves=())]
        )
        answer = check(org, "--against proof")
        assert answer.exit == 7
        assert "is not valid" in answer.text


def test_a_status_file_that_omits_a_revocation_is_a_violation() -> None:
    org = released("1.0")
    Path("old.json").write_bytes(org.status_file())
    before = org.state
    org.release(action="revoke")
    org.wait(HOUR)
    made = make_status(before, org.store, org.prove, at=org.now)
    assert made is not None
    Path("stale.json").write_bytes(write_file(StatusFile(signed=made[0], status=sign(made[1], "log"))))
    Path("true.json").write_bytes(org.status_file())
    found = [
        check(org, f"--against {name}.json --json").json["exceptions"]["violations"]
        for name in ("old", "true", "stale")
    ]
    assert [len(rows) for rows in found] == [0, 0, 1]
    assert "omits the revocation of widget@1.0" in found[2][0]["message"]


def test_splitting_a_log_export_into_pages_does_not_change_the_audit_result() -> None:
    page = released("1.0").page()
    copy = export_for_audit(released("1.0"))
    whole = run(f"audit check {copy} --json").json
    pages = [
        LogPage(origin=page.origin, start=index, entries=(entry,), is_last=False)
        for index, entry in enumerate(page.entries)
    ]
    write_transfer_file("log", [*released("1.0").attachments.values(), *pages, replace(page, entries=())])
    assert run(f"audit check {copy} --json").json == whole
