# SPDX-License-Identifier: Apache-2.0
"""Tests that only the authority's signature proves a time, and that each defect has its own error."""

import random
import warnings
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from cryptography.x509.oid import ExtendedKeyUsageOID

from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.interop import der
from quorumseal.interop.rfc3161 import (
    MAX_RESPONSE_BYTES,
    build_request,
    load_root,
    open_timestamp_response,
)
from tests.timestamps.authorities import (
    FakeAuthority,
    KeyAndCertificate,
    RealAuthority,
    certify,
    openssl_needed,
    tst_info,
)

pytestmark = openssl_needed
MESSAGE = b"the bytes of an approval"
AT = datetime(2026, 11, 20, 14, 0, 1, 250000, tzinfo=UTC)
NONCE = 0xC0FFEE
SHA512 = bytes.fromhex("300d06096086480165030402030500")


class Authorities(Frozen, kw_only=False):
    directory: Path
    real: RealAuthority
    lying: FakeAuthority
    other: FakeAuthority

    def signer(self, name: str, **how: object) -> KeyAndCertificate:
        return certify(self.directory, name, self.lying.root, **how)  # type: ignore[arg-type]


@pytest.fixture(scope="module")
def world(tmp_path_factory: pytest.TempPathFactory) -> Authorities:
    directory = tmp_path_factory.mktemp("authorities")
    (directory / "other").mkdir()
    return Authorities(
        directory, RealAuthority(directory), FakeAuthority(directory), FakeAuthority(directory / "other")
    )


def proved(world: Authorities, token: bytes, nonce: int | None = None) -> datetime | str:
    """Return the verified time, or the error code."""
    answer = der.encode_der(der.SEQUENCE, bytes.fromhex("3003020100") + token)
    try:
        return open_timestamp_response(answer, MESSAGE, world.lying.root.certificate, nonce=nonce).latest
    except UserFacingError as error:
        return error.code_and_cause


def test_a_response_from_a_real_timestamp_authority_verifies_with_its_certificate_chain(
    tmp_path: Path,
) -> None:
    real, before = RealAuthority(tmp_path, chain=True), datetime.now(UTC)
    request = build_request(MESSAGE)
    assert request.nonce not in (None, build_request(MESSAGE).nonce)
    answer = real.answer(request.as_bytes())
    stamp = open_timestamp_response(answer, MESSAGE, real.root.certificate, nonce=request.nonce)
    assert before + timedelta(seconds=1) < stamp.latest < datetime.now(UTC) + timedelta(seconds=2)
    assert open_timestamp_response(stamp.answer, MESSAGE, real.root.certificate) == stamp


def test_an_intermediate_certificate_is_used_only_if_the_token_includes_it(
    world: Authorities,
) -> None:
    middle = world.signer("middle", timestamps=None)
    signer = certify(world.directory, "below", middle)
    token = world.lying.sign(tst_info(MESSAGE, AT), "-certfile", middle.pem, signer=signer)
    assert proved(world, token) == AT
    alone = world.lying.sign(tst_info(MESSAGE, AT), signer=signer)
    assert proved(world, alone) == "timestamp.invalid authority"


@pytest.mark.parametrize(
    ("at", "accuracy", "latest"),
    [
        (b"20261120140001Z", timedelta(0), AT.replace(microsecond=0)),
        (b"20261120140001.25Z", timedelta(0), AT),
        (b"20261120140001.000001Z", timedelta(0), AT.replace(microsecond=1000)),
        (b"20261120140001.25Z", timedelta(seconds=60), AT + timedelta(seconds=60)),
        (b"20261120140001.25Z", timedelta(milliseconds=500), AT + timedelta(milliseconds=500)),
        (b"20261120140001.25Z", timedelta(hours=1), AT + timedelta(hours=1)),
    ],
)
def test_a_timestamp_proves_the_latest_time_within_its_accuracy(
    world: Authorities, at: bytes, accuracy: timedelta, latest: datetime
) -> None:
    token = world.lying.sign(tst_info(MESSAGE, at, accuracy=accuracy))
    assert proved(world, token) == latest


Bad = Callable[[Authorities], bytes]


def told(**how: object) -> Bad:
    return lambda w: w.lying.sign(tst_info(MESSAGE, AT, **how))  # type: ignore[arg-type]


def timed(text: bytes) -> Bad:
    return lambda w: w.lying.sign(tst_info(MESSAGE, text))


