# SPDX-License-Identifier: Apache-2.0
"""One spelling for each instant, digest, name and text; everything else is refused."""

from datetime import UTC, datetime, timedelta, timezone

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorumseal.proofs.strict_json import values
from quorumseal.refusal import ValueFormatError
from tests.stage.table import for_each_row


def test_an_instant_has_milliseconds_and_z() -> None:
    at = datetime(2026, 11, 20, 14, 7, tzinfo=UTC)
    assert values.instant_text(at) == "2026-11-20T14:07:00.000Z"
    assert values.read_instant("2026-11-20T14:07:00.000Z") == at


def test_an_instant_elsewhere_is_written_in_utc() -> None:
    at = datetime(2026, 11, 20, 15, 7, 0, 123_999, tzinfo=timezone(timedelta(hours=1)))
    assert values.instant_text(at) == "2026-11-20T14:07:00.123Z"
    assert values.cut_to_milliseconds(at) == values.read_instant("2026-11-20T14:07:00.123Z")


def test_an_instant_without_a_zone_is_misuse() -> None:
    with pytest.raises(ValueError, match="time zone"):
        values.instant_text(datetime(2026, 11, 20))  # noqa: DTZ001 - the mistake in question


@for_each_row(
    "text",
    [
        "",
        "2026-11-20",
        "2026-11-20T14:07:00Z",
        "2026-11-20T14:07:00.000",
        "2026-11-20T14:07:00.000z",
        "2026-11-20t14:07:00.000Z",
        "2026-11-20 14:07:00.000Z",
        "2026-11-20T14:07:00.000000Z",
        "2026-11-20T15:07:00.00+01:0",
        "2026-11-20T14:07:00,000Z",
        "2026-13-20T14:07:00.000Z",
        "2026-02-30T14:07:00.000Z",
        "2026-11-20T24:00:00.000Z",
        "2026-11-20T14:07:60.000Z",
        "٢٠٢٦-11-20T14:07:00.000Z",
    ],
)
def test_other_spellings_of_an_instant_are_refused(text: str) -> None:
    with pytest.raises(ValueFormatError, match="expected an instant"):
        values.read_instant(text)


@given(st.datetimes(timezones=st.just(UTC), min_value=datetime(1000, 1, 1)))  # noqa: DTZ001 - the zone is given
def test_instants_make_the_round_trip(at: datetime) -> None:
    cut = values.cut_to_milliseconds(at)
    assert values.read_instant(values.instant_text(at)) == cut


def test_a_digest_names_bytes() -> None:
    assert values.digest_of(b"") == values.EMPTY_DIGEST
    assert values.check_digest(values.EMPTY_DIGEST) == values.EMPTY_DIGEST
    assert values.digest_from_hex(values.EMPTY_DIGEST.removeprefix("sha256:")) == values.EMPTY_DIGEST


@for_each_row(
    "text", ["", "sha256:", "sha256:" + "A" * 64, "sha256:" + "a" * 63, "sha512:" + "a" * 64, "a" * 64]
)
def test_other_spellings_of_a_digest_are_refused(text: str) -> None:
    with pytest.raises(ValueFormatError):
        values.check_digest(text)


@for_each_row("text", ["a", "alice", "a.b_c-d9", "acme.example", "0", "a" * 64])
def test_names(text: str) -> None:
    assert values.check_name(text) == text


@for_each_row("text", ["", "Alice", "-a", "a-", ".a", "a ", "a\n", "å", "a" * 65, "a/b", "а"])  # noqa: RUF001 - a Cyrillic letter
def test_malformed_names_are_refused(text: str) -> None:
    with pytest.raises(ValueFormatError):
        values.check_name(text)


@for_each_row("text", ["1.0", "2026.11+build-7", "V1"])
def test_versions(text: str) -> None:
    assert values.check_version(text) == text


@for_each_row("text", ["", "-1", "1 0", "1/0", "v" * 65, "1.0\n"])
def test_malformed_versions_are_refused(text: str) -> None:
    with pytest.raises(ValueFormatError):
        values.check_version(text)


def test_a_ceremony_id_is_a_uuid_of_version_7() -> None:
    good = "01934000-0000-7000-8000-000000000001"
    assert values.check_ceremony_id(good) == good
    for bad in (good.replace("-7", "-4"), good.upper().replace("0", "A"), "{" + good + "}", good[:-1]):
        with pytest.raises(ValueFormatError):
            values.check_ceremony_id(bad)


@for_each_row(
    "text",
    [
        "widget.tar.gz",
        "dist/widget-1.0+linux.whl",
        "_x",
        "a/b/c",
        "console.log",
        "com.acme.widget.jar",
        "widget_1.0~rc1_amd64.deb",
        "widget-1.0^20261225-1.x86_64.rpm",
        "@acme/widget-1.0.tgz",
        "My App Setup 1.2.exe",
        "tool (final), 1 = ok!.dmg",
        "größe.tar.gz",
        "Отчёт/文書.pdf",
        "x" * 255,
        "ü" * 127,
        "/".join(["x" * 255] * 2),
    ],
)
def test_names_that_people_registries_and_debian_give_to_files_are_names_of_artifacts(text: str) -> None:
    assert values.check_artifact_name(text) == text


