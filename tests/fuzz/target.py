# SPDX-License-Identifier: Apache-2.0
"""What a target is, which there are, and how its corpus is kept."""

import gzip
import hashlib
import io
import re
import tarfile
import time
from collections.abc import Callable, Iterable
from importlib import import_module
from pathlib import Path
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import Frozen

CORPUS: Final = Path(__file__).parent / "corpus"
SEEDS: Final = Path(__file__).parent / "seeds"
"""What cannot be made again with the same bytes, since it is signed with randomness."""
MODULES: Final = {
    "verifier": "bundle status",
    "archives": "archives",
    "documents": "trust checkpoints signatures keys texts",
    "log": "log statements passkeys policy copies",
    "wire": "invitations call-tokens transfers messages",
    "servers": "http images timestamps job-tokens",
    "registries": "registries",
    "children": "children",
    "places": "places",
    "neighbors": "neighbors",
    "shares": "shares",
    "answers": "answers",
    "rounds": "rounds",
    "phone": "phone",
    "builds": "evidence provenance",
    "coordinator": "calls routes",
    "packs": "packs",
    "diffs": "diffs",
    "signing": "signing",
    "services": "services",
    "comparisons": "comparisons",
    "uses": "uses",
    "outputs": "outputs",
}
"""Each in ``targets``, with its targets.  They are loaded late, so that atheris can change their code."""
NAMES: Final = {name: module for module, names in MODULES.items() for name in names.split()}
GO_TARGETS: Final = {
    **{
        name: ("rules", f"Fuzz{name.title()}")
        for name in ("bundle", "status", "trust", "checkpoints", "signatures", "texts")
    },
    "json": ("strictjson", "FuzzWhatIsAcceptedMeansTheSameToGo"),
}
"""The package and the function of each."""
MARKUP: Final = "<zz zz'zz zz\"zz"
"""For seeds.  No page has any word of it, unless foreign text was not escaped."""
_CONTROL: Final = re.compile("[\0-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff]")


class Target(Frozen, kw_only=False):
    """A reader with its oracle."""

    read: Callable[[bytes], bool]
    """Whether the bytes were accepted; False after the documented error.  Any exception is a defect."""
    seeds: Callable[[], Iterable[bytes]]
    blocks: Callable[[], Iterable[object]] = tuple
    """Those that the last input ran in another process, where Python sees no branches."""
    seconds: Callable[[], float] = time.process_time
    """The processor time so far, also of such a process."""


class FalseAcceptanceError(AssertionError):
    """A reader took bytes for something that nobody honest has said."""


def check_honest(is_honest: object, said: object) -> None:
    if not is_honest:
        raise FalseAcceptanceError(said)


def check_shown(*lines: str) -> None:
    for line in lines:
        check_honest(not _CONTROL.search(line), ascii(line))


def check_escaped(page: bytes) -> None:
    for word in MARKUP.split():
        check_honest(word.encode() not in page, word)


def refusing(read: Callable[[bytes], None], *errors: type[Exception]) -> Callable[[bytes], bool]:
    """Return whether a reader accepts; it refuses with a ``QuorumsealError``, unless other errors are documented."""

    failures = errors or (QuorumsealError,)

    def accepts(data: bytes) -> bool:
        try:
            read(data)
        except failures:
            return False
        return True

    return accepts


def load_target(name: str) -> Target:
    target: Target = import_module(f"tests.fuzz.targets.{NAMES[name]}").TARGETS[name]
    return target


def read_corpus(name: str) -> list[bytes]:
    if not (path := CORPUS / f"{name}.tar.gz").exists():
        return []
    with tarfile.open(path) as archive:
        return [file.read() for info in archive if (file := archive.extractfile(info))]


def write_corpus(name: str, inputs: Iterable[bytes]) -> None:
    """The inputs are much alike, so together they take a twentieth of the room."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for data in sorted(set(inputs)):
            info = tarfile.TarInfo(name_of(data))
            info.size = len(data)
            archive.addfile(info, io.BytesIO(data))
    (CORPUS / f"{name}.tar.gz").write_bytes(gzip.compress(packed.getvalue(), mtime=0))


def name_of(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:16]
