# SPDX-License-Identifier: Apache-2.0
"""Tests the example approver in examples/go-approver, which shares no code with the product."""

import re
import subprocess
import sys
from pathlib import Path
from typing import Final

import pytest

from quorumseal.proofs.strict_json.objects import field_specs
from quorumseal.statements.notes import RequestNotes
from quorumseal.statements.policy_settings import PolicySettings
from tests.harness.process_org import CommandResult, ProcessOrg, open_process_org
from tests.harness.signed_elsewhere import check_no_alarm
from tests.verifier_go.programs import PROJECT, run

EXAMPLE: Final = PROJECT / "examples/go-approver"


def add_bob(org: ProcessOrg) -> None:
    """Add bob as the guide describes: with a classical key, and without making him a witness."""
    invitation = org.invite("add bob security")
    options = "--home approver --new-key --classical --no-passphrase --json"
    reply = org.join("bob", invitation, options).json["reply"]
    policy = org.run("alice", "policy show --toml").out
    policy = policy.replace("[witnesses]\n", '[witnesses]\nmembers = ["alice", "carol"]\n')
    policy = policy.replace("[people]\n", '[people]\nbob = ["security"]\n')
    (org.computer("alice") / "policy.toml").write_text(policy)
    org.run("alice", f"policy edit policy.toml --key {reply} --yes")
    org.sign_proposal("carol")


@pytest.mark.slow
def test_the_example_refuses_altered_files_approves_one_release_and_vetoes_another(tmp_path: Path) -> None:
    program = tmp_path / "go-approver"
    run("go", "build", "-C", EXAMPLE, "-o", program)
    with open_process_org(tmp_path) as org:
        add_bob(org.create_organization({"alice": "engineering", "carol": "security"}))
        org.run("bob", "agent run --once --home approver")

        def bob(command: str, *arguments: str, answer: str = "yes") -> CommandResult:
            done = subprocess.run(
                [program, command, "-home", "approver", *arguments],
                cwd=org.computer("bob"),
                input=f"{answer}\n",
                capture_output=True,
                text=True,
                check=False,
            )
            return CommandResult(done.returncode, done.stdout, done.stderr)

        # The first file needs two chunks, and the first of them exceeds gRPC's default limit.
        first = org.build("1.0", "widget\n" * 700_000)
        second = org.build("1.1")
        org.run("alice", f"request widget@1.0 {first} --reason Übergabe --yes")
        org.run("alice", f"request widget@1.1 {second} --yes")
        good, bad = (line.split()[0] for line in bob("list").out.splitlines())

        (org.computer("bob") / first).write_text("altered\n")
        refused = bob("approve", "-files", ".", good)
        assert refused.exit == 1
        assert f"{first}: the file does not match the hash in the request" in refused.err
        assert "nothing was signed" in bob("approve", "-files", ".", bad, answer="no").err
        assert org.state("1.0") == "waiting"
        assert org.state("1.1") == "waiting"

        approved = bob("approve", "-download", ".", good)
        assert approved.exit == 0, approved.err
        assert r'Reason   "\u00dcbergabe"' in approved.out
        org.publish("widget@1.0")
        verified = org.verify("1.0")
        assert verified.exit == 0
        assert "security bob" in verified.text
        record = org.record("1.0")
        assert record["witnesses"] == ["acme/alice"]
        assert "downloaded" in [shared["finding"]["code"] for shared in record["findings"]]

        assert bob("reject", "-reason", "The scan failed.", bad).exit == 0
        assert org.state("1.1") == "rejected"
        assert org.run("carol", "approve widget@1.1 --yes", exit_code=None).exit != 0
        check_no_alarm(org.run("bob", "agent run --once --home approver").text)


@pytest.mark.slow
def test_the_example_is_formatted_and_passes_its_unit_tests() -> None:
    assert run(Path(run("go", "env", "GOROOT").strip(), "bin", "gofmt"), "-l", EXAMPLE) == ""
    run("go", "test", "-C", EXAMPLE, "-count=1", ".")  # Go's cache would not notice a change to the guide.


@pytest.mark.slow
def test_the_committed_stubs_match_the_proto_file(tmp_path: Path) -> None:
    run("env", "-C", EXAMPLE, Path(sys.executable).with_name("buf"), "generate", "--output", tmp_path)

    generated, committed = (
        {file.name: file.read_bytes() for file in (directory / "api").iterdir()}
        for directory in (tmp_path, EXAMPLE)
    )
    stale = [name for name in generated | committed if generated.get(name) != committed.get(name)]
    assert stale == [], "Run scripts/generate."


def test_the_example_knows_exactly_the_notes_that_the_product_defines() -> None:
    """The example refuses to approve under an unknown setting, so a new setting must be added there too."""
    lists = re.findall(r'(\w+) += strings\.Fields\(["`]([\w\s]+)', (EXAMPLE / "verify.go").read_text())

    assert {name: set(fields.split()) for name, fields in lists} == {
        "requestNotes": {spec.name for spec in field_specs(RequestNotes)},
        "policyNotes": {spec.name for spec in field_specs(PolicySettings)},
    }