@for_each_row(
    "text",
    [
        "",
        "/etc/passwd",
        "../x",
        "a/../b",
        "a//b",
        "a/",
        ".hidden",
        "a/.hidden",
        "-rf",
        "a/-x",
        "a\\b",
        "c:x",
        " a",
        "a ",
        "a/ b",
        "a  b",
        "a\u00a0b",
        "a\x00b",
        "a\x7fb",
        "a\x1b[2Kb",
        "a\nb",
        "con",
        "NUL.txt",
        "a/com1",
        "lpt9.tar",
        "file.",
        "a./b",
        "NUL .txt",
        "com¹.txt",
        "conin$",
        "a`b`",
        "x%(touch pwned).rpm",
        "x$(touch pwned).rpm",
        *(f"a{sign}b" for sign in "#&';[]{}"),
        'a"b',
        "a*",
        "a?",
        "a|b",
        "a<b>",
        "x" * 256,
        "ü" * 128,
        "/".join(["x" * 200] * 3),
        "a\u0308",
        "a\u202eb",
        "a\u200bb",
        "a\ufeffb",
        "a\u2028b",
        "a\u3164b",
        "a\ud800b",
    ],
)
def test_path_tricks_device_names_and_what_hides_in_a_name_are_refused(text: str) -> None:
    with pytest.raises(ValueFormatError, match="cannot be the name of an artifact"):
        values.check_artifact_name(text)


def test_names_of_one_file_on_systems_that_ignore_case_are_the_same() -> None:
    assert values.case_folded_name("GRÖSSE.txt") == values.case_folded_name("größe.txt")
    assert values.case_folded_name("a.txt") != values.case_folded_name("а.txt")  # noqa: RUF001 - a Cyrillic letter


@for_each_row(
    "text",
    [
        "JIRA-42",
        "Größe, 文書 №5",
        "https://tickets.acme.example/42",
        "한글 ᄀ ភាសាខ្មែរ ᠮᠣᠩᠭᠣᠯ ⠓⠊ 👍",  # the neighbours of what is refused
        "a\u0332",
    ],
)
def test_printable_lines(text: str) -> None:
    assert values.check_printable(text) == text


@for_each_row(
    "text",
    [
        "",
        " x",
        "x ",
        "a\nb",
        "a\x1b[31mb",
        "a\u202eb",
        "a\u200bb",
        "a\u2028b",
        "e\u0301",
        "x" * 257,
        "a\ue000",
    ],
)
def test_lines_with_invisible_characters_are_refused(text: str) -> None:
    with pytest.raises(ValueFormatError, match="visible"):
        values.check_printable(text)


UNSEEN = [
    *"\u3164\u115f\u1160\uffa0\u2800\u034f\u17b4\u17b5",
    *"\u180b\u180c\u180d\u180e\u180f\ufe00\ufe07\ufe0e\ufe0f\U000e0100\U000e01ef",
    *"\u00a0\u1680\u2000\u2003\u2009\u200a\u202f\u205f\u3000",
    *"\u00ad\u061c\u200c\u200d\u2060\u2064\u2065\ufeff\ufff0\ufffb\U0001bca0\U0001d173\U000e0001\U000e0041",
    *"\U00013441\U00016fe4\U0001d159",
]


@for_each_row("around", ["REL{}7", "REL-7{}", "{}REL-7", "{}"])
def test_a_line_with_an_invisible_character_or_an_unusual_space_is_refused(around: str) -> None:
    for character in UNSEEN:
        with pytest.raises(ValueFormatError, match="visible"):
            values.check_printable(around.format(character))


@for_each_row(
    ("text", "seconds"), [("90s", 90), ("15m", 900), ("72h", 259_200), ("3d", 259_200), ("2w", 1_209_600)]
)
def test_durations(text: str, seconds: int) -> None:
    assert values.read_duration(text).total_seconds() == seconds


@for_each_row("text", ["", "0s", "3", "d", "3 d", "-3d", "3D", "1.5h", "1234567s", "3d\n"])
def test_malformed_durations_are_refused(text: str) -> None:
    with pytest.raises(ValueFormatError, match="duration"):
        values.read_duration(text)


def test_an_address_is_a_line_that_may_be_longer_than_others() -> None:
    place = "https://acme.example/" + "%C3%BC" * 127
    assert values.check_address(place) == place
    with pytest.raises(ValueFormatError, match="1 to 2048 visible"):
        values.check_address("https://acme.example/" + "x" * 2048)
