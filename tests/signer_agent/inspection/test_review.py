# SPDX-License-Identifier: Apache-2.0
"""What approvers are shown, and sign, when the inspector looks into a release."""

import re
from hashlib import sha256

import pytest

from tests.harness.cli_org import CliOrg
from tests.harness.documents import names, need, rule, subject
from tests.harness.in_memory_org import REQUESTER_ROLES
from tests.signer_agent.inspection.releases import junit, package

pytestmark = [pytest.mark.inspected, pytest.mark.slow]


def test_a_failed_test_and_a_new_install_script_must_be_accepted_explicitly(people: CliOrg) -> None:
    people.build(package("1.0", postinstall="node setup.js"), "widget-1.0.tgz")
    people.build(junit(411, "tls: rejects an expired certificate"), "tests.xml")
    people.run("rita", "request widget@1.0 widget-1.0.tgz --evidence tests.xml --yes")
    answer = people.refused("alice", "approve widget@1.0 --yes")
    assert "--accept-warnings install-script,tests-failed --reason TEXT" in answer.err
    people.paste("alice", answer)
    shown = people.run("bob", "show widget@1.0").text
    assert "(accepted 2 warnings)" in shown
    assert "postinstall: node setup.js" in shown
    assert "tls: rejects an expired certificate" in shown


OLD, NEW = (package(version, postinstall="node setup.js") for version in ("1.0", "1.1"))


def warnings_of(people: CliOrg, who: str = "bob") -> set[str]:
    found = people.run(who, "review widget@1.1 --json").json["findings"]
    return {finding["code"] for finding in found if finding["severity"] in ("critical", "warning")}


def ask_for_next(people: CliOrg) -> None:
    people.build(NEW, "widget-1.1.tgz")
    people.org.submit_request(version="1.1", artifacts=(subject("widget-1.1.tgz", NEW),))


def test_a_local_previous_release_is_cached_and_used_as_the_baseline_until_it_is_revoked(
    people: CliOrg,
) -> None:
    artifacts = (subject("widget-1.0.tgz", OLD),)
    people.org.release(artifacts=artifacts)
    ask_for_next(people)
    people.build(NEW, "widget-1.0.tgz")
    assert warnings_of(people) == {"install-script", "baseline-missing"}, "other bytes are no baseline"
    people.build(OLD, "widget-1.0.tgz")
    assert warnings_of(people) == set()
    (people.directory / "widget-1.0.tgz").unlink()
    assert warnings_of(people) == set()
    people.org.release(action="revoke", artifacts=artifacts)
    assert warnings_of(people) == {"install-script", "controlling-file"}


def test_a_symlink_in_place_of_the_previous_release_does_not_suppress_warnings(people: CliOrg) -> None:
    people.org.release(artifacts=(subject("widget-1.0.tgz", package("1.0")),))
    ask_for_next(people)
    (people.directory / "widget-1.0.tgz").symlink_to("widget-1.1.tgz")
    assert warnings_of(people) == {"install-script", "baseline-missing"}


def test_the_screen_but_not_the_finding_says_where_to_put_the_previous_release(people: CliOrg) -> None:
    previous = package("1.0")
    people.org.release(artifacts=(subject("widget-1.0.tgz", previous),))
    ask_for_next(people)
    hint = "Put copies of the previous release's files in the current directory"
    assert hint in people.run("alice", "review widget@1.1").text
    assert "directory" not in str(people.run("alice", "review widget@1.1 --json").json["findings"])

    people.build(previous, "widget-1.0.tgz")
    assert hint not in people.run("alice", "review widget@1.1").text


def test_a_break_glass_release_is_not_used_as_a_baseline(people: CliOrg) -> None:
    people.build(OLD, "widget-1.0.tgz")
    people.org.release(action="break-glass", artifacts=(subject("widget-1.0.tgz", OLD),))
    ask_for_next(people)
    assert warnings_of(people) == {"install-script", "controlling-file"}


@pytest.mark.policy(
    rules=(
        rule(
            "release",
            (need("engineering", 1, "tests"), need("security")),
            REQUESTER_ROLES,
            waivable=names("tests"),
        ),
    )
)
def test_evidence_determines_checks_and_a_failed_check_needs_a_waiver(people: CliOrg) -> None:
    people.build(junit(3), "good.xml")
    people.build(junit(3, "tls"), "bad.xml")
    for version, options in (("1.0", "good.xml"), ("1.1", "bad.xml"), ("1.2", "bad.xml --waive tests")):
        people.build(package(version), "w.tgz")
        people.run("rita", f"request widget@{version} w.tgz --evidence {options} --yes")
        approve = f"approve widget@{version} --yes"
        if version == "1.0":
            assert "stating that you checked tests" in people.run("alice", approve).text
        elif version == "1.1":
            assert (
                people.refused(
                    "alice", f"{approve} --check tests --accept-warnings tests-failed"
                ).code_and_cause
                == "decision.checks review"
            )
        else:
            assert (
                "accepting 3 warnings"
                in people.run(
                    "alice", f"{approve} --accept-warnings controlling-file,tests-failed,waiver"
                ).text
            )


