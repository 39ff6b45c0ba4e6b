# SPDX-License-Identifier: Apache-2.0
"""The second key of a hybrid key, in Quorumseal's own key files and in separate second-key files."""

from collections.abc import Callable
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.mldsa import MLDSA44PrivateKey
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from quorumseal.keys.key_loader import add_second_key, create_key_file, open_key, read_public_key
from quorumseal.proofs.signatures.dsse import sign_payload
from quorumseal.proofs.signatures.keys import HybridPrivateKey
from tests.keys.harness import code_of, fail_if_prompted
from tests.keys.ssh import add_to_agent, make_key, run

BEGIN = b"-----BEGIN"


@pytest.mark.parametrize("passphrase", [None, pytest.param(b"secret", marks=pytest.mark.slow)])
def test_both_keys_are_standard_pkcs8_under_the_same_passphrase(
    tmp_path: Path, passphrase: bytes | None
) -> None:
    file = tmp_path / "key"
    made = create_key_file(str(file), passphrase)
    opened = open_key(str(file), (lambda: passphrase) if passphrase else fail_if_prompted)
    assert isinstance(made, HybridPrivateKey)
    assert sign_payload(b"x", opened).is_signed_by(made.public)
    assert file.read_bytes().count(b"BEGIN ENCRYPTED PRIVATE KEY") == (2 if passphrase else 0)
    second = load_pem_private_key(BEGIN + file.read_bytes().rpartition(BEGIN)[2], passphrase)
    assert isinstance(second, MLDSA44PrivateKey)
    assert second.public_key().public_bytes_raw() == made.second.raw


def test_a_second_key_is_random_and_an_existing_one_is_reused(tmp_path: Path) -> None:
    first = make_key(tmp_path / "id")
    (tmp_path / "other").mkdir()
    source = add_second_key(first, tmp_path)
    public = read_public_key(source)
    assert public.classical == read_public_key(first) != public
    assert Path(source).stat().st_mode & 0o777 == 0o600
    assert read_public_key(add_second_key(first, tmp_path)) == public
    assert add_second_key(source, tmp_path / "other") == source
    assert read_public_key(add_second_key(first, tmp_path / "other")).mldsa44 != public.mldsa44


def test_a_directory_with_both_files_can_be_moved(tmp_path: Path) -> None:
    (tmp_path / "old").mkdir()
    source = add_second_key(make_key(tmp_path / "old" / "id"), tmp_path / "old")
    public = read_public_key(source)
    (tmp_path / "old").rename(tmp_path / "new")
    assert open_key(str(tmp_path / "new" / Path(source).name), fail_if_prompted).public == public


def test_a_key_in_an_ssh_agent_signs_together_with_its_second_key(ssh_agent: Path) -> None:
    file = make_key(ssh_agent / "key", "ecdsa", "secret")
    add_to_agent(ssh_agent, "secret", file)
    source = add_second_key(f"ssh-agent:{run('ssh-add', '-l').split()[1]}", ssh_agent)
    public = read_public_key(source)
    assert public.is_hybrid
    assert sign_payload(b"x", open_key(source, fail_if_prompted)).is_signed_by(public)


def _other_second_pem(data: bytes, directory: Path) -> bytes:
    create_key_file(str(directory / "other"), None)
    return data.rpartition(BEGIN)[0] + BEGIN + (directory / "other").read_bytes().rpartition(BEGIN)[2]


@pytest.mark.parametrize("is_separate", [False, True])
@pytest.mark.parametrize(
    "damage",
    [
        lambda data, _: data.rpartition(BEGIN)[0],
        lambda data, _: data[:-40],
        lambda data, _: data[:30],
        lambda data, _: data.replace(b"sha256:", b"sha256:0"),
        _other_second_pem,
    ],
    ids=["second key cut off", "truncated", "only the first line", "bad digest", "other second key"],
)
def test_a_damaged_second_key_is_an_error_with_no_fallback_to_the_classical_key(
    tmp_path: Path, damage: Callable[[bytes, Path], bytes], *, is_separate: bool
) -> None:
    create_key_file(str(tmp_path / "key"), None, is_hybrid=not is_separate)
    file = Path(add_second_key(str(tmp_path / "key"), tmp_path))
    file.write_bytes(damage(file.read_bytes(), tmp_path))
    assert code_of(lambda: open_key(str(file), fail_if_prompted)) == "key.second_key"


def test_a_lost_or_empty_second_key_file_is_reported_as_such(tmp_path: Path) -> None:
    file = Path(add_second_key(make_key(tmp_path / "id"), tmp_path))
    file.write_bytes(b"")
    assert code_of(lambda: open_key(str(file), fail_if_prompted)) == "key.second_key"
    file.unlink()
    assert code_of(lambda: open_key(str(file), fail_if_prompted)) == "key.second_key"
    assert code_of(lambda: read_public_key(str(file))) == "key.second_key"


def test_a_second_key_file_that_names_itself_is_refused(tmp_path: Path) -> None:
    file = Path(add_second_key(make_key(tmp_path / "id"), tmp_path))
    file.write_text(file.read_text().replace("First key: id", f"First key: {file.name}"))
    assert code_of(lambda: open_key(str(file), fail_if_prompted)) == "key.unusable"
