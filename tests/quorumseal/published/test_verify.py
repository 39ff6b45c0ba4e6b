# SPDX-License-Identifier: Apache-2.0
import errno
import json
import os
import shlex
import subprocess
import sys
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest

from quorumseal.cli.main import main
from quorumseal.published.verified_screen import not_revoked_text
from quorumseal.rules.statements.signed import Signed
from quorumseal.rules.statements.statements import Check, CheckOutcome, Decision, Request
from quorumseal.value import replace
from quorumseal.verifier.status_file import StatusAge
from tests.stage.organisation import Organisation
from tests.stage.published import Published, flat, publish, quorumseal, said
from tests.stage.table import for_each_row


@pytest.fixture
def published(tmp_path: Path) -> Published:
    return publish(tmp_path)


def test_an_approved_artifact_is_accepted_with_who_approved_it(
    published: Published, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["verify", str(published.artifact), *published.verifying]) == 0
    first, *rest = capsys.readouterr().out.splitlines()
    assert first == "✓ widget.tar.gz belongs to widget 1.0, which its quorum approved"
    assert "  engineering   alice, erin (2 needed)" in rest
    assert rest[-1].startswith("quorumseal verify ")
    assert rest[-1].endswith("--explain")


def test_explain_names_the_checks_that_an_approver_waived(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    decide, waived = Organisation.decision, Check(name="tests", outcome=CheckOutcome.WAIVED)

    def waive(acme: Organisation, signer: str, request: Signed[Request], **more: Any) -> Decision:
        made = decide(acme, signer, request, **more)
        return replace(made, checks=(*made.checks, waived)) if signer == "alice" else made

    monkeypatch.setattr(Organisation, "decision", waive)
    published = publish(tmp_path)
    assert main(["verify", str(published.artifact), *published.verifying, "--explain"]) == 0
    assert "  ! alice waived tests\n" in capsys.readouterr().out


def test_an_exercises_release_is_refused_and_shown_only_with_a_warning(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    published = publish(tmp_path, acme=Organisation(drill=True))
    verify = ["verify", str(published.artifact), *published.verifying]
    assert main(verify) == 18
    assert capsys.readouterr().err.startswith("✗ widget 1.0 was released in an exercise: do not use it [")
    assert main([*verify, "--allow-drill"]) == 0
    first = capsys.readouterr().out.splitlines()[0]
    assert (
        first == "! do not use this: widget.tar.gz belongs to widget 1.0, which was released in an exercise"
    )
    assert main([*verify, "--allow-drill", "--json"]) == 0
    assert said(capsys.readouterr().out)["validity"] == "drill"


@pytest.mark.slow
def test_the_last_line_can_be_pasted_and_shows_the_keys(published: Published) -> None:
    first = quorumseal("verify", published.artifact, *published.verifying)
    second = quorumseal(*shlex.split(first.stdout.splitlines()[-1])[1:])
    assert second.returncode == 0
    policy = published.organisation.policy
    assert policy.digest in second.stdout
    for person in ("alice", "erin", "carol", "dan"):
        (line,) = [line for line in second.stdout.splitlines() if line.startswith(person)]
        assert line.split()[-1] in {each.key.key_id for each in policy.policy.signer(person).keys}


def test_a_changed_byte_is_exit_3_and_nothing_on_standard_output(
    published: Published, capsys: pytest.CaptureFixture[str]
) -> None:
    published.artifact.write_bytes(b"another widget\n")
    assert main(["verify", str(published.artifact), *published.verifying]) == 3
    output = capsys.readouterr()
    assert output.out == ""
    assert flat(output.err).startswith("✗ widget.tar.gz is not what was approved (sha256:")
    assert "[artifact.other_bytes]" in output.err


def test_a_folder_is_verified_in_which_bundle_and_trust_file_lie_too(
    published: Published, capsys: pytest.CaptureFixture[str]
) -> None:
    assert {published.bundle.parent, published.trust.parent} == {published.folder}
    assert main(["verify", str(published.folder), *published.verifying]) == 0
    assert capsys.readouterr().out.startswith("✓ widget.tar.gz belongs to widget 1.0")
    published.artifact.unlink()
    assert main(["verify", str(published.folder), *published.verifying]) == 2


@pytest.mark.parametrize(
    ("spoil", "words", "exit_code", "code"),
    [
        ("bundle", [], 6, "bundle.missing"),
        ("trust", [], 2, "usage.file"),
        ("artifact", [], 2, "usage.file"),
        ("", ["--product", "gadget"], 21, "bundle.product"),
        ("", ["--version", "1.1"], 21, "bundle.version"),
        ("", ["--prod", "widget"], 2, "usage.arguments"),
    ],
)
def test_each_failure_has_its_exit_code(
    published: Published,
    capsys: pytest.CaptureFixture[str],
    spoil: str,
    words: list[str],
    exit_code: int,
    code: str,
) -> None:
    if spoil:
        path: Path = getattr(published, spoil)
        path.unlink()
    assert main(["verify", str(published.artifact), *published.verifying, *words, "--json"]) == exit_code
    output = capsys.readouterr()
    assert said(output.out)["refused"]["code"] == code
    assert said(output.out)["refused"]["exit"] == exit_code
    assert f"[{code}]" in output.err


def test_one_approval_short_is_exit_5(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    published = publish(tmp_path, approving=("alice", "carol", "dan"))
    assert main(["verify", str(published.artifact), *published.verifying]) == 5
    assert "engineering needs one more: bob or erin" in flat(capsys.readouterr().err)


def test_no_artifact_is_a_usage_error_and_never_verified(
    published: Published, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["verify", *published.verifying]) == 2
    assert "[artifact.none]" in capsys.readouterr().err


def test_json_says_who_sat_where(published: Published, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["verify", str(published.artifact), *published.verifying, "--json"]) == 0
    answer = said(capsys.readouterr().out)
    assert answer["verified"] is True
    assert answer["seats"] == {"engineering": ["alice", "erin"], "security": ["carol"], "release": ["dan"]}


def test_a_folder_is_all_its_files(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    published = publish(tmp_path, {f"dist/{n}.bin": bytes([n]) for n in range(3)})
    dist = tmp_path / "renamed"
    (tmp_path / "dist").rename(dist)
    assert main(["verify", str(dist), *published.verifying, "--json"]) == 0
    assert len(said(capsys.readouterr().out)["artifacts"]) == 3
    (dist / "one.more").write_bytes(b"not approved")
    assert main(["verify", str(dist), *published.verifying]) == 3
    assert "one.more" in capsys.readouterr().err


def test_a_folder_that_lacks_an_approved_file_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    published = publish(tmp_path, {f"dist/{n}.bin": bytes([n]) for n in range(2)})
    (tmp_path / "dist/1.bin").unlink()
    for more in ([], ["--renamed"]):
        assert main(["verify", str(tmp_path / "dist"), *published.verifying, *more]) == 3
        assert "1.bin belongs to widget 1.0, and is not there" in flat(capsys.readouterr().err)
    assert main(["verify", str(tmp_path / "dist/0.bin"), *published.verifying]) == 0


def test_an_old_release_under_the_names_of_the_new_one_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The mirror holds widget 1.0 where people fetch widget 1.1: validly signed, with holes long known."""
    published = publish(tmp_path, {"widget-1.0.tar.gz": b"old"})
    new, bundle = tmp_path / "widget-1.1.tar.gz", tmp_path / "widget@1.1.quorumseal.json"
    new.write_bytes(b"old")
    bundle.write_bytes(published.bundle.read_bytes())
    trust = ["--trust", str(published.trust)]
    assert main(["verify", str(new), "--bundle", str(bundle), *trust, "--json"]) == 21
    output = capsys.readouterr()
    assert said(output.out)["refused"]["code"] == "artifact.renamed"
    assert flat(output.err).startswith(
        "✗ widget-1.1.tar.gz is widget-1.0.tar.gz of widget 1.0, under another name [artifact.renamed]"
    )
    assert main(["verify", str(published.artifact), "--bundle", str(bundle), *trust]) == 21
    assert flat(capsys.readouterr().err).startswith(
        "✗ widget@1.1.quorumseal.json is the bundle of widget 1.0 [bundle.renamed]"
    )
    words = ["verify", str(new), "--bundle", str(bundle), *trust, "--renamed"]
    assert main(words) == 0
    assert capsys.readouterr().out.startswith(
        "✓ widget-1.1.tar.gz is widget-1.0.tar.gz and belongs to widget 1.0"
    )
    assert main([*words, "--version", "1.1"]) == 21


@for_each_row(
    "name, code",
    [
        ("widget@1.0.quorumseal.json", 0),
        ("widget@1.0.quorumseal (1).json", 0),
        ("widget@1.0 (1).quorumseal.json", 0),
        ("widget@1.0@re-approval@2.quorumseal.json", 0),
        ("widget-1.0.quorumseal.json", 0),
        ("widget-v1.0.quorumseal.json", 0),
        ("bundle.json", 0),
        ("one-short.quorumseal.json", 0),
        ("widget%401.0.quorumseal.json", 0),
        ("widget%401.0%20(1).quorumseal.json", 0),
        ("widget_1.0.quorumseal.json", 0),
        ("widget 1.0.quorumseal.json", 0),
        ("widget1.0.json", 0),
        ("widget.quorumseal.json", 0),
        ("v1.0.quorumseal.json", 0),
        ("widget@1.1.quorumseal.json", 21),
        ("gadget@1.0.quorumseal.json", 21),
        ("widget@1.1@re-approval@1.quorumseal.json", 21),
        ("widget-1.1.quorumseal.json", 21),
        ("gadget-1.0.quorumseal.json", 21),
        ("widget%401.1.quorumseal.json", 21),  # as curl -O writes it
        ("widget_1.1.quorumseal.json", 21),
        ("widget 1.1.quorumseal.json", 21),
        ("widget1.1.quorumseal.json", 21),
        ("widget_v2.quorumseal.json", 21),
        ("gadget1.0.quorumseal.json", 21),
        ("1.1.quorumseal.json", 21),
        ("2.quorumseal.json", 21),
        ("widget2.quorumseal.json", 21),
        ("widget.v2.quorumseal.json", 21),
        ("release2.quorumseal.json", 21),
    ],
)
def test_a_bundle_does_not_pass_as_that_of_the_release_after_which_it_is_named(
    published: Published, name: str, code: int
) -> None:
    named = published.folder / name
    named.write_bytes(published.bundle.read_bytes())
    words = ["verify", str(published.artifact), "--bundle", str(named), "--trust", str(published.trust)]
    assert main(words) == code


def test_a_file_is_known_by_the_last_part_of_the_path_that_was_signed(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """People are asked about dist/widget, and consumers download widget."""
    published = publish(tmp_path, {"dist/widget": b"a widget"})
    downloaded, other = tmp_path / "widget", tmp_path / "gadget"
    for path in (downloaded, other):
        path.write_bytes(b"a widget")
    assert main(["verify", str(downloaded), *published.verifying]) == 0
    assert capsys.readouterr().out.startswith("✓ widget is dist/widget and belongs to widget 1.0")
    assert main(["verify", str(other), *published.verifying]) == 21


def test_files_that_share_a_last_name_do_not_pass_as_each_other(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """A mirror serves what purges where people fetch what installs: both were approved."""
    published = publish(tmp_path, {"install/run.sh": b"install", "purge/run.sh": b"purge", "run.sh": b"run"})
    install, words = tmp_path / "install/run.sh", [*published.verifying, "--version", "1.0"]
    for data, code in ((b"install", 0), (b"purge", 3), (b"run", 3)):
        install.write_bytes(data)
        assert main(["verify", str(install), *words]) == code, data
        assert main(["verify", str(install.parent), *words]) == 3
        assert ("[artifact.other_bytes]" if code else "[artifact.left_out]") in capsys.readouterr().err
    published = publish(tmp_path, {"install/run.sh": b"install", "purge/run.sh": b"purge"})
    monkeypatch.chdir(install.parent)
    capsys.readouterr()
    for data, name in ((b"install", "install/run.sh"), (b"purge", "purge/run.sh")):
        install.write_bytes(data)
        assert main(["verify", "run.sh", *words]) == 21
        refused = flat(capsys.readouterr().err)
        assert f"widget 1.0 has several artifacts called run.sh: this is {name}" in refused
    assert main(["verify", "run.sh", *words, "--renamed"]) == 0


def test_a_file_that_lost_its_folder_does_not_pass_as_the_one_outside(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """People fetch mac/widget, which arrives as widget; the mirror serves the one that is called so."""
    published = publish(tmp_path, {"widget": b"linux", "mac/widget": b"mac"})
    words = [*published.verifying, "--version", "1.0"]
    monkeypatch.chdir(tmp_path)
    assert main(["verify", "widget", *words]) == 21
    refused = flat(capsys.readouterr().err)
    assert "widget 1.0 has several artifacts called widget: this is widget, not mac/widget" in refused
    assert "give the folder that has both, or add --renamed" in refused
    assert main(["verify", "widget", *words, "--renamed"]) == 0
    assert main(["verify", "mac/widget", *words]) == 0
    assert main(["verify", ".", *words]) == 0, "beside the other it can only be itself"
    for name, data in (("widget", b"mac"), ("mac/widget", b"linux")):
        Path(name).write_bytes(data)
    assert main(["verify", ".", *words]) == 3


def test_an_old_status_file_says_how_old_it_is_and_is_refused_after_a_week(
    published: Published, capsys: pytest.CaptureFixture[str]
) -> None:
    now, words = datetime.now(UTC), ["verify", str(published.artifact)]
    at = (now - timedelta(days=6, hours=2, minutes=1)).replace(microsecond=0)
    assert main([*words, *published.with_status(at=at)]) == 0
    (line,) = [line for line in capsys.readouterr().out.splitlines() if "not revoked" in line]
    assert line.endswith(", 6 days 2 h old")
    assert main([*words, *published.with_status(at=at), "--json"]) == 0
    status = said(capsys.readouterr().out)["status"]
    assert datetime.fromisoformat(status["at"]) == at
    assert status["age_seconds"] // 60 == (6 * 24 + 2) * 60 + 1
    assert main([*words, *published.with_status(at=now - timedelta(days=200))]) == 20
    assert "and counts for 7 days: it does not say what was taken back since" in flat(capsys.readouterr().err)


def test_a_status_file_from_before_the_approval_is_called_older() -> None:
    at, hour = datetime(2026, 9, 21, 9, tzinfo=UTC), timedelta(hours=1)
    status = StatusAge(at=at, age=2 * hour)
    assert not_revoked_text(status, at + hour).endswith(", 2 h old; it is older than the approval")
    assert not_revoked_text(status, at - hour).endswith(", 2 h old")


def test_a_file_that_was_renamed_is_accepted_where_that_is_said(
    published: Published, capsys: pytest.CaptureFixture[str]
) -> None:
    renamed = published.folder / "my download.tar.gz"
    published.artifact.rename(renamed)
    assert main(["verify", str(renamed), *published.verifying, "--renamed"]) == 0
    assert capsys.readouterr().out.startswith("✓ my download.tar.gz is widget.tar.gz and belongs to widget")


def test_of_several_files_those_with_other_names_are_named(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    published = publish(tmp_path, {"linux": b"linux", "windows": b"windows", "notes": b"notes"})
    mixed = tmp_path / "mixed"
    mixed.mkdir()
    for name, data in (("linux.bin", b"windows"), ("windows.bin", b"linux"), ("notes", b"notes")):
        (mixed / name).write_bytes(data)
    assert main(["verify", str(mixed), *published.verifying]) == 21
    assert "is windows of widget 1.0, under another name" in flat(capsys.readouterr().err)
    assert main(["verify", str(mixed), *published.verifying, "--renamed"]) == 0
    assert capsys.readouterr().out.splitlines()[:4] == [
        "✓ 3 artifacts belong to widget 1.0, which its quorum approved",
        "  ! linux.bin is windows",
        "  ! windows.bin is linux",
        "  engineering   alice, erin (2 needed)",
    ]


@pytest.mark.parametrize("which", ["artifact", "--bundle", "--trust", "--status"])
@pytest.mark.parametrize("make", [os.mkfifo, os.mkdir])
def test_pipes_and_folders_in_place_of_files_are_refused_at_once(
    published: Published,
    tmp_path: Path,
    capsys: pytest.CaptureFixture[str],
    which: str,
    make: Callable[[Path], None],
) -> None:
    odd = tmp_path / "odd"
    make(odd)
    said_of = "is no plain file"
    if which == "artifact" and make is os.mkdir:
        (odd / "inside").mkdir()
        said_of = "there are no artifacts in"
    words = [str(odd) if which == "artifact" else str(published.artifact), *published.verifying]
    words = words if which == "artifact" else [*words, which, str(odd)]
    assert main(["verify", *words]) == 2
    said = flat(capsys.readouterr().err)
    assert said_of in said
    assert "[usage.file]" in said


def _nothing(folder: Path) -> None:
    (folder / "empty").mkdir()


def _link(folder: Path) -> None:
    (folder / "link").symlink_to(folder)


def _pipe(folder: Path) -> None:
    os.mkfifo(folder / "pipe")


@pytest.mark.parametrize(
    ("add", "folder", "why"),
    [
        (_nothing, "dist/empty", "there are no artifacts in"),
        (_link, "dist", "holds a symbolic link"),
        (_pipe, "dist", "is no plain file"),
    ],
)
def test_a_file_in_a_folder_that_cannot_be_checked_refuses_the_folder(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], add: Callable[[Path], None], folder: str, why: str
) -> None:
    published = publish(tmp_path, {"dist/widget": b"widget", "gadget": b"gadget"})
    add(tmp_path / "dist")
    words = [str(tmp_path / "gadget"), str(tmp_path / folder)]
    assert main(["verify", *words, *published.verifying]) == 2
    assert why in flat(capsys.readouterr().err)


def test_a_folder_that_cannot_be_listed_is_refused(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    published = publish(tmp_path, {"dist/widget": b"widget", "dist/secret/gadget": b"gadget"})
    scandir = os.scandir

    def closed(path: str) -> Any:  # root may list everything, so a mode of 0 would prove nothing
        if Path(path).name == "secret":
            raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), path)
        return scandir(path)

    monkeypatch.setattr(os, "scandir", closed)
    assert main(["verify", str(tmp_path / "dist"), *published.verifying]) == 2
    assert "cannot be read" in flat(capsys.readouterr().err)


def test_two_artifacts_of_one_name_are_asked_for_apart(
    published: Published, capsys: pytest.CaptureFixture[str]
) -> None:
    other = published.folder / "other" / published.artifact.name
    other.parent.mkdir()
    other.write_bytes(b"other")
    assert main(["verify", str(published.artifact), str(other), *published.verifying]) == 2
    assert "different names" in capsys.readouterr().err


@pytest.mark.slow
def test_the_verifier_imports_nothing_of_servers_databases_and_screens(published: Published) -> None:
    program = (
        "import sys, json\n"
        "before = set(sys.modules)\n"
        "from quorumseal.cli.main import main\n"
        f"assert main({['verify', str(published.artifact), *published.verifying]!r}) == 0\n"
        "modules = sorted(set(sys.modules) - before)\n"
        "from quorumseal.terminal.layout import Look\n"
        "assert Look.__init__.__name__ == '_set_fields', 'to compile it takes as long as 30 values'\n"
        "sys.stderr.write(json.dumps(modules))\n"
    )
    ran = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    modules = set(json.loads(ran.stderr))
    assert "quorumseal.verifier.verification" in modules
    for heavy in (
        "grpc",
        "google.protobuf",
        "sqlalchemy",
        "rich",
        "tomllib",
        "asyncio",
        "logging",
        "dataclasses",
        "inspect",
    ):
        assert heavy not in modules
    for ours in ("coordinator", "signer_agent", "quorumseal.wire", "quorumseal.proofs.signatures.shared"):
        assert ours not in modules


@pytest.mark.parametrize(
    ("option", "given", "told"),
    [
        ("--bundle", "trust", "is not a bundle, or not all of it … name the PRODUCT@VERSION.quorumseal.json"),
        ("--trust", "bundle", "is not a trust file, or not all of it … name the trust.json that you got"),
        ("--status", "trust", "is not a status file, or not all of it … name the status.json that is"),
    ],
)
def test_another_file_than_was_meant_is_named_with_what_it_should_be(
    published: Published, capsys: pytest.CaptureFixture[str], option: str, given: str, told: str
) -> None:
    file: Path = getattr(published, given)
    assert main(["verify", str(published.artifact), *published.verifying, option, str(file)]) == 2
    refused = flat(capsys.readouterr().err)
    what, todo = told.split(" … ")
    assert f"{file}{what}".replace(" ", "") in refused.replace(" ", "")  # wrapped wherever it must be
    assert todo in refused


def test_half_a_bundle_is_said_to_be_none(published: Published, capsys: pytest.CaptureFixture[str]) -> None:
    data = published.bundle.read_bytes()
    published.bundle.write_bytes(data[:-9])
    assert main(["verify", str(published.artifact), *published.verifying]) == 2
    assert "or not all of it" in flat(capsys.readouterr().err)
