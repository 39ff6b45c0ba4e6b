# SPDX-License-Identifier: Apache-2.0
"""Tests which files a status file may replace."""

import json
from collections.abc import Callable

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import write_file
from quorumseal.kernel.status_file import open_status
from quorumseal.system.output_files import is_replaceable_status
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log
from tests.harness.other_files import OTHER_FILES, status_of_another_organization


@pytest.fixture
def org() -> InMemoryOrg:
    org = InMemoryOrg()
    org.release()
    return org


def roots_of(org: InMemoryOrg) -> tuple[str, ...]:
    return open_status(org.status_file(), org.trust).roots


@pytest.mark.parametrize(
    "damage",
    [
        pytest.param(lambda _: b"", id="empty"),
        pytest.param(lambda data: data[:5], id="truncated in its type"),
        pytest.param(lambda data: data[:1000], id="truncated"),
        pytest.param(lambda data: data[: data.index(b"}") + 1], id="truncated after a brace"),
        pytest.param(lambda data: bytes(len(data)), id="zeroed"),
        pytest.param(lambda data: bytes(512) + data[512:], id="first block zeroed"),
        pytest.param(lambda data: bytes(len(data) - 400) + data[-400:], id="all but the end zeroed"),
        pytest.param(
            lambda data: json.dumps(dict(reversed(json.loads(data).items()))).encode(), id="reordered"
        ),
        pytest.param(lambda data: b"\xff" * 512 + data[512:], id="first block overwritten"),
        pytest.param(lambda data: data + b"more", id="extended"),
        pytest.param(lambda data: data.replace(b"file/v1", b"file/v2")[:-1], id="another version"),
        pytest.param(lambda data: json.dumps(json.loads(data), indent=2).encode("utf-8-sig"), id="edited"),
    ],
)
def test_a_damaged_status_file_is_replaced(org: InMemoryOrg, damage: Callable[[bytes], bytes]) -> None:
    assert is_replaceable_status(damage(org.status_file()), roots_of(org))


@pytest.mark.slow
def test_no_changed_bit_keeps_a_status_file_from_being_replaced(org: InMemoryOrg) -> None:
    status = org.status_file()
    roots = roots_of(org)
    for position in range(len(status)):
        damaged = bytearray(status)
        damaged[position] ^= 1 << position % 8
        assert is_replaceable_status(bytes(damaged), roots), position


def test_a_status_file_is_replaced_across_a_new_log_and_a_new_root(org: InMemoryOrg) -> None:
    earlier = org.status_file()
    earlier_roots = roots_of(org)
    root = replace(org.state.root, previous=org.state.root.digest)
    org.change(root=root, log=witnessed_log(origin="log.acme.example/2"))
    org.release("2.0")

    assert len(roots_of(org)) == 2
    assert is_replaceable_status(earlier, roots_of(org))
    assert is_replaceable_status(org.status_file(), earlier_roots)


@pytest.mark.parametrize("name", OTHER_FILES)
def test_a_status_file_replaces_no_file_of_another_kind(org: InMemoryOrg, name: str) -> None:
    assert not is_replaceable_status(OTHER_FILES[name], roots_of(org))


def test_a_status_file_replaces_neither_a_trust_file_nor_a_bundle(org: InMemoryOrg) -> None:
    assert not is_replaceable_status(write_file(org.trust), roots_of(org))
    assert not is_replaceable_status(org.bundle(org.release("2.0")), roots_of(org))


def test_the_status_file_of_another_organization_is_not_replaced(org: InMemoryOrg) -> None:
    other = status_of_another_organization()
    assert not is_replaceable_status(other, roots_of(org))
    assert not is_replaceable_status(json.dumps(json.loads(other), indent=2).encode(), roots_of(org))
