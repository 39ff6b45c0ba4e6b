# SPDX-License-Identifier: Apache-2.0
"""Tests that published cosignatures verify, and that invalid cosignatures do not count."""

from base64 import b64decode, b64encode
from datetime import UTC, datetime, timedelta, timezone
from typing import NoReturn

import pytest

from quorumseal.errors import ProofError
from quorumseal.frozen import replace
from quorumseal.proofs.log.cosignature import (
    Cosignature,
    Cosigner,
    cosign,
    cosigner_key_id,
    read_cosignatures,
)
from quorumseal.proofs.log.signed_note import Checkpoint, note_key_id, sign_checkpoint
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey, PublicKey, Scheme
from tests.proofs.error_assertions import refuses

LOG = Ed25519PrivateKey(bytes(range(32)))
CAROL = Ed25519PrivateKey(b"\x01" * 32)
DAVE = Ed25519PrivateKey(b"\x02" * 32)
NAME = "acme.example/witness/carol"
BY_CAROL = Cosigner(NAME, CAROL.public)
BY_DAVE = Cosigner("acme.example/witness/dave", DAVE.public)
CHECKPOINT = Checkpoint("log.acme.example", 7, b"\x07" * 32)
NOTE = sign_checkpoint(CHECKPOINT, LOG)
AT = datetime(2026, 3, 1, 12, 0, 5, tzinfo=UTC)

# a checkpoint of a public certificate log as four public witnesses cosigned it, and the published key of one
PUBLISHED_KEY = "remora.n621.de+da77ade7+BOvN63jn/bLvkieywe8R6UYAtVtNbZpXh34x7onlmtw2"
PUBLISHED = """\
arche2025h1.staging.ct.transparency.dev
1432088532
U7WM79jrzyhGZ5/GUBTpM7NzwdyfFx61t3RovgcC4Ro=

— arche2025h1.staging.ct.transparency.dev zTM8sQAAAZ5W0WdjBAMARjBEAiBjW5IQf9pvsYLfQFX6hoGREPMHbdQ3urbllza\
lApkptQIgIpwtEroeW2BXaHAI4kJXFbon5Ch9MNL5zRNZ55lvGt0=
— arche2025h1.staging.ct.transparency.dev ui8GwCF1+kWqZrxGdhj4aX3gcw7XUlXQQabg/27lefwhUkzbC3NygNI75MdhL1b\
fTW9g8Ei59RA23oHP7Ry1k3ZFWwQ=
— transparency.dev/DEV:witness-little-garden 2AQqhwAAAABqEiEgzgFIqqhbUoDwjMWE6UP8nd8/KYTzwZ2rhIgcqoXHAwVk\
jZr4AscylP3v7sEodkRAErumC2q44vdgJY096st5BQ==
— witness1.smartit.nu/witness1 pIyCDwAAAABqEiEghIp82KWebrw7/oHQwlTAm3g2RKS4+eebl8eO0WH+/iEcxZ75W3u5hNI7TO\
QtmJbqmNWVuE0tgh0XwzdZsDsUAQ==
— remora.n621.de 2net5wAAAABqEiEgPlfF3V06o0Y+fHM+J5J9s27wgxxcOVSpZ/2g/KSiXCg9DEZI+aVCIobWX9sXTynk5XeU/zZ0\
WBxtqB0DrAWfBw==
— witness.stagemole.eu Z/euoAAAAABqEiEgw0i+7g2ENfDAWHmtRzCfKTHSDwYDJA2NmKeGi9Y8FtEyOUvVr+AJmIY/2TUFucgKi7\
lI7cUiOvKFYe/TmN9DAg==
""".encode()
# the example of C2SP, which publishes no keys
EXAMPLE_LINE = (
    "jWbPPwAAAABkGFDLEZMHwSRaJNiIDoe9DYn/zXcrtPHeolMI5OWXEhZCB9dlrDJsX3b2oyin1nPZqhf5nNo0xUe+mbIUBkBIfZ+qnA=="
)


def published_witness() -> Cosigner:
    name, _, material = PUBLISHED_KEY.split("+", 2)
    return Cosigner(name, PublicKey.from_raw(Scheme.ED25519, b64decode(material)[1:]))


def line(name: str, blob: bytes) -> str:
    return f"— {name} {b64encode(blob).decode()}\n"


def by(key: Ed25519PrivateKey, name: str, *, at: datetime = AT, checkpoint: Checkpoint = CHECKPOINT) -> str:
    return cosign(checkpoint, key, name, at=at)


def read(*lines: str, witnesses: tuple[Cosigner, ...] = (BY_CAROL, BY_DAVE)) -> tuple[Cosignature, ...]:
    return read_cosignatures(NOTE + "".join(lines).encode(), witnesses)


def test_a_published_cosignature_verifies_with_its_published_key() -> None:
    witness = published_witness()
    assert cosigner_key_id(witness).hex() == "da77ade7"
    (found,) = read_cosignatures(PUBLISHED, [witness, BY_CAROL])
    assert found.cosigner == witness
    assert found.at == datetime(2026, 5, 23, 21, 50, 24, tzinfo=UTC)


@pytest.mark.parametrize("place", ["size", "root", "time", "signature"])
def test_a_published_cosignature_does_not_verify_once_anything_is_altered(place: str) -> None:
    spelt = {
        "size": (b"1432088532", b"1432088533"),
        "root": (b"U7WM79jr", b"U7WM79js"),
        "time": (b"2net5wAAAABqEiEg", b"2net5wAAAABqEiEh"),
        "signature": (b"PlfF3V06", b"PlfF3V07"),
    }
    altered = PUBLISHED.replace(*spelt[place])
    assert altered != PUBLISHED
    with refuses(ProofError, "the cosignature of remora.n621.de is invalid"):
        read_cosignatures(altered, [published_witness()])


