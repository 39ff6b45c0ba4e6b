# SPDX-License-Identifier: Apache-2.0
"""Tests of the publisher's workers, with real commands and a coordinator in memory that can misbehave."""

import errno
import os
import sys
from collections.abc import Callable, Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.oci.attachment_record import AttachmentRecord
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.record.awaited_holders import AwaitedHolder, HolderReason
from quorumseal.record.severity import Severity
from quorumseal.statements.image_file_split import digest_text
from quorumseal.statements.notes import Receipt
from signer_agent.home.home import TargetCommands
from signer_agent.publisher import delivery_attempt, publisher, upload_tools, write_access
from signer_agent.service import doctor_checks
from signer_agent.signing.statements import now
from tests.harness.agents import branch_of, code_of, open_agent_factory
from tests.harness.documents import HOUR, subject
from tests.harness.key_shares import with_threshold_keys
from tests.release_key.harness import listing
from tests.rules.delivery_helpers import (
    IMAGE_TARGET,
    INDEX,
    SIGNERS,
    SITE,
    image_of,
    notes_with,
    publish,
    release_again,
    status,
)
from tests.signer_agent.publisher.in_memory_publisher import TARGET, WITHDRAW, PublisherHarness, join_worker

pytestmark = pytest.mark.slow


@pytest.fixture
def site(tmp_path: Path) -> Iterator[PublisherHarness]:
    with open_agent_factory(tmp_path, signers=SIGNERS, notes=notes_with(TARGET, SITE)) as agents:
        yield PublisherHarness(agents, tmp_path)


