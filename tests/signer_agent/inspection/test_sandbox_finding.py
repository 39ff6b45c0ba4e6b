# SPDX-License-Identifier: Apache-2.0
"""The approver is told when untrusted files were read without the sandbox."""

import json
import platform
import subprocess
import sys
from pathlib import Path

import pytest

from tests.signer_agent.inspection.releases import package
from tests.signer_agent.inspection.samples import local, sample

pytestmark = pytest.mark.slow

PRCTL = {"x86_64": 157, "aarch64": 167}
WITH_OUTER_FILTER = """
import ctypes, os, struct, sys
prctl, action = map(int, sys.argv[1:3])
program = [(0x20, 0, 0, 0), (0x15, 0, 1, prctl), (6, 0, 0, action), (6, 0, 0, 0x7FFF0000)]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in program))
header = ctypes.create_string_buffer(struct.pack("HP", len(program), ctypes.addressof(code)))
libc, zero = ctypes.CDLL(None), ctypes.c_ulong(0)
assert libc.prctl(38, ctypes.c_ulong(1), zero, zero, zero) == libc.prctl(22, ctypes.c_ulong(2), header) == 0
os.execv(sys.executable, [sys.executable, "-m", *sys.argv[3:]])
"""
"""Runs a module under a seccomp filter that answers ``prctl``, as the filter of a container may."""
ALLOW = 0x7FFF0000
REFUSE = 0x00050001
PRETEND = 0x00050000
INSPECTOR = "signer_agent.inspection.inspector"
COMPARE = "quorumseal compare w.tgz w.tgz --json"


@pytest.mark.parametrize(
    ("command", "action", "marks"),
    [
        pytest.param(INSPECTOR, ALLOW, [], id="review, allowed"),
        pytest.param(INSPECTOR, REFUSE, ["warning"], id="review, refused"),
        pytest.param(INSPECTOR, PRETEND, ["warning"], id="review, silently ignored"),
        pytest.param(COMPARE, REFUSE, ["warning"], id="compare"),
        pytest.param(f"{COMPARE} --diff", REFUSE, ["warning"], id="diff"),
    ],
)
def test_a_sandbox_that_could_not_be_set_up_is_a_finding(
    tmp_path: Path, command: str, action: int, marks: list[str]
) -> None:
    (tmp_path / "w.tgz").write_bytes(package("1.1"))
    question = json.dumps(sample(local(tmp_path, "w.tgz", package("1.1"))).to_json())
    words = [sys.executable, "-c", WITH_OUTER_FILTER, str(PRCTL[platform.machine()]), str(action)]
    done = subprocess.run(
        [*words, *command.split()], input=question, cwd=tmp_path, capture_output=True, text=True, check=False
    )
    findings = json.loads(done.stdout)["findings"]
    assert [finding["severity"] for finding in findings if finding["code"] == "no-sandbox"] == marks
    assert "files" in [finding["code"] for finding in findings]
