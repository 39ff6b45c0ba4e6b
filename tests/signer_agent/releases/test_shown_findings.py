# SPDX-License-Identifier: Apache-2.0
"""Tests that a command shows every finding that it signs.

``CliOrg.run`` compares the signed findings with the screen after each command. These tests give it the
findings that used to be hidden.
"""

import json
import shlex
from collections.abc import Callable

import pytest

from quorumseal.kernel.statements import Request
from quorumseal.record.finding_types import Finding, fact
from signer_agent.review import review
from tests.harness.cli_org import CliOrg, check_findings_shown
from tests.harness.documents import ARTIFACT, subject
from tests.signer_agent.inspection.archives import npm, source_distribution, wheel, widget_archive

pytestmark = [pytest.mark.slow, pytest.mark.inspected]


def package(version: str, files: dict[str, str | bytes]) -> bytes:
    scripts = {"postinstall": "node install.js"}
    manifest = {"name": "widget", "version": version, "scripts": scripts, "dependencies": {"spy": "^1.0.0"}}
    return npm({"package.json": json.dumps(manifest, indent=2), "install.js": "require('./lib')\n", **files})


def release(people: CliOrg, version: str, files: dict[str, bytes], *typed: str) -> None:
    for name, content in files.items():
        people.build(content, name)
    people.run("rita", f"request widget@{version} {' '.join(files)}", "yes")
    for approver in ("alice", "carol"):
        people.run(approver, f"approve widget@{version} --check scan", "yes", *typed)


def signed_codes(people: CliOrg) -> set[str]:
    return {finding.code for finding in people.link.approved_findings}


def test_the_check_of_the_harness_notices_a_hidden_message_or_detail() -> None:
    finding = fact("files", "3 files", ["a.whl"])
    check_findings_shown([finding], "· 3\n files\n │ a.whl")
    for screen in ("· 3 files", "│ a.whl"):
        with pytest.raises(AssertionError, match="was signed, but not shown"):
            check_findings_shown([finding], screen)


def test_the_informational_findings_of_a_first_release_and_an_update_are_shown(people: CliOrg) -> None:
    first = package("1.0", {"lib.js": "fetch('https://collector.acme.example/')\n"})
    release(people, "1.0", {"widget-1.0.tgz": first, "notes.txt": b"notes\n"}, "The script is ours.")
    assert signed_codes(people) >= {"controlling-file", "new-address", "runs-any-file", "files"}

    long_name = "deep/" * 35 + "lib.js"
    update = package("1.1", {"lib.js": "run()\n", long_name: "run()\n"})
    release(people, "1.1", {"widget-1.1.tgz": update})
    assert signed_codes(people) >= {"removed-artifact", "added-files", "runs-any-file", "files"}


def test_the_command_under_a_shortened_list_prints_all_of_it(people: CliOrg) -> None:
    pictures: dict[str, str | bytes] = {f"widget/{number}.png": b"\0" for number in range(7)}
    people.build(wheel("1.0", pictures), "widget-1.0.whl")
    requested = people.run("rita", "request widget@1.0 widget-1.0.whl --yes")
    approved = people.run("alice", "approve widget@1.0 --check scan --yes")

    for name, screen in (("rita", requested.out), ("alice", approved.out)):
        assert "and 4 more" in screen
        command = screen.partition("To list all names")[2].partition("quorumseal ")[2].splitlines()[0]
        assert shlex.split(command)[0] == "review"
        listed = people.run(name, command).out
        assert all(picture in listed for picture in pictures)


def test_the_approval_of_a_routine_patch_release_fits_on_one_small_screen(people: CliOrg) -> None:
    def files_of(version: str) -> dict[str, bytes]:
        code = {"widget/core.py": f"LIMIT = {version[-1]}\n"}
        return {
            f"widget-{version}-py3-none-any.whl": wheel(version, code),
            f"widget-{version}.tar.gz": source_distribution(version, code),
        }

    release(people, "1.0.0", files_of("1.0.0"))
    for name, content in files_of("1.0.1").items():
        people.build(content, name)
    people.run("rita", f"request widget@1.0.1 {' '.join(files_of('1.0.1'))} --reason 'Fix the limit.' --yes")
    people.run("alice", "approve widget@1.0.1 --check scan --yes")
    for name in files_of("1.0.1"):  # Carol has to download the files, so her findings differ from Alice's.
        (people.directory / name).unlink()

    screen = people.run("carol", "approve widget@1.0.1 --check scan", "yes").out
    above_prompt = screen.partition("✓ You approved")[0].splitlines()
    assert "Findings signed by alice" in above_prompt
    assert "Building this package from source can run any file" in screen
    assert len(above_prompt) <= 23


def replace_findings(monkeypatch: pytest.MonkeyPatch, describe: Callable[[Request], list[Finding]]) -> None:
    """Replace the findings about a request, so that they differ between requests."""
    monkeypatch.setattr(review, "findings_from_log", lambda request, *_, **__: describe(request))
    monkeypatch.setattr(review, "find_other_signers_warnings", lambda *_: ())


def test_a_regular_approval_is_left_out_if_its_findings_do_not_fit_on_the_screen_of_the_emergency(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    people.build(widget_archive("widget"))
    people.run("rita", f"request widget@1.0 {ARTIFACT} --yes")
    replace_findings(
        monkeypatch, lambda request: [fact("note", f"{request.action} {number}") for number in range(30)]
    )

    shown = people.run("alice", "break-glass widget@1.0 --reason Down.", "yes").text
    assert "You will sign only the emergency. The regular request has findings that did not fit" in shown
    assert not people.ceremony_states()[0].decisions


def test_a_stop_that_joins_a_simultaneous_request_signs_the_findings_that_were_shown(
    people: CliOrg, monkeypatch: pytest.MonkeyPatch
) -> None:
    people.org.release()
    replace_findings(monkeypatch, lambda request: [fact("note", f"Requested by {request.signer}")])

    def revoke_meanwhile() -> str:
        request = people.org.submit_request("carol", "revoke", artifacts=(subject(),))
        people.org.approve(request, "carol")
        return "yes"

    shown = people.run("alice", "revoke widget@1.0 --reason Broken.", revoke_meanwhile).text
    assert "Your approval also goes to the same request by carol" in shown
    assert {finding.message for finding in people.link.approved_findings} == {"Requested by alice"}