def changed_lines(people: CliOrg, who: str = "bob") -> list[str]:
    file, *_ = people.run(who, "review widget@1.1 --diff --json").json["diff"]["files"]
    return [line["sign"] for hunk in file["hunks"] for line in hunk]


def test_the_diff_uses_a_local_or_stored_baseline_only_if_its_hash_matches(
    people: CliOrg,
) -> None:
    people.org.release(artifacts=(subject("widget-1.0.tgz", OLD),))
    ask_for_next(people)
    people.build(NEW, "widget-1.0.tgz")
    assert changed_lines(people) == ["+"]
    assert "The previous release was not found" in people.run("bob", "review widget@1.1 --diff").text
    people.build(OLD, "widget-1.0.tgz")
    assert changed_lines(people) == ["-", "+"]
    (people.directory / "widget-1.0.tgz").unlink()
    people.link.artifacts[sha256(OLD).digest()] = NEW
    assert changed_lines(people) == ["+"]
    people.link.artifacts[sha256(OLD).digest()] = OLD
    assert changed_lines(people) == ["-", "+"]
    (people.agent_factory.home("bob").downloads_directory / sha256(OLD).hexdigest()).write_bytes(NEW)
    assert changed_lines(people) == ["-", "+"]


def test_a_withheld_previous_release_stops_an_unattended_approval(people: CliOrg) -> None:
    old = package("1.0")
    new = package("1.1")
    people.org.release(artifacts=(subject("widget-1.0.tgz", old),))
    people.org.submit_request(version="1.1", artifacts=(subject("widget-1.1.tgz", new),))
    people.link.artifacts[sha256(new).digest()] = new
    assert "--accept-warnings baseline-missing" in people.refused("alice", "approve widget@1.1 --yes").text
    people.link.artifacts[sha256(old).digest()] = old
    people.run("alice", "approve widget@1.1 --yes")


def test_a_local_file_with_the_wrong_hash_is_not_shown_in_the_diff(people: CliOrg) -> None:
    ask_for_next(people)
    people.build(OLD, "widget-1.1.tgz")
    shown = people.run("bob", "review widget@1.1 widget-1.1.tgz --diff").text
    assert shown.startswith("! widget 1.1: 0 files")
    assert "no local file matches the request" in shown


def test_answering_d_at_the_approval_prompt_shows_the_diff_without_signing(people: CliOrg) -> None:
    ask_for_next(people)
    shown = people.refused("bob", "approve widget@1.1", "d", "", exit_code=3).text
    shown = shown.replace(" + ┆ ", "")  # The diff wraps the long line of the manifest.
    assert re.search(r"(?s)Approve widget 1.1.*\+ │ .*node setup.js.*Approve widget 1.1", shown)
    assert people.signers("1.1") == []
    people.run("bob", "approve widget@1.1", "d", "yes", "Our own helper.")
    assert people.signers("1.1") == ["bob"]


def test_both_versions_are_saved_under_harmless_names_and_only_in_a_new_directory(people: CliOrg) -> None:
    people.org.release(artifacts=(subject("docs/report.lnk", OLD),))
    people.link.artifacts[sha256(OLD).digest()] = OLD
    ask_for_next(people)

    people.run("bob", "review widget@1.1 --save-to saved")
    people.refused("bob", "review widget@1.1 --save-to saved", exit_code=2)

    assert (people.directory / "saved/old/1-docs_report.lnk.bin").read_bytes() == OLD
    assert (people.directory / "saved/new/1-widget-1.1.tgz").read_bytes() == NEW


def test_a_file_with_the_wrong_hash_is_named_instead_of_saved(people: CliOrg) -> None:
    ask_for_next(people)
    people.build(OLD, "widget-1.1.tgz")

    shown = people.run("bob", "review widget@1.1 widget-1.1.tgz --save-to saved").text

    assert "Not saved, because no matching file is available: widget-1.1.tgz" in shown
    assert list((people.directory / "saved/new").iterdir()) == []
