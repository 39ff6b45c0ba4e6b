# SPDX-License-Identifier: Apache-2.0
"""Fuzzes the unpacking of the archive that ``release-key sign --script`` receives, without the sandbox."""

import io
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace
from typing import Any, Final
from unittest.mock import Mock, patch

from quorumseal.errors import UserFacingError
from signer_agent.release_key.platform_signing import unpacker
from signer_agent.release_key.platform_signing.archive import ArchiveReader
from signer_agent.release_key.platform_signing.signing import _extract_approved_files
from tests.fuzz.target import Target, check_honest, check_shown
from tests.fuzz.targets.archives import with_checksums
from tests.harness.documents import START, request, subject
from tests.harness.in_memory_org import POLICY
from tests.signer_agent.inspection.archives import entry, tar

_FILES: Final = {"a.tgz": b"a", "b/c.deb": b"c"}
_APPROVED: Final = request("rita", POLICY, START, artifacts=tuple(subject(*file) for file in _FILES.items()))


def _unpack(archive: bytes) -> tuple[bytes, int]:
    """Return the unpacker's output and exit code. An exception would only terminate its process."""
    system = Mock(stdin=Mock(buffer=io.BytesIO(archive)), stdout=Mock(buffer=io.BytesIO()))
    code = 1
    with patch.multiple(unpacker, sys=system, signal=Mock(), resource=Mock()), suppress(Exception):
        unpacker.main()
        code = 0
    return system.stdout.buffer.getvalue(), code


def take_files(data: bytes) -> bool:
    """Unpack an archive. If the first byte is odd, the rest is the output of a compromised unpacker."""
    told, code = (data[1:], 0) if sum(data[:1]) % 2 else _unpack(with_checksums(data[1:]))
    child: Any = SimpleNamespace(wait=lambda: code)
    incoming = ArchiveReader(child, io.BytesIO(told))
    with TemporaryDirectory() as place:
        (directory := Path(place, "a/b")).mkdir(parents=True)
        try:
            incoming.read_document()
            incoming.read_document()
            copies = _extract_approved_files(incoming, _APPROVED, directory)
        except UserFacingError as error:
            check_shown(error.reason)
            return False
        check_honest({name: path.read_bytes() for name, path in copies.items()} == _FILES, copies)
        written = {*filter(Path.is_file, Path(place).rglob("*"))}
        check_honest(written == {path for path in copies.values() if directory in path.parents}, written)
    return True


def archives() -> list[bytes]:
    documents = entry("bundle", "{}") + entry("status.json", "{}")
    plain = tar(documents, entry("./", kind=b"5"), entry("./a.tgz", "a"), entry("./b/c.deb", "c"))
    with_pax = tar(documents, entry("a.tgz", "a"), entry("c", "c", pax={"path": "b/c.deb", "size": "1"}))
    return [b"0" + plain, b"0" + with_pax, b"1" + _unpack(plain)[0]]


TARGETS: Final = {"signing": Target(take_files, archives)}