def by(name: str, **how: object) -> Bad:
    return lambda w: w.lying.sign(tst_info(MESSAGE, AT), signer=w.signer(name, **how))


def good(w: Authorities) -> bytes:
    return w.lying.token(MESSAGE, AT)


def changed(old: bytes, new: bytes) -> Bad:
    return lambda w: good(w).replace(old, new)


def two_signers(w: Authorities) -> bytes:
    second = w.signer("second")
    return w.lying.sign(tst_info(MESSAGE, AT), "-signer", second.pem, "-inkey", second.secret)


def by_nobody(w: Authorities) -> bytes:
    content = good(w)
    content_type, signed = der.read_der_elements(der.read_der_element(content, der.SEQUENCE))
    fields = der.read_der_elements(der.read_der_element(signed.content, der.SEQUENCE))
    inner = b"".join(der.encode_der(*element) for element in fields[:-1]) + der.encode_der(
        fields[-1].tag, b""
    )
    return der.encode_der(
        der.SEQUENCE,
        der.encode_der(*content_type) + der.encode_der(signed.tag, der.encode_der(der.SEQUENCE, inner)),
    )


def crowded(w: Authorities) -> bytes:
    kind, signed = der.read_sequence(good(w))
    parts = (
        der.encode_der(tag, content * (9 if tag == 0xA0 else 1))
        for tag, content in der.read_sequence(signed.content)
    )
    inner = der.encode_der(signed.tag, der.encode_der(der.SEQUENCE, b"".join(parts)))
    return der.encode_der(der.SEQUENCE, der.encode_der(*kind) + inner)


def roundabout(w: Authorities) -> bytes:
    """Return a token whose certificate chain reaches the right root through six intermediates."""
    above, files = w.lying.root, []
    for number in range(6):
        above = certify(w.directory, f"step{number}", above, timestamps=None)
        files.append(above.pem.read_text())
    (w.directory / "steps.pem").write_text("".join(files))
    signer = certify(w.directory, "last", above)
    return w.lying.sign(tst_info(MESSAGE, AT), "-certfile", w.directory / "steps.pem", signer=signer)


BAD: dict[str, tuple[Bad, str]] = {
    "nothing": (lambda _: b"", "timestamp.invalid malformed"),
    "no DER": (lambda _: b"\xff" * 64, "timestamp.invalid malformed"),
    "another document": (lambda w: w.lying.root.pem.read_bytes(), "timestamp.invalid malformed"),
    "cut short": (lambda w: good(w)[:-1], "timestamp.invalid malformed"),
    "trailing byte": (lambda w: good(w) + b"\0", "timestamp.invalid malformed"),
    "too large": (told(nonce=256**MAX_RESPONSE_BYTES), "timestamp.invalid malformed"),
    "other bytes": (lambda w: w.lying.token(b"another approval", AT), "timestamp.invalid imprint"),
    "another hash function": (told(algorithm=SHA512), "timestamp.invalid algorithm"),
    "signed over SHA-1": (
        lambda w: w.lying.sign(tst_info(MESSAGE, AT), "-md", "sha1"),
        "timestamp.invalid algorithm",
    ),
    "no time": (timed(b"20261320140001Z"), "timestamp.invalid malformed"),
    "local time": (timed(b"20261120140001"), "timestamp.invalid malformed"),
    "time with zeros at its end": (timed(b"20261120140001.250Z"), "timestamp.invalid malformed"),
    "finer than microseconds": (timed(b"20261120140001.1234567Z"), "timestamp.invalid malformed"),
    "hardly accurate": (told(accuracy=timedelta(hours=1, seconds=1)), "timestamp.invalid malformed"),
    "accurate to ages": (told(accuracy=timedelta(days=10**8)), "timestamp.invalid malformed"),
    "nine certificates": (crowded, "timestamp.invalid malformed"),
    "unreadable names": (changed(b"lying-tsa", b"\xff" * 9), "timestamp.invalid authority"),
    "two signatures": (two_signers, "timestamp.invalid malformed"),
    "no signature": (by_nobody, "timestamp.invalid malformed"),
    "without certificates": (
        lambda w: w.lying.sign(tst_info(MESSAGE, AT), "-nocerts"),
        "timestamp.invalid authority",
    ),
    "by another authority of the same name": (
        lambda w: w.other.token(MESSAGE, AT),
        "timestamp.invalid authority",
    ),
    "a path that is too long": (roundabout, "timestamp.invalid authority"),
    "certificate expired by then": (by("old", until=AT - timedelta(seconds=1)), "timestamp.invalid expired"),
    "certificate not valid yet": (by("young", since=AT + timedelta(seconds=1)), "timestamp.invalid expired"),
    "certificate for anything": (by("plain", timestamps=False), "timestamp.invalid purpose"),
    "purpose not critical": (by("meek", critical=False), "timestamp.invalid purpose"),
    "certificate for more than timestamps": (
        by("busy", also=[ExtendedKeyUsageOID.CODE_SIGNING]),
        "timestamp.invalid purpose",
    ),
    "another time": (changed(b"20261120140001.25Z", b"20251120140001.25Z"), "timestamp.invalid signature"),
    "issued by what is no authority": (
        lambda w: w.lying.sign(
            tst_info(MESSAGE, AT),
            "-certfile",
            w.lying.signer.pem,
            signer=certify(w.directory, "leaf", w.lying.signer),
        ),
        "timestamp.invalid signature",
    ),
}  # fmt: skip


