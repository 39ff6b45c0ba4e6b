# SPDX-License-Identifier: Apache-2.0
"""Checks that any malformed input produces a one-sentence error, a next step, and a stable exit code."""

import os
from collections.abc import Callable

import pytest

from quorumseal.frozen import replace
from tests.harness.consumer_dir import BUNDLE, ConsumerDir, run
from tests.harness.documents import PolicyFixture
from tests.harness.example_org import FIRST, INITIAL_SIGNERS, ROOT, ExampleOrg
from tests.harness.process_org import CommandResult

MALFORMED = "format.malformed"
UNKNOWN = "format.unknown"
LINE = f"widget.tar.gz --bundle {BUNDLE} --status status.json"
DAMAGE: dict[str, tuple[Callable[[bytes], bytes], str]] = {
    "empty": (lambda _: b"", MALFORMED),
    "truncated": (lambda data: data[: len(data) // 2], MALFORMED),
    "deep": (lambda _: b"[" * 100_000, MALFORMED),
    "a field twice": (lambda data: b'{"_type":"x",' + data[1:], MALFORMED),
    "an archive": (lambda _: b"\x1f\x8b\x08\x00" * 99, MALFORMED),
    "a web page": (lambda _: b"<html>404</html>", MALFORMED),
    "a hostile field": (lambda data: data[:-1] + b',"~\\u001b[2J' + b"x" * 99_999 + b'":1}', MALFORMED),
    "format 0": (lambda _: b'{"format":0,"parts":[]}', UNKNOWN),
    "format 2": (lambda data: data.replace(b'/v1"', b'/v2"', 1), UNKNOWN),
}


def check_refused(ran: CommandResult, exit_code: int, code: str, naming: str) -> None:
    assert ran.exit == exit_code
    assert ran.out == ""
    assert ran.text.endswith(f". [{code}]")
    assert naming in ran.text
    assert ran.err.replace("\n", "").isprintable()
    assert len(ran.err) < 500


@pytest.mark.parametrize("name", ["trust.json", "status.json", BUNDLE])
def test_a_damaged_or_oversized_input_file_is_refused_and_named_in_the_error(
    downloads: ConsumerDir, name: str
) -> None:
    downloads.put("status.json", downloads.acme.status())
    good = (downloads.directory / name).read_bytes()
    for damage, code in DAMAGE.values():
        downloads.put(name, damage(good))
        check_refused(downloads.verify(LINE), 3, code, name)
    fault = "is invalid" if name == "trust.json" else "is damaged"
    os.truncate(downloads.directory / name, 1 << 40)
    check_refused(downloads.verify(LINE), 3, MALFORMED, f"{name} {fault} (it has more than 8,388,608 bytes)")


def test_a_status_file_from_another_organization_with_the_same_name_is_refused(
    downloads: ConsumerDir,
) -> None:
    other = ExampleOrg(
        PolicyFixture.create_first(replace(ROOT, signers=ROOT.signers[:4]), FIRST.policy, INITIAL_SIGNERS)
    )
    downloads.put("status.json", other.status())
    check_refused(downloads.verify(LINE), 3, "root.not_pinned", "status.json")


@pytest.mark.parametrize(
    ("year", "code"), [("0001", "clock.behind"), ("1970", "clock.behind"), ("9999", "status.stale")]
)
def test_the_error_shows_the_time_used_when_the_clock_is_years_off(
    downloads: ConsumerDir, year: str, code: str
) -> None:
    downloads.put("status.json", downloads.acme.status())
    downloads.trust(status_required=True)
    ran = run(
        downloads.directory,
        "verify",
        "widget.tar.gz",
        "--trust",
        "trust.json",
        "--at",
        f"{year}-01-01T00:00:00Z",
    )
    check_refused(ran, 7, code, f"time used was 1 Jan {int(year)}")


@pytest.mark.parametrize(
    "time",
    [
        "",
        "now",
        "2027-01-04",
        "2027-01-04T09:00:00",
        "2027-02-30T09:00:00Z",
        "0001-01-01T00:00:00+01:00",
        "2027-01-04T24:00:00Z",
    ],
)
def test_the_at_option_requires_a_complete_timestamp_with_a_time_zone(
    downloads: ConsumerDir, time: str
) -> None:
    ran = run(downloads.directory, "verify", "widget.tar.gz", "--trust", "trust.json", "--at", time)
    check_refused(ran, 2, "usage.arguments", "--at")


def test_an_empty_version_option_is_a_usage_error(downloads: ConsumerDir) -> None:
    assert downloads.answer("widget.tar.gz --version ''") == (2, "usage.arguments")