@pytest.fixture
def no_retry_delay(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("quorumseal.rules.delivery.RETRY_DELAY", timedelta(0))


def test_approved_releases_are_delivered_once_and_nothing_else_is(site: PublisherHarness) -> None:
    first = site.release("2.0")
    site.release("1.5")
    site.org.approve(site.org.submit_request(version="3.0", artifacts=site.stored(b"3.0")), "alice")
    assert site.work() == ["deliver 2.0 2.0 as latest", "deliver 1.5 1.5"]
    assert site.outcomes(first) == "started delivered"
    assert "Delivered widget 2.0 to index." in site.text
    assert site.work() == []


def test_a_command_gets_absolute_paths_an_empty_directory_and_the_bundle(site: PublisherHarness) -> None:
    site.configure(
        'ls -A >>"$0"; for f in "$@" "$QUORUMSEAL_BUNDLE" "$QUORUMSEAL_STATUS"; do ls "$f"; done >>"$0"'
    )
    site.org.release(artifacts=(*site.stored(b"a", "a b!.txt"), *site.stored(b"b", "status.json")))
    work = site.home.directory / "publish/index/work"
    names = "files/a b!.txt", "files/status.json", "widget@1.0.quorumseal.json", "status.json"
    assert site.work() == [str(work / name) for name in names]
    assert not work.exists()
    assert work.parent.stat().st_mode & 0o077 == 0


@pytest.mark.parametrize("name", ["../escape", "/etc/escape", "a/../../escape"])
def test_the_format_has_no_file_name_that_leaves_a_directory(site: PublisherHarness, name: str) -> None:
    assert code_of(lambda: site.org.force_request(artifacts=site.stored(b"x", name))) == "format.malformed"


def test_a_file_name_that_looks_like_an_option_reaches_no_command(site: PublisherHarness) -> None:
    site.org.approve(site.org.force_request(artifacts=site.stored(b"x", "--repository-url=evil")))
    site.org.cosign_checkpoint()
    assert site.work() == []
    assert "download" not in site.link.calls


def test_a_release_that_was_approved_over_two_hours_ago_waits_for_publish(site: PublisherHarness) -> None:
    site.org.now = now() - 3 * HOUR
    request = site.release()
    assert site.work() == []
    site.org.now = now() - HOUR
    publish(site.org, request)
    assert site.work() == ["deliver 1.0 good as latest"]


@pytest.mark.parametrize("change", ["revocation", "request", "target", "split view"])
def test_the_conditions_are_checked_again_after_the_download(site: PublisherHarness, change: str) -> None:
    request = site.release()
    fork = branch_of(site.org)
    site.release("0.1", "break-glass")

    def change_target() -> None:
        site.org.change(notes=notes_with(replace(TARGET, files=("*.gz",))))
        publish(site.org, request)

    def show_fork() -> None:
        site.link.org = site.org = fork
        for version in "4.0", "5.0", "6.0":
            site.release(version)

    site.link.during_download = {
        "revocation": lambda: site.release(action="revoke"),
        "request": lambda: site.org.submit_request(action="hold"),
        "target": change_target,
        "split view": show_fork,
    }[change]
    assert site.step()
    join_worker()
    assert site.ledger.read_text() == ""
    assert site.outcomes(request) == ("started" if change == "split view" else "started refused")


def test_no_command_gets_a_status_file_that_lacks_a_revocation_from_the_download(
    site: PublisherHarness,
) -> None:
    site.release("0.1", "break-glass")
    request = site.release()
    site.link.during_download = lambda: site.release("0.1", action="revoke")
    assert site.step()
    join_worker()
    assert site.ledger.read_text() == ""
    assert site.outcomes(request) == "started failed"


def test_no_command_runs_unless_its_started_receipt_is_in_the_log(site: PublisherHarness) -> None:
    site.release()
    site.link.take = lambda _: None
    for _ in range(3):
        site.restart()
        site.step()
        join_worker()
    assert site.ledger.read_text() == ""


def test_a_revoked_version_is_withdrawn_before_its_replacement_is_delivered(site: PublisherHarness) -> None:
    site.release()
    site.work()
    site.release("0.9")
    site.release(action="revoke")
    release_again(site.org, artifacts=site.stored(b"fixed"))
    site.restart()
    assert site.work() == ["withdraw 1.0", "deliver 0.9 0.9 as latest", "deliver 1.0 fixed as latest"]


def test_a_replacement_waits_for_a_limited_time_after_a_failed_withdrawal(
    site: PublisherHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    site.configure(withdraw=f"{WITHDRAW}; exit 65")
    site.release()
    site.work()
    site.release(action="revoke")
    release_again(site.org, artifacts=site.stored(b"fixed"))
    assert site.work() == ["withdraw 1.0"]
    monkeypatch.setattr(publisher, "MAX_REPLACEMENT_WAIT", timedelta(0))
    assert site.work() == ["deliver 1.0 fixed as latest"]
    site.restart()
    assert site.work() == []


@pytest.mark.usefixtures("no_retry_delay")
def test_a_target_without_a_withdraw_command_reports_that_once(site: PublisherHarness) -> None:
    site.configure(withdraw="")
    request = site.release()
    site.work()
    site.release(action="revoke")
    release_again(site.org, artifacts=site.stored(b"fixed"))
    assert site.work() == ["deliver 1.0 fixed as latest"]
    assert site.outcomes(request) == "started delivered not-withdrawn"
    assert "The revoked widget 1.0 may still be at index. The target has no withdraw command" in site.text


@pytest.mark.usefixtures("no_retry_delay")
def test_a_refused_release_is_not_retried_and_needs_no_withdrawal_by_hand(site: PublisherHarness) -> None:
    site.configure("exit 65", withdraw="")
    request = site.release()
    site.work()
    site.release(action="revoke")
    assert site.work() == []
    assert site.outcomes(request) == "started refused"


def test_every_withdrawal_is_told_whether_the_release_was_delivered(site: PublisherHarness) -> None:
    report = 'echo "$QUORUMSEAL_VERSION ${QUORUMSEAL_DELIVERED-never}" >>"$0"'
    site.configure(withdraw=f"{report}; exit 1")
    request = site.release()
    site.work()
    site.release(action="revoke")
    assert site.work() == ["1.0 1"]

    site.configure(withdraw=report)
    site.restart()
    assert site.work() == ["1.0 1"]
    assert site.outcomes(request) == "started delivered not-withdrawn withdrawn"

    site.release("2.0")
    site.release("2.0", action="revoke")
    assert site.work() == ["2.0 never"]


@pytest.mark.parametrize("argument", ["--withdraw", "quorumseal-target directory --withdraw /srv/downloads"])
def test_a_command_that_has_withdraw_is_refused(site: PublisherHarness, argument: str) -> None:
    commands = TargetCommands(command=("true", argument))
    site.home.write_settings(replace(site.home.read_settings(), publish={"index": commands}))
    request = site.release()

    site.work()

    assert site.outcomes(request) == "refused"
    assert "Remove --withdraw from the target's command" in site.text
    result, *_ = doctor_checks._examine_publisher(site.agents.synced("pub"))
    assert result.severity is Severity.CRITICAL
    assert result.message == "The target index cannot deliver, because its command has --withdraw"


def test_a_command_that_has_withdraw_does_not_check_a_submitted_upload(site: PublisherHarness) -> None:
    site.configure("exit 75")
    request = site.release()
    site.work()

    site.configure("true --withdraw")
    site.restart()
    site.work()
    assert site.outcomes(request) == "started submitted"

    site.configure("true")
    site.restart()
    site.work()
    assert site.outcomes(request) == "started submitted delivered"


def test_a_revoked_release_is_withdrawn_even_if_no_receipt_shows_an_upload(site: PublisherHarness) -> None:
    """An intruder on the publisher can upload without a receipt."""
    request = site.release()
    site.release(action="revoke")
    release_again(site.org, artifacts=site.stored(b"fixed"))
    assert site.work() == ["withdraw 1.0", "deliver 1.0 fixed as latest"]
    assert site.outcomes(request) == "withdrawn"


@pytest.mark.usefixtures("no_retry_delay")
def test_a_registry_that_is_down_gets_three_attempts_and_no_token_leaks(
    site: PublisherHarness, capfd: pytest.CaptureFixture[str]
) -> None:
    site.configure('echo "Connection refused for token pypi-$((6 * 7))secret" >&2; exit 7')
    request = site.release()
    site.work()
    assert site.outcomes(request) == "started failed started failed started failed"
    assert status(site.org, request) == "needs-publish attempts"
    output = site.home.directory / "publish/index/output.log"
    assert output.read_text().count("pypi-42secret") == 3
    assert "The command exited with code 7. Its output is in" in site.text
    assert str(output) in site.text.replace(" ", "")  # The screen wraps a path that is longer than a line.
    assert "42secret" not in site.text + "".join(capfd.readouterr())
    others = (path for path in site.home.directory.rglob("*") if path.is_file() and path != output)
    assert not any(b"42secret" in path.read_bytes() for path in others)
    site.configure()
    publish(site.org, request)
    assert site.work() == ["deliver 1.0 good as latest"]


def test_a_command_that_hangs_is_stopped(site: PublisherHarness, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(delivery_attempt, "MAX_COMMAND_TIME", timedelta(seconds=0.2))
    site.configure("sleep 9999")
    request = site.release()
    site.work()
    assert site.outcomes(request) == "started failed"
    assert "The command was stopped after 30 minutes." in site.text


def test_a_slow_target_delays_no_other_and_runs_one_command_at_a_time(site: PublisherHarness) -> None:
    site.org.change(notes=notes_with(TARGET, replace(SITE, publisher="pub")))
    os.mkfifo(gate := site.ledger.with_suffix(".gate"))
    site.configure('cat "$0.gate"', name="site")
    site.release()
    second = site.release("2.0")
    # The in-memory coordinator is not thread-safe, so one command must be waiting before the other starts.
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(publisher, "own_targets", lambda _: [replace(SITE, publisher="pub")])
        site.step()
    with gate.open("w"):
        for _ in range(2):
            assert site.step()
            join_worker()
        assert site.ledger.read_text().splitlines() == [
            "deliver 1.0 good as latest",
            "deliver 2.0 2.0 as latest",
        ]
        assert {receipt.target for receipt in site.org.ceremony_state_of(second).declarations(Receipt)} == {
            "index"
        }
    join_worker("site")


@pytest.mark.parametrize("stored", [b"evil\n", None])
def test_wrong_or_missing_bytes_in_storage_reach_no_command(
    site: PublisherHarness, stored: bytes | None
) -> None:
    request = site.release()
    site.link.artifacts = {subject().digest.sha256: stored} if stored else {}
    assert site.work() == []
    assert site.outcomes(request) == "failed"
    assert 'An approver can upload it with "quorumseal publish widget@1.0 FILE".' in site.text


def test_a_full_disk_fails_the_attempt_but_does_not_prevent_a_withdrawal(
    site: PublisherHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    def write_bytes(*_: object) -> None:
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))

    site.release()
    site.work()
    monkeypatch.setattr(Path, "write_bytes", write_bytes)
    request = site.release("2.0")
    site.release(action="revoke")
    assert site.work() == ["withdraw 1.0"]
    assert site.outcomes(request) == "failed"
    assert "No space left on device" in site.text


def test_a_result_that_an_outage_kept_out_of_the_log_is_not_repeated(site: PublisherHarness) -> None:
    request = site.release()
    submit = site.link.take

    def fail_after_the_command(envelope: Envelope) -> None:
        if site.ledger.read_text():
            raise QuorumsealError("coordinator.unreachable", address="acme.example:7443", cause="closed")
        submit(envelope)

    site.link.take = fail_after_the_command
    for _ in range(2):
        site.step()
        join_worker()
        site.restart()
    site.link.take = submit
    assert site.work() == ["deliver 1.0 good as latest"]
    assert site.outcomes(request) == "started delivered"


def test_a_deleted_replica_or_a_new_log_repeats_no_delivery(site: PublisherHarness) -> None:
    request = site.release()
    site.work()
    site.link.start_new_log()
    publish(site.org, request)
    assert site.work() == []
    for file in site.home.directory.glob("replica.sqlite*"):
        file.unlink()
    site.restart()
    assert site.work() == []
    assert site.outcomes(request) == "started delivered"


def test_an_idle_publisher_does_not_reread_finished_releases(
    site: PublisherHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    for version in "1.0", "2.0", "3.0":
        site.release(version)
    site.work()
    read: list[str] = []

    def spy(name: str, version_of: Callable[[Any], str]) -> None:
        real = getattr(publisher, name)

        def call(*arguments: object) -> object:
            read.append(version_of(result := real(*arguments)))
            return result

        monkeypatch.setattr(publisher, name, call)

    spy("load_ceremony", lambda ceremony: ceremony.request.version)
    spy("approved_request", lambda request: request.version)
    site.org.submit_request(version="5.0")
    assert site.work() == []
    assert read == []
    site.release("4.0")
    assert site.work() == ["deliver 4.0 4.0 as latest"]
    assert set(read) == {"4.0"}


def test_rewriting_the_settings_keeps_the_commands(site: PublisherHarness) -> None:
    site.configure('echo "\\ \'\n"', name="a.b")
    settings = site.home.read_settings()
    site.home.write_settings(replace(settings, coordinator="127.0.0.1:2"))
    assert site.home.read_settings().publish == settings.publish
    assert settings.publish["a.b"].command[2] == 'echo "\\ \'\n"'


@pytest.mark.parametrize(
    "table",
    [
        '[publish.x]\ncommand = "upload"',
        "[publish.x]\ncommand = []",
        '[publish.x]\nwithdraw = ["a"]',
        '[publish.x]\ncommand = ["a"]\nwithdrawl = ["a"]',
        '[publish.x]\ncommand = ["a\\u0000"]',
        '[publish."../x"]\ncommand = ["a"]',
    ],
)
def test_an_invalid_table_is_a_settings_error(site: PublisherHarness, table: str) -> None:
    site.home.settings_file.write_text(f"{site.home.settings_file.read_text()}\n{table}\n")
    with pytest.raises(UserFacingError, match="Invalid setting in"):
        site.home.read_settings()


def test_doctor_reports_a_failed_delivery_and_a_failed_withdrawal_until_they_succeed(
    site: PublisherHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    def examine() -> list[str]:
        results = doctor_checks.examine(site.home.directory)
        return [result.message for result in results if result.command.endswith("index/output.log")]

    monkeypatch.setattr("quorumseal.rpc.grpc_client.connect", lambda *_, **__: site.link)

    site.configure(command="exit 1", withdraw="exit 1")
    site.release()
    assert examine() == []
    site.work()
    assert examine() == ["The last attempt to deliver widget 1.0 to index did not succeed"]

    site.release(action="revoke")
    site.work()
    assert examine() == ["The revoked widget 1.0 is not withdrawn from index"]

    site.configure()
    site.restart()
    site.work()
    assert examine() == []


def test_doctor_reports_what_would_keep_a_target_from_working(site: PublisherHarness) -> None:
    def examine(**commands: TargetCommands) -> list[str]:
        site.home.write_settings(replace(site.home.read_settings(), publish=commands))
        return [result.message for result in doctor_checks._examine_publisher(site.agents.synced("pub"))]

    assert examine(site=TargetCommands(command=("sh",))) == [
        "The target index has no command",
        "The policy does not assign the target site to pub",
        "The publisher is not running",
    ]
    with site.home.running():
        assert examine(index=TargetCommands(command=("sh",))) == ["The target index has a command"]
        for program in "no-such-program", os.path.relpath("/bin/sh"):
            (result,) = examine(index=TargetCommands(command=("sh",), withdraw=(program,)))
            assert result == f"The program {program} for the target index cannot be run"


@pytest.mark.parametrize(
    ("arguments", "missing"),
    [
        (("pypi", "widget"), ["twine"]),
        (("npm", "widget"), ["the program npm", "the program node"]),
        (("github", "github.com/acme/widget"), ["the program gh"]),
        (("relay", "pypi", "widget", "URL"), ["the program git", "twine"]),
        (("relay", "npm", "widget", "URL"), ["the program git", "the program npm", "the program node"]),
        (("signed", "/srv", "ssh host", "quorumseal-target github a/b/c"), ["the program gh"]),
        (("signed", "/srv", "ssh host", "ssh other quorumseal-target github a/b/c"), []),
        (("signed", "/srv", "ssh host", ""), []),
        (("image",), []),
        ((), []),
    ],
)
@pytest.mark.parametrize("line", ["command", "withdraw"])
def test_doctor_fails_until_the_upload_tools_of_a_shipped_command_are_installed(
    site: PublisherHarness,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    arguments: tuple[str, ...],
    missing: list[str],
    line: str,
) -> None:
    def examine() -> list[str]:
        results = doctor_checks._examine_publisher(site.agents.synced("pub"))
        failures = (result.message for result in results if result.severity is Severity.CRITICAL)
        return [message.partition(",")[0] for message in failures if " needs " in message]

    programs = tmp_path / "programs"
    programs.mkdir()
    (programs / "quorumseal-target").touch(0o700)
    monkeypatch.setattr(doctor_checks, "search_path", lambda: str(programs))
    lines = {"command": ("/bin/sh",), line: ("quorumseal-target", *arguments)}
    site.home.write_settings(replace(site.home.read_settings(), publish={"index": TargetCommands(**lines)}))

    with monkeypatch.context() as without_twine:
        without_twine.setitem(sys.modules, "twine", None)
        assert examine() == [f"The target index needs {tool}" for tool in missing]

    for program in "npm", "node", "gh", "git":
        (programs / program).touch(0o700)
    assert examine() == []


def test_doctor_knows_the_programs_of_every_shipped_command() -> None:
    scripts = Path(upload_tools.__file__).with_name("targets").glob("to_*.*")
    assert {script.stem.removeprefix("to_") for script in scripts} == upload_tools.PROGRAMS.keys()


@pytest.mark.parametrize(("kind", "break_glass"), [("signed", True), ("signed", False), ("directory", True)])
def test_doctor_warns_if_a_target_expects_emergencies_that_the_signing_host_refuses(
    site: PublisherHarness, kind: str, break_glass: bool
) -> None:
    org = site.agents.org
    targets = tuple(replace(target, break_glass=break_glass or None) for target in org.settings.targets or ())
    org.change(notes=replace(org.settings, targets=targets).to_json())
    commands = TargetCommands(command=("quorumseal-target", kind, "files"))
    site.home.write_settings(replace(site.home.read_settings(), publish={"index": commands}))

    results = doctor_checks._examine_publisher(site.agents.synced("pub"))
    is_warned = any("gets no emergency release" in result.message for result in results)
    assert is_warned == (kind == "signed" and break_glass)


@pytest.mark.parametrize("read_only", ["", "widget"])
def test_doctor_fails_if_only_the_running_publisher_cannot_write_to_a_directory(
    site: PublisherHarness, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, read_only: str
) -> None:
    def examine() -> tuple[Severity, str]:
        *_, result = doctor_checks._examine_publisher(site.agents.synced("pub"))
        return result.severity, result.message.removeprefix("The running publisher ")

    downloads = tmp_path / "downloads"
    commands = TargetCommands(command=("quorumseal-target", "directory", str(downloads)))
    site.home.write_settings(replace(site.home.read_settings(), publish={"index": commands}))
    with site.home.running():
        assert examine() == (Severity.CRITICAL, f"has not tested {downloads} yet")
        write_access.record_write_access(site.home)
        assert examine() == (Severity.CRITICAL, f"cannot write to {downloads}")
        (downloads / "widget").mkdir(parents=True)
        with monkeypatch.context() as sandbox:
            sandbox.setattr(os, "access", lambda path, _: path != downloads / read_only)
            write_access.record_write_access(site.home)
        assert examine() == (Severity.CRITICAL, f"cannot write to {downloads / read_only}")
        write_access.record_write_access(site.home)
        assert examine() == (Severity.FACT, f"can write to {downloads}")


def test_a_command_never_receives_signature_files_that_the_coordinator_forged(
    site: PublisherHarness, monkeypatch: pytest.MonkeyPatch
) -> None:
    site.org.change(release_keys=listing())
    site.configure('echo deliver $(cat "${QUORUMSEAL_BUNDLE%.quorumseal.json}".signatures/*) >>"$0"')
    honest = site.link.get_published
    monkeypatch.setattr(
        site.link, "get_published", lambda request: replace(honest(request), raw_signatures=b"forged")
    )
    site.release()
    assert site.work() == []


@pytest.mark.usefixtures("no_retry_delay")
def test_only_the_first_attempt_begins_the_record_of_attachments(site: PublisherHarness) -> None:
    staging = "ci.acme.example/widget"
    location = "oci:acme.example/widget"
    target = replace(INDEX, files=(), staging=staging, location=location)
    site.org.change(notes=replace(site.org.settings, targets=(target,)).to_json())
    site.configure('f=$QUORUMSEAL_ATTACHMENTS; [ -e "$f.lost" ] || mv "$f" "$f.lost"; exit 1')
    request = site.org.release(artifacts=(replace(subject("widget"), uri=f"oci://{staging}:1"),))
    path = site.home.directory / "image-attachments.txt"

    site.work()
    site.work()

    assert site.outcomes(request).startswith("started failed started failed")
    assert AttachmentRecord(path.with_suffix(".txt.lost"), location, "widget@1.0").is_complete()
    assert not path.exists()


def test_an_image_waits_for_the_key_share_holders_without_using_up_attempts(site: PublisherHarness) -> None:
    settings = replace(site.org.settings, targets=(IMAGE_TARGET,))
    site.org.change(**with_threshold_keys(settings, widget="bob dan"))
    site.configure('echo deliver >>"$0"')
    request = site.org.release(artifacts=image_of("1.0"))
    signed = site.link.release_key_status
    stopped = AwaitedHolder(name="dan", reason=HolderReason.NOT_RUNNING)
    site.link.release_key_status = replace(signed, waiting={"widget@1.0": [stopped]})
    for _ in range(4):
        assert site.work() == []
        assert site.outcomes(request) == ""
        site.restart()  # This ends the pause before the next try.
    site.link.release_key_status = signed
    assert site.work() == ["deliver"]
    assert site.outcomes(request) == "started delivered"


def test_a_running_publisher_repeats_an_image_once_for_each_go_ahead(site: PublisherHarness) -> None:
    site.org.change(notes=notes_with(IMAGE_TARGET))
    site.configure('echo deliver >>"$0"')
    request = site.org.release(artifacts=image_of("1.0"))
    assert site.work() == ["deliver"]

    publish(site.org, request)
    assert site.work() == ["deliver"]
    assert site.work() == []

    site.configure("exit 65")
    publish(site.org, request)
    site.work()
    assert status(site.org, request) == "needs-publish final-failure"
    assert "Could not deliver widget 1.0" in site.text
    assert "may be public" not in site.text


def test_a_withdrawal_gets_the_digest_of_the_fallback_from_the_log(site: PublisherHarness) -> None:
    site.org.change(notes=notes_with(IMAGE_TARGET))
    site.configure("true", 'echo "$QUORUMSEAL_FALLBACK $QUORUMSEAL_FALLBACK_IMAGE" >>"$0"')
    for version in "1.0", "1.1":
        site.org.release(version, artifacts=image_of(version))
    site.work()

    site.org.release("1.1", "revoke", artifacts=image_of("1.1"))
    assert site.work() == [f"1.0 {digest_text(image_of('1.0')[0])}"]


def test_the_repeat_of_an_emergency_does_not_take_latest(site: PublisherHarness) -> None:
    site.org.change(notes=notes_with(IMAGE_TARGET))
    site.configure('echo "deliver${QUORUMSEAL_LATEST+ as latest}" >>"$0"')
    emergency = site.org.release(action="break-glass", artifacts=image_of("1.0"))
    assert site.work() == ["deliver as latest"]

    publish(site.org, emergency)
    assert site.work() == ["deliver"]
