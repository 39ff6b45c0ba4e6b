# SPDX-License-Identifier: Apache-2.0
"""A tool that overlooks checks, or that takes an accident for a catch, would report a misleading score."""

from pathlib import Path
from typing import Any

import pytest

from quorumseal.errors import QuorumsealError, require
from tests.mutation import probe
from tests.mutation.checks import Check, instrument
from tests.mutation.deleted_checks import Campaign, find_problems, make_instrumented_copy
from tests.mutation.worker import start_worker


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("require(a < b, 'code')", ["require(a < b)"]),
        ("require(a and b, 'code')", ["require(a)", "require(b)"]),
        ("require(a or b, 'code')", ["require(a or b)"]),
        ("if a or b: raise Error", ["if a: raise", "if b: raise"]),
        ("if a and b: raise Error", ["if a and b: raise"]),
        ("self._check_size(a); self._check_size(a)", ["self._check_size(a)", "self._check_size(a) #2"]),
        ("await verify(a)", ["verify(a)"]),
        ("return check_name(a).lower()", ["check_name(a)"]),
        ("checkpoints.append(a); checkout(a)", []),
    ],
)
def test_instrumentation_finds_each_kind_of_check_in_source_code(body: str, expected: list[str]) -> None:
    _, checks = instrument("module.py", f"async def function():\n    {body}")
    assert [check.name for check in checks] == [f"module.py: function: {code}" for code in expected]


GUARDS = """
def check_not_five(number):
    if number == 5:
        raise QuorumsealError("five")
    return number

def function(number):
    require(number != 1 and number != 2, "one or two")
    if number == 3 or number == 4:
        raise QuorumsealError("three or four")
    return check_not_five(number)
"""


@pytest.mark.parametrize(
    ("deleted", "accepted"),
    [
        ("", [0]),
        ("function: require(number != 1)", [0, 1]),
        ("function: require(number != 2)", [0, 2]),
        ("function: if number == 3: raise", [0, 3]),
        ("function: if number == 4: raise", [0, 4]),
        ("function: check_not_five(number)", [0, 5]),
        ("check_not_five: if number == 5: raise", [0, 5]),
    ],
)
def test_deleting_one_check_leaves_the_other_checks_active(
    deleted: str, accepted: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    namespace: dict[str, Any] = {"QuorumsealError": QuorumsealError, "require": require}
    exec(instrument("module.py", GUARDS)[0], namespace)  # noqa: S102 - the source is the constant above
    monkeypatch.setenv(probe.DELETED_CHECK, f"module.py: {deleted}")
    for number in range(6):
        if number in accepted:
            assert namespace["function"](number) == number
        else:
            with pytest.raises(QuorumsealError):
                namespace["function"](number)


@pytest.mark.parametrize(
    ("total", "explanations", "problem"),
    [
        (100, {"a": "It is redundant."}, None),
        (99, {"a": "It is redundant."}, "Tests must catch at least 99% of the deleted checks."),
        (100, {}, "This survivor needs a test or an explanation: a"),
        (100, {"a": " "}, "This survivor needs a test or an explanation: a"),
        (100, {"a": "It is redundant.", "b": "It was redundant."}, "This explanation names no survivor: b"),
    ],
)
def test_a_run_needs_a_high_score_and_exactly_one_explanation_for_each_survivor(
    total: int, explanations: dict[str, str], problem: str | None
) -> None:
    assert find_problems(total, [Check("a", "module.py", 1)], explanations) == ([problem] if problem else [])


CASES = "asserted subtest command untested unasserted hang timeout import flaky broken".split()  # noqa: SIM905
SAMPLE_MODULE = "def refuse(case):\n" + "".join(
    f"    if case == {case!r}: raise ValueError\n" for case in CASES
)
SAMPLE_TESTS = """
import os, pathlib, signal, subprocess, sys
from sample.rules import refuse

def is_refused(case):
    try:
        refuse(case)
    except ValueError:
        return True
    return False

def test_asserted():
    assert is_refused("asserted")

def test_subtest(subtests):
    with subtests.test():
        assert is_refused("subtest")

def test_command(tmp_path):
    command = [sys.executable, "-c", "from sample.rules import refuse; refuse('command')"]
    assert subprocess.run(command, cwd=tmp_path).returncode == 1

def test_unasserted():
    is_refused("unasserted")

def test_hang():
    if not is_refused("hang"):
        assert signal.getitimer(signal.ITIMER_REAL)[0] > 0
        signal.setitimer(signal.ITIMER_REAL, 0.01)  # The tool's own timer would take a minute.
        signal.pause()

def test_timeout():
    if not is_refused("timeout"):
        raise TimeoutError

def test_import():
    if not is_refused("import"):
        import missing_module

def test_flaky():
    if not is_refused("flaky") and not os.path.exists("failed-once"):
        pathlib.Path("failed-once").touch()
        assert False

def test_broken():
    assert not is_refused("broken")
"""


@pytest.mark.slow
def test_only_a_repeatable_failure_of_a_passing_test_catches_a_check(tmp_path: Path) -> None:
    project = tmp_path / "project"
    copy = tmp_path / "copy"
    (project / "sample").mkdir(parents=True)
    (project / "sample/rules.py").write_text(SAMPLE_MODULE)
    (project / "test_rules.py").write_text(SAMPLE_TESTS)
    (project / "pytest.ini").touch()
    (project / ".gitignore").touch()

    def find_survivors() -> list[str]:
        checks = make_instrumented_copy(project, copy, ("sample/",))
        with start_worker(copy, [], tmp_path / "pytest.log") as worker:
            campaign = Campaign(worker, copy, checks, tmp_path / "cache.json")
            survivors = campaign.find_survivors()
        assert campaign.broken_tests == {"test_rules.py::test_broken"}
        return [check.name.split("'")[1] for check in survivors]

    assert find_survivors() == ["untested", "unasserted", "hang", "timeout", "import", "flaky", "broken"]
    assert (project / "sample/rules.py").read_text() == SAMPLE_MODULE

    # The cache must neither keep a catch whose test was weakened, nor overlook a new test.
    changed = SAMPLE_TESTS.replace('assert is_refused("asserted")', 'is_refused("asserted")')
    (project / "test_rules.py").write_text(f"{changed}\ndef test_new():\n    assert is_refused('untested')\n")
    assert find_survivors() == ["asserted", "unasserted", "hang", "timeout", "import", "flaky", "broken"]
