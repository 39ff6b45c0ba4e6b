# SPDX-License-Identifier: Apache-2.0
"""A stolen key, as the command line tells it: what rests on it, and its re-approval by those who are left."""

from collections.abc import Callable, Iterator
from typing import Any

import pytest

from quorumseal.cli.main import main
from quorumseal.proofs.strict_json.values import digest_of
from tests.stage.office import Office, coordinator_of, copied_office
from tests.stage.published import said

Capture = pytest.CaptureFixture[str]


@pytest.fixture(scope="module")
def office(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Office]:
    """Widget 1.0 rests on alice's key; 1.1 was approved without it."""
    made = copied_office(tmp_path_factory.mktemp("compromised") / "acme")
    with coordinator_of(made):
        for version, people in (("1.0", ("alice", "bob")), ("1.1", ("bob", "erin"))):
            made.artifact.write_bytes(f"the bytes of widget {version}\n".encode())
            assert main(["start", "widget", version, str(made.artifact), *made.home("rita")]) == 0
            made.approve(*people, "carol", "dan", release=f"widget@{version}")
        yield made


Run = Callable[..., tuple[int, Any]]


@pytest.fixture
def run(office: Office, capsys: Capture) -> Run:
    def as_json(person: str, *words: str) -> tuple[int, Any]:
        capsys.readouterr()
        code = main([*words, *office.home(person), "--json"])
        shown = capsys.readouterr()
        return code, said(shown.out or shown.err)

    return as_json


def key_of(run: Run, owner: str) -> str:
    (key,) = [each["key"] for each in run("rita", "key", "list")[1]["keys"] if each["owner"] == owner]
    return str(key)


@pytest.mark.slow
def test_a_dry_run_lists_releases_that_fall_short_and_requests_nothing(
    office: Office, run: Run, capsys: Capture
) -> None:
    key = key_of(run, "alice")
    code, found = run("rita", "key", "compromised", key, "--dry-run")
    assert code == 0
    (release,) = found["releases"]
    assert (release["version"], release["verdict"]) == ("1.0", "falls-short")
    assert release["missing"] == ["engineering needs one more: erin"]
    assert release["re_approval"] is None
    capsys.readouterr()
    assert main(["key", "compromised", key[7:19], "--dry-run", *office.home("rita")]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert "1 falls short without it" in lines[0] + lines[1]
    assert lines[-1].startswith("quorumseal key compromised")
    assert all(len(line) <= 100 for line in lines[:-1])


@pytest.mark.slow
def test_key_compromised_requests_nothing_for_a_person_who_may_not_request(run: Run) -> None:
    code, found = run("alice", "key", "compromised", key_of(run, "alice"), "--yes")
    assert (code, found["releases"][0]["re_approval"]) == (8, None)


def test_each_file_of_each_release_is_listed_before_its_reapproval_is_asked_for(
    office: Office, run: Run, capsys: Capture
) -> None:
    key = key_of(run, "alice")
    assert main(["key", "compromised", key, *office.home("rita")]) == 2, (
        "the question was not answered with yes"
    )
    digest = digest_of(b"the bytes of widget 1.0\n")
    assert f"  {office.artifact.name}\n    {digest}\n" in capsys.readouterr().out


def test_without_a_yes_nothing_is_asked_for(run: Run) -> None:
    code, refused = run("rita", "key", "compromised", key_of(run, "alice"))
    assert (code, refused["refused"]["code"]) == (2, "usage.not_confirmed")


@pytest.mark.slow
def test_the_other_signers_approve_again_and_the_new_bundle_is_valid(
    office: Office, run: Run, capsys: Capture
) -> None:
    key = key_of(run, "alice")
    before = (office.folder / "published" / "widget@1.0.quorumseal.json").read_bytes()
    assert main(["key", "compromised", key[7:19], "--yes", *office.home("rita")]) == 0
    assert capsys.readouterr().out.splitlines()[-1].startswith(f"quorumseal key revoke {key}")
    code, again = run("rita", "key", "compromised", key, "--yes")
    assert (code, again["releases"][0]["re_approval"] is None) == (0, False)
    office.artifact.write_bytes(b"the bytes of widget 1.0\n")
    _approve_by_grid(office, run, capsys)
    _, after = run("rita", "key", "compromised", key, "--yes")
    assert after["releases"][0]["verdict"] == "stands"
    bundle = office.folder / "again.json"
    assert run("rita", "release", "fetch", "widget@1.0", "--out", str(bundle))[1]["status"] == "re-approved"
    trust = str(office.folder / "trust.json")
    assert main(["verify", str(office.artifact), "--bundle", str(bundle), "--trust", trust]) == 0
    assert "approved anew" in capsys.readouterr().out
    assert (office.folder / "published" / "widget@1.0.quorumseal.json").read_bytes() == before


def _approve_by_grid(office: Office, run: Run, capsys: Capture) -> None:
    """Let four people approve all that wait."""
    code, rows = run("bob", "approve", "--re-approvals", "--yes")
    assert (code, rows[0]["refused"]["code"]) == (8, "decision.warnings"), "he has no copy to look into"
    (copies := office.folder / "copies" / "widget@1.0").mkdir(parents=True)
    (copies / office.artifact.name).write_bytes(office.artifact.read_bytes())
    approve = ["approve", "--re-approvals", "--yes", "--artifacts", str(copies.parent)]
    code, rows = run("bob", *approve)
    assert (code, [(row["release"], row["refused"]) for row in rows]) == (0, [("widget@1.0", None)])
    for person in ("erin", "carol", "dan"):
        assert main([*approve, *office.home(person)]) == 0
    assert "1 of 1 approvals are in the log" in capsys.readouterr().out


def test_a_reapprovals_requester_sees_each_file_before_signing(office: Office, capsys: Capture) -> None:
    """Another person chose them, and a signed request says that these are the bytes."""
    assert main(["release", "re-approve", "widget@1.1", *office.home("rita")]) == 0
    shown = capsys.readouterr().out
    digest = digest_of(b"the bytes of widget 1.1\n")
    assert shown.startswith("You ask about widget 1.1.\n\nArtifacts\n")
    assert shown.index(f"  {office.artifact.name}\n    {digest}\n") < shown.index("asked for re-approval")
