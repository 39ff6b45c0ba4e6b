# SPDX-License-Identifier: Apache-2.0
"""Tests ``quorumseal.verify()``, and limits the code that a verification loads."""

import json
import subprocess
import sys
from datetime import datetime

import pytest

import quorumseal
from tests.harness.consumer_dir import ConsumerDir


def test_the_verify_function_returns_the_release_and_prints_nothing(
    downloads: ConsumerDir, capsys: pytest.CaptureFixture[str]
) -> None:
    file = downloads.directory / "widget.tar.gz"
    trust = downloads.directory / "trust.json"
    at = downloads.acme.now
    verified = quorumseal.verify(file, trust=trust, at=at)
    assert verified.product == "widget"
    assert verified.version == "1.0"
    assert verified.provisional_until is None
    assert verified.revocations_known_until is None
    printed = downloads.verify(f"{file} --json").json
    assert [*verified.files] == printed["files"]
    assert {role: [*names] for role, names in verified.approvals.items()} == printed["approvals"]
    assert verified.approved_at == at
    assert repr(verified) == "<Verified widget 1.0, approved on 2027-01-04>"
    status = downloads.put("elsewhere.json", downloads.acme.status())
    assert quorumseal.verify(str(file), trust=trust, status=status, at=at).revocations_known_until == at
    assert capsys.readouterr() == ("", "")


def test_the_verify_function_raises_an_error_with_a_code_and_a_message(downloads: ConsumerDir) -> None:
    file = downloads.directory / "widget.tar.gz"
    trust = downloads.directory / "trust.json"
    at = downloads.acme.now
    with pytest.raises(
        quorumseal.QuorumsealError, match=r"^Do not use .* you expected version 2\.0$"
    ) as caught:
        quorumseal.verify(file, trust=trust, version="2.0", at=at)
    assert caught.value.code == "release.other"


def test_the_verify_function_raises_value_error_for_a_naive_datetime() -> None:
    with pytest.raises(ValueError, match="time zone"):
        quorumseal.verify("widget.tar.gz", trust="trust.json", at=datetime.fromisoformat("2027-01-04"))


@pytest.mark.slow
def test_verify_loads_no_network_or_witness_module_and_needs_no_unix_module(
    downloads: ConsumerDir,
) -> None:
    downloads.put("status.json", downloads.acme.status())
    program = """
import json, sys
# pathlib imports some of these if it can, so they are made unavailable, as on Windows.
sys.modules |= dict.fromkeys(["fcntl", "termios", "pwd", "grp", "resource"])
before = set(sys.modules)
from quorumseal.cli.main import main
assert main(sys.argv[1:]) == 0
print(json.dumps([*sys.modules.keys() - before]))
"""
    words = ["verify", "widget.tar.gz", "--trust", "trust.json", "--at", downloads.acme.now.isoformat()]
    ran = subprocess.run(
        [sys.executable, "-c", program, *words], cwd=downloads.directory, capture_output=True, check=True
    )
    loaded = json.loads(ran.stdout.splitlines()[-1])
    assert "quorumseal.kernel.verifier" in loaded
    unwanted = {
        "grpc",
        "tomlkit",
        "signer_agent",
        "quorumseal.kernel.witness_checks",
        "quorumseal.system.http_client",
        "quorumseal.verification.verify_manifest",
    }
    assert not {*loaded} & {*unwanted, "socket", "ssl"}
