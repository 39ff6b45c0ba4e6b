# SPDX-License-Identifier: Apache-2.0
"""Runs each benchmark at its smallest size, to keep the benchmarks working."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from benchmarks import attacks, failover
from tests.harness.documents import sign
from tests.harness.in_memory_org import InMemoryOrg

ROOT = Path(__file__).resolve().parents[1]
MEASUREMENTS = {  # Each value is the options, the required programs, and text from the last output line.
    "__main__": ("--smallest", "go cosign openssl", "Go"),
    "confirmation": ("--rounds 1", "", "Worst"),
    "failover": ("--help", "", "PgBouncer"),  # A full run needs Patroni, and takes minutes.
    "false_alarms": ("--only debug", "npm", "1 of 1 pairs have no critical finding"),
    "image_costs": ("--smallest --rounds 1", "crane docker-registry", "The largest process"),
    "large": ("--smallest", "openssl", "The coordinator"),
    "ten_years": ("--help", "", "(default: 2.5)"),  # A separate test runs this script and the next.
    "ten_years_commands": ("--help", "", "skip the audit"),
    "threshold_signing": ("--rounds 1", "", "Worst"),
    "throughput": ("--help", "", "tiny inputs"),  # A separate test runs this script.
    "tools": ("--only ^openssl", "openssl", "| refuses |"),
}

pytestmark = pytest.mark.slow


def output_of(line: str) -> str:
    words = [sys.executable, "-m", *line.split()]
    ended = subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    return ended.stdout


@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=() if options == "--help" else pytest.mark.deep("benchmarks"))
        for name, (options, _, _) in MEASUREMENTS.items()
    ],
)
def test_each_benchmark_script_runs_to_completion(name: str) -> None:
    options, programs, last = MEASUREMENTS[name]
    for program in programs.split():
        if shutil.which(program) is None:
            pytest.skip(f"the measurement {name}, for lack of {program}")
    assert last in output_of(f"benchmarks.{name} {options}").splitlines()[-1]


@pytest.mark.deep("benchmarks")
def test_commands_are_measured_on_a_copy_of_a_generated_history(tmp_path: Path) -> None:
    shape = "--years 1.01 --per-day 0.02 --people 12 --keep-years 0.5"
    sizes = output_of(f"benchmarks.ten_years {tmp_path} {shape}")
    assert re.search(r"(?m)^  logs +2$", sizes)
    generated = {file: file.stat().st_mtime_ns for file in tmp_path.rglob("*")}

    costs = output_of(f"benchmarks.ten_years_commands {tmp_path} --rounds 1")
    assert len(re.findall(r"\d\.\d\d  \(old: ", costs)) == 5
    assert re.search(r"\d ms for each of \d+ approved requests", costs)
    assert re.search(r"memory +\d+ MiB  \(join: ", costs)
    assert "The replica takes" in costs
    assert {file: file.stat().st_mtime_ns for file in tmp_path.rglob("*")} == generated


@pytest.mark.deep("benchmarks")
def test_throughput_is_compared_without_and_with_polling_agents() -> None:
    output = output_of("benchmarks.throughput --smallest")

    assert re.search(r"Running agents +0 +12 +Ratio\n", output)
    assert re.search(r"Releases per second( +\d+\.\d+){3}\n", output)
    assert "All 2 releases in each column were committed and witnessed." in output
    assert re.search(r"They made [1-9]\d* polls per release", output)

    (cpu_row,) = re.findall(r"CPU ms per release(.*)", output)
    without_agents, with_agents, ratio = map(float, cpu_row.split())
    assert ratio == pytest.approx(with_agents / without_agents, abs=0.01)


@pytest.mark.deep("benchmarks")
def test_a_real_backport_is_compared_with_its_own_series() -> None:
    if shutil.which("npm") is None:
        pytest.skip("the measurement false_alarms, for lack of npm")
    output = output_of("benchmarks.false_alarms --histories --only express")

    assert re.search(r"express +4\.19\.2 +baseline 4\.19\.1 +\d\d changed lines", output)
    assert "10 of 10 reviews have no unverified critical finding" in output


@pytest.mark.deep("benchmarks")
def test_a_real_wheel_without_code_is_counted_as_a_broken_build() -> None:
    output = output_of("benchmarks.false_alarms --broken-builds --only deepmerge")

    assert re.search(r"deepmerge 1\.0\.0 +lost-files", output)
    assert "1 of 1 broken releases and 0 of 0 honest releases" in output


@pytest.mark.deep("builders")
@pytest.mark.timeout(1800)  # This builds two Debian systems.
def test_ordinary_updates_of_a_real_image_are_readable_and_have_no_false_alarm() -> None:
    for program in "crane", "docker-registry", "mmdebstrap":
        if shutil.which(program) is None:
            pytest.skip(f"the measurement false_alarms, for lack of {program}")

    assert "5 of 5 updates begin within 60 lines" in output_of("benchmarks.false_alarms --images")


def test_the_failover_script_detects_a_lost_statement_and_a_split_view() -> None:
    offices = [InMemoryOrg(), InMemoryOrg()]
    asked = [
        org.submit_request(version=version) for org, version in zip(offices, ("1.0", "2.0"), strict=True)
    ]
    statements = [sign(request, "rita") for request in asked]
    checkpoints = [org.state.checkpoint for org in offices]
    log = [logged.entry.data for logged in offices[0].store.entries]
    assert [failover.count_lost_or_doubled([statement], log) for statement in statements] == [0, 1]
    assert failover.count_lost_or_doubled(statements[:1], log + log) == 1
    assert [failover.count_contradicting([checkpoint], log) for checkpoint in checkpoints] == [0, 1]
    assert failover.count_contradicting(checkpoints[:1], log[:-1]) == 1


def test_every_benchmark_script_has_a_smoke_test() -> None:
    files = (ROOT / "benchmarks").glob("*.py")
    runnable = {path.stem for path in files if '__name__ == "__main__"' in path.read_text()}
    assert runnable == set(MEASUREMENTS)


@pytest.mark.parametrize("name", ["widget-1.0.tgz", "widget-1.0-py3-none-any.whl"])
def test_a_package_with_a_planted_attack_is_identical_to_one_built_with_that_content(
    name: str, tmp_path: Path
) -> None:
    written = {"a.py": b"", "b.py": b"limit = 9\n", "widget-1.0.dist-info/RECORD": b""}
    planted = {"b.py": b"limit = 1\n", "widget-1.0.dist-info/RECORD": b""}
    attacks.plant_edit(planted, attacks.Edit("b.py", "1", "9"))
    attacks.plant_edit(planted, attacks.Edit("a.py", "", ""))
    one = tmp_path / "written" / name
    other = tmp_path / "planted" / name
    attacks.write_package(one, written)
    attacks.write_package(other, planted)
    assert one.read_bytes() == other.read_bytes()
    if name.endswith(".whl"):
        record = attacks.read_package(other)["widget-1.0.dist-info/RECORD"]
        assert record.startswith(b"a.py,sha256=47DEQpj8HBSa-_TImW-5JCeuQeRkm5NMpJWZG3hSuFU,0\n")