def test_a_cosignature_line_has_the_same_layout_as_the_c2sp_example() -> None:
    example = b64decode(EXAMPLE_LINE)
    ours = b64decode(by(CAROL, NAME).split(" ")[2])
    assert len(ours) == len(example) == 4 + 8 + 64
    assert int.from_bytes(example[4:12], "big") == 1679315147
    assert int.from_bytes(ours[4:12], "big") == int(AT.timestamp())
    assert ours[:4] == cosigner_key_id(BY_CAROL) != note_key_id(NAME, CAROL.public)


def test_a_cosignature_covers_header_time_and_checkpoint() -> None:
    blob = b64decode(by(CAROL, NAME).split(" ")[2])
    said = f"cosignature/v1\ntime {int(AT.timestamp())}\n{CHECKPOINT.text}"
    CAROL.public.verify(blob[12:], said.encode())


def test_a_parsed_cosignature_has_its_witness_and_its_time() -> None:
    mine = by(CAROL, NAME)
    theirs = by(DAVE, BY_DAVE.name, at=AT + timedelta(minutes=1))
    assert read(mine, theirs) == (
        Cosignature(cosigner=BY_CAROL, at=AT),
        Cosignature(cosigner=BY_DAVE, at=AT + timedelta(minutes=1)),
    )


def test_a_cosignature_time_ignores_the_time_zone_and_fractions_of_a_second() -> None:
    zoned = AT.replace(microsecond=999_999).astimezone(timezone(timedelta(hours=5)))
    assert by(CAROL, NAME, at=zoned) == by(CAROL, NAME)


def test_no_cosignatures_are_returned_without_cosignature_lines_or_known_witnesses() -> None:
    assert read() == ()
    assert read(by(CAROL, NAME), witnesses=()) == ()


@pytest.mark.parametrize(
    "unknown",
    [
        by(DAVE, NAME),
        by(CAROL, "acme.example/witness/erin"),
        line(NAME, note_key_id(NAME, CAROL.public) + CAROL.sign(CHECKPOINT.text.encode())),
        line(NAME, b"\x00" * 2424),
        line("witness.example", b"\x00" * 5),
    ],
    ids=[
        "another key under the name",
        "the key under another name",
        "a log's signature",
        "another kind",
        "x",
    ],
)
def test_cosignatures_of_unknown_witnesses_are_ignored(unknown: str) -> None:
    assert [cosignature.cosigner for cosignature in read(unknown, by(DAVE, BY_DAVE.name))] == [BY_DAVE]


@pytest.mark.parametrize(
    "wrong",
    [
        by(CAROL, NAME, checkpoint=replace(CHECKPOINT, size=6)),
        by(CAROL, NAME, checkpoint=replace(CHECKPOINT, root=b"\x08" * 32)),
        by(CAROL, NAME, checkpoint=replace(CHECKPOINT, origin="log.other.example")),
        line(NAME, cosigner_key_id(BY_CAROL) + b"\x00" * 72),
        line(NAME, cosigner_key_id(BY_CAROL) + CAROL.sign(CHECKPOINT.text.encode())),
        line(NAME, cosigner_key_id(BY_CAROL) + b"\x00"),
        line(NAME, cosigner_key_id(BY_CAROL) + b"\x00" * 2430),
    ],
    ids=["an older size", "another root", "another origin", "zeros", "no time", "short", "long"],
)
def test_an_invalid_cosignature_line_of_a_known_witness_is_refused(wrong: str) -> None:
    with refuses(ProofError, r"acme\.example/witness/carol"):
        read(by(DAVE, BY_DAVE.name), wrong)


@pytest.mark.parametrize("seconds", [1 << 63, (1 << 64) - 1, 253402300800])
def test_a_cosignature_dated_after_the_year_9999_is_refused(seconds: int) -> None:
    signature = CAROL.sign(f"cosignature/v1\ntime {seconds}\n{CHECKPOINT.text}".encode())
    with refuses(ProofError, "carol is dated after the year 9999"):
        read(line(NAME, cosigner_key_id(BY_CAROL) + seconds.to_bytes(8, "big") + signature))


def test_a_witness_that_cosigned_twice_counts_once_with_its_earlier_time() -> None:
    earlier = by(CAROL, NAME)
    later = by(CAROL, NAME, at=AT + timedelta(hours=1))
    assert read(later, earlier) == read(earlier, later) == (Cosignature(cosigner=BY_CAROL, at=AT),)


def test_two_keys_under_one_name_count_as_one_witness() -> None:
    both = (BY_CAROL, Cosigner(NAME, DAVE.public))
    assert len(read(by(CAROL, NAME), by(DAVE, NAME), witnesses=both)) == 1


def test_hundreds_of_lines_are_refused_before_any_is_verified() -> None:
    with refuses(ProofError, "at most 64 signatures"):
        read(*[by(CAROL, NAME)] * 300)


def test_a_far_future_time_is_parsed_even_where_fromtimestamp_fails(monkeypatch: pytest.MonkeyPatch) -> None:
    class WindowsDatetime(datetime):
        @classmethod
        def fromtimestamp(cls, *_: object, **__: object) -> NoReturn:
            raise OSError(22, "Invalid argument")

    late = datetime(4000, 1, 1, tzinfo=UTC)
    monkeypatch.setattr("quorumseal.proofs.log.cosignature.datetime", WindowsDatetime)
    assert [cosignature.at for cosignature in read(by(CAROL, NAME, at=late))] == [late]


def test_a_cosignature_dated_in_the_last_second_of_the_year_9999_is_accepted() -> None:
    last = datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)
    assert [cosignature.at for cosignature in read(by(CAROL, NAME, at=last))] == [last]
