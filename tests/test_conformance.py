# SPDX-License-Identifier: Apache-2.0
"""Checks that our programs pass the conformance cases, and that the cases cover the specification.

It also checks that the conformance runner detects wrong answers.
"""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from contextlib import chdir, contextmanager
from datetime import datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final

import pytest

from quorumseal.cli.main import main
from quorumseal.errors import QuorumsealError
from quorumseal.kernel.entries import read_entry
from quorumseal.kernel.witness_checks import WitnessState, append, open_witness_state
from tests.harness.conformance import CASES, CONFORMANCE, LOGS, RUNNER
from tests.harness.old_cryptography import DEFECTS, without_mldsa

PROJECT: Final = Path(__file__).parents[1]
SPECIFICATION: Final = (PROJECT / "docs/reference/specification.md").read_text(encoding="utf-8")


@pytest.fixture
def runner_scratch(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the directory in which the runner leaves the cases that failed."""
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    return tmp_path


@contextmanager
def inside(name: str) -> Iterator[None]:
    """Unpack a case into a temporary directory, and make that the working directory."""
    with TemporaryDirectory() as directory, chdir(directory):
        RUNNER["unpack"](CASES[name], Path(directory))
        yield


def files_in(directory: Path) -> dict[str, bytes]:
    paths = (path for part in ("cases", "logs") for path in (directory / part).rglob("*") if path.is_file())
    return {path.relative_to(directory).as_posix(): path.read_bytes() for path in paths}


def witness(lines: list[bytes], root: str, at: datetime) -> dict[str, object]:
    witness_state: WitnessState | None = None
    for index, line in enumerate(lines):
        try:
            entry = read_entry(line)
            witness_state = (
                open_witness_state(entry, root, at=at)
                if witness_state is None
                else append(witness_state, entry, at=at)
            )
        except QuorumsealError as error:
            return {"refused": {"index": index, "code": error.code}}
    assert witness_state is not None
    return {"accepted": {"head": witness_state.head, "checkpoint": witness_state.checkpoint.text}}


def start_runner(*arguments: str | Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, str(CONFORMANCE / "run"), *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def run(pattern: str, program: str) -> subprocess.CompletedProcess[str]:
    return start_runner("--only", pattern, sys.executable, "-c", program)


@pytest.mark.slow
@pytest.mark.parametrize("name", CASES)
def test_the_verify_command_passes_each_conformance_case(
    name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    case = CASES[name]
    with inside(name):
        exit_code = main(["verify", *RUNNER["arguments_of"](case)])
    assert RUNNER["find_fault"](case, exit_code, capsys.readouterr().out) is None


@pytest.mark.slow
@pytest.mark.parametrize("defect", DEFECTS)
@pytest.mark.parametrize("finds_files", [False, True], ids=["named files", "adjacent status"])
@pytest.mark.parametrize(
    "name", ["V8-every-key-is-hybrid", "envelopes-status-has-listed-second-key-and-attackers-signature"]
)
def test_the_command_asks_for_a_newer_library_if_it_cannot_check_a_second_signature(
    name: str,
    finds_files: bool,
    defect: str,
    capsys: pytest.CaptureFixture[str],
) -> None:
    arguments = RUNNER["arguments_of"](CASES[name])
    if finds_files:
        arguments = [argument for argument in arguments if argument not in ("--status", "status.json")]
    with inside(name), without_mldsa(defect):
        exit_code = main(["verify", *arguments])
    printed = capsys.readouterr().out
    assert exit_code == 2
    assert json.loads(printed)["code"] == "usage.install"
    assert "does not support ML-DSA" in printed


@pytest.mark.parametrize("name", LOGS)
def test_the_witness_checks_give_the_expected_result_for_each_conformance_log(name: str) -> None:
    log = LOGS[name]
    lines = [entry.encode() for entry in log["entries"]]
    expected = {verdict: log[verdict] for verdict in ("accepted", "refused") if verdict in log}
    assert witness(lines, log["root"], datetime.fromisoformat(log["at"])) == expected


def test_every_rule_has_an_accepted_and_a_refused_case() -> None:
    rules = set(re.findall(r"^\*\*([A-Z][0-9]*)\.\*\*", SPECIFICATION, re.MULTILINE))
    cases = [(case["rule"], case["exit"] == 0) for case in CASES.values()]
    logs = [(log["rule"], "accepted" in log) for log in LOGS.values()]
    for wanted in True, False:
        assert {rule for rule, accepted in cases + logs if accepted == wanted and rule[0].isupper()} == rules


def test_the_cases_have_exactly_the_codes_of_the_specification() -> None:
    dotted = set(re.findall(r"`([a-z]+\.[a-z_]+)`", SPECIFICATION))
    codes = {log for log in dotted if not log.endswith(".json") and not log.startswith("usage.")}
    cases = {case["answer"].get("code") for case in CASES.values()}
    logs = {log["refused"]["code"] for log in LOGS.values() if "refused" in log}
    assert (cases | logs) - {None} == codes


@pytest.mark.slow
def test_the_committed_cases_match_the_generator_and_have_portable_names_and_sizes(tmp_path: Path) -> None:
    subprocess.run([sys.executable, "-m", "conformance.generator", tmp_path], cwd=PROJECT, check=True)
    kept = files_in(CONFORMANCE)
    written = files_in(tmp_path)
    stale = sorted(name for name in kept | written if kept.get(name) != written.get(name))
    assert not stale, "run conformance/generate"
    assert start_runner("--unpack", tmp_path / "unpacked").returncode == 0
    unpacked = files_in(tmp_path / "unpacked")
    assert {name.split("/")[1] for name in unpacked} == {*CASES, *LOGS}
    # Windows limits a path to 260 characters, forbids some characters, and ignores case.
    names = [*kept, *unpacked]
    assert [name for name in names if not re.fullmatch(r"[\w/ ().@%-]{1,120}", name, re.ASCII)] == []
    assert len({name.lower() for name in names}) == len(names)
    assert max(map(len, unpacked.values())) < 1_000_000


@pytest.mark.parametrize(
    ("contents", "files", "description"),
    [
        (
            {"files": {"a/b": "é\r\n"}, "files_base64": {"c": "/w=="}},
            {"a/b": b"\xc3\xa9\r\n", "c": b"\xff"},
            "case.json",
        ),
        ({"entries": ["{}", "[]"]}, {"entries.jsonl": b"{}\n[]\n"}, "log.json"),
    ],
)
def test_an_unpacked_case_has_the_exact_bytes_of_its_files_and_a_description(
    contents: dict[str, object], files: dict[str, bytes], description: str
) -> None:
    assert RUNNER["files_of"]({"rule": "U", **contents}) == {**files, description: b'{\n  "rule": "U"\n}\n'}


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ("--unpack .", "already exists"),
        ("--unpack new true", "cannot be combined"),
        ("true --unpack new", "cannot be combined"),
        ("--unpack new --only no-such-case", "no case matches"),
    ],
)
@pytest.mark.slow
def test_the_runner_unpacks_nothing_if_its_arguments_are_invalid(
    arguments: str, error: str, tmp_path: Path
) -> None:
    with chdir(tmp_path):
        ran = start_runner(*arguments.split())
    assert ran.returncode == 2
    assert error in ran.stderr
    assert list(tmp_path.iterdir()) == []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("exit_code", "printed", "fault"),
    [
        (3, '{"verified": false, "code": "quorum.short", "more": 1}', None),
        (0, '{"verified": true, "product": "widget", "version": "1.0", "provisional": false}', "got 0"),
        (3, '{"verified": false, "code": "ceremony.vetoed"}', "ceremony.vetoed"),
        (4, '{"verified": false, "code": "quorum.short"}', "got 4"),
        (3, "refused: quorum.short", "null"),
    ],
)
def test_the_runner_passes_only_the_expected_answer(
    exit_code: int, printed: str, fault: str | None, runner_scratch: Path
) -> None:
    ran = run("C7-nobody-approves", f"print({printed!r}); raise SystemExit({exit_code})")
    if fault is None:
        assert ran.returncode == 0
        assert ran.stdout == "1 of 1 cases passed\n"
        assert list(runner_scratch.iterdir()) == []
    else:
        assert ran.returncode == 1
        assert fault in ran.stdout


@pytest.mark.parametrize(
    ("name", "right", "wrong"),
    [("V8-every-key-is-hybrid", True, (False, 1, "true")), ("V8-every-key-is-classical", False, (True, 0))],
)
def test_the_runner_checks_whether_a_proof_is_reported_as_post_quantum(
    name: str, right: bool, wrong: tuple[object, ...]
) -> None:
    case = CASES[name]
    printed = {"verified": True, "product": "widget", "version": "1.0", "provisional": False}
    assert RUNNER["find_fault"](case, 0, json.dumps({**printed, "post_quantum": right})) is None
    assert RUNNER["find_fault"](case, 0, json.dumps(printed))
    for value in wrong:
        assert RUNNER["find_fault"](case, 0, json.dumps({**printed, "post_quantum": value}))


@pytest.mark.slow
def test_the_runner_starts_a_real_verifier_in_each_directory() -> None:
    program = "from quorumseal.cli.main import entry; entry()"
    ran = start_runner("--only", "V3-commit-*", sys.executable, "-c", program, "verify")
    assert ran.returncode == 0, ran.stdout


@pytest.mark.slow
@pytest.mark.usefixtures("runner_scratch")
def test_the_runner_prints_a_command_that_reproduces_a_failure() -> None:
    name = "C7-nobody-approves"
    printed = run(name, "import os; raise SystemExit('in ' + os.path.basename(os.getcwd()))").stdout
    assert CASES[name]["says"] in printed
    assert f"stderr: in {name}\n" in printed
    (repeat,) = re.findall(r"repeat: (.*)", printed)
    assert subprocess.run(["sh", "-c", repeat], capture_output=True, text=True).stderr == f"in {name}\n"


def test_the_runner_refuses_its_own_option_after_the_program_name() -> None:
    ran = run("C7-nobody-approves", "--only")
    assert ran.returncode == 2
    assert "before the program" in ran.stderr


@pytest.mark.slow
def test_the_runner_fails_if_no_case_matches() -> None:
    assert run("no-such-case", "").returncode == 2