@pytest.mark.slow
@pytest.mark.parametrize("case", BAD)
def test_each_kind_of_invalid_token_is_refused_with_its_own_error_code(world: Authorities, case: str) -> None:
    make, error = BAD[case]
    assert proved(world, make(world)) == error


@pytest.mark.slow
def test_a_token_with_a_changed_byte_never_verifies_with_a_different_time(world: Authorities) -> None:
    """What nobody signed (versions, the order of certificates) may differ; what it proves may not."""
    token, randomness = good(world), random.Random(3161)
    for _ in range(300):
        other = bytearray(token)
        other[randomness.randrange(len(token))] = randomness.randrange(256)
        found = proved(world, bytes(other))
        assert found == AT or isinstance(found, str)


def test_a_negative_serial_number_is_refused_without_a_librarys_warning(world: Authorities) -> None:
    number = world.lying.signer.certificate.serial_number
    serial = number.to_bytes(number.bit_length() // 8 + 1)
    with warnings.catch_warnings(record=True) as said:
        warnings.simplefilter("always")
        assert (
            proved(world, good(world).replace(serial, b"\x80" + serial[1:])) == "timestamp.invalid malformed"
        )
    assert not said


def test_a_response_with_a_wrong_or_missing_nonce_is_refused(world: Authorities) -> None:
    answer = told(nonce=NONCE)(world)
    assert proved(world, answer, NONCE) == AT
    assert proved(world, answer, NONCE + 1) == proved(world, good(world), NONCE) == "timestamp.invalid nonce"


def test_a_rejection_by_the_timestamp_authority_is_reported(world: Authorities) -> None:
    question = (
        build_request(MESSAGE).as_bytes().replace(bytes.fromhex("0402010500"), bytes.fromhex("0402030500"))
    )
    with pytest.raises(UserFacingError, match="rejected the request"):
        open_timestamp_response(world.real.answer(question), MESSAGE, world.real.root.certificate)


def test_a_pinned_authority_file_must_contain_exactly_one_root_certificate(world: Authorities) -> None:
    pem, file = world.lying.root.pem.read_text(), world.directory / "pinned.pem"
    assert load_root(str(world.lying.root.pem)) == world.lying.root.certificate
    for text in ("", "no certificate", world.lying.signer.pem.read_text(), pem + pem):
        file.write_text(text)
        with pytest.raises(UserFacingError, match="exactly one root certificate"):
            load_root(str(file))


@pytest.mark.parametrize("size", [0, 1, 127, 128, 255, 256, 65535, 65536])
def test_a_der_element_of_any_size_round_trips(size: int) -> None:
    element = der.DerElement(der.OCTET_STRING, b"x" * size)
    assert der.read_der_elements(der.encode_der(*element)) == [element]
    assert der.read_der_element(der.encode_der(*element), der.OCTET_STRING) == element.content


@pytest.mark.parametrize(
    "data",
    [
        b"\x04",
        b"\x04\x01",
        b"\x04\x80\x00\x00",
        b"\x04\x81\x01x",
        b"\x04\x82\x00\x80" + b"x" * 128,
        b"\x04\x85\x01\x00\x00\x00\x00",
        b"\x04\x84\x01",
        b"\x1f\x01\x00",
        b"\x04\x00\x04\x00",
        b"\x02\x01\x00",
        b"",
    ],
)
def test_input_that_is_not_exactly_one_valid_der_element_is_refused(data: bytes) -> None:
    with pytest.raises(ValueError, match="expected"):
        der.read_der_element(data, der.OCTET_STRING)
