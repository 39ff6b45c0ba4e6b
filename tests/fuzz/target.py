# SPDX-License-Identifier: Apache-2.0
"""The interface of a fuzz target, the list of all targets, common oracles, and corpus storage."""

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
"""Seed inputs that cannot be regenerated with the same bytes, because their signatures are randomized."""
MODULES: Final = {
    "verifier": "bundle status",
    "archives": "archives",
    "layers": "layers",
    "documents": "trust checkpoints signatures keys texts",
    "log": "log statements passkeys policy copies",
    "wire": "invitations call-tokens transfers messages",
    "servers": "http images job-tokens",
    "registries": "registries",
    "subprocess_output": "children",
    "download_locations": "places",
    "peer_responses": "neighbors",
    "threshold_messages": "shares backups",
    "coordinator_responses": "answers",
    "threshold_rounds": "tasks replies",
    "phone": "phone",
    "builds": "evidence provenance sboms",
    "coordinator": "calls routes",
    "packs": "packs",
    "diffs": "diffs",
    "signing": "signing",
    "services": "services",
    "comparisons": "comparisons",
    "bundle_consumers": "uses",
    "outputs": "outputs",
}
"""The targets in each module of ``targets``. Modules are imported late, so that atheris can instrument them.
"""
NAMES: Final = {name: module for module, names in MODULES.items() for name in names.split()}
GO_TARGETS: Final = {
    **{
        name: ("rules", f"Fuzz{name.title()}")
        for name in ("bundle", "status", "trust", "checkpoints", "signatures", "texts")
    },
    "json": ("strictjson", "FuzzWhatIsAcceptedMeansTheSameToGo"),
}
"""The Go package and fuzz function for each target of the Go verifier."""
MARKUP: Final = "<zz zz'zz zz\"zz"
"""Markup for seed inputs. If any part of it appears in a page, untrusted text was not escaped."""
_CONTROL: Final = re.compile("[\0-\x1f\x7f-\x9f\u202a-\u202e\u2066-\u2069\ud800-\udfff]")


class Target(Frozen, kw_only=False):
    """A parser under test, together with its oracle and its seed inputs."""

    read: Callable[[bytes], bool]
    """Parses an input, and returns False if it causes a documented error. Any exception indicates a bug."""
    seeds: Callable[[], Iterable[bytes]]
    blocks: Callable[[], Iterable[object]] = tuple
    """Returns the code blocks that the last input executed in another process, which atheris cannot trace."""
    seconds: Callable[[], float] = time.process_time
    """Returns the CPU time used so far, including the time of any such process."""


class FalseAcceptanceError(AssertionError):
    """A parser accepted something that no honest party produced."""


def check_honest(is_honest: object, said: object) -> None:
    """Raise ``FalseAcceptanceError``, with ``said`` as its details, unless ``is_honest`` is true."""
    if not is_honest:
        raise FalseAcceptanceError(said)


def check_shown(*lines: str) -> None:
    """Check that the lines contain no characters that could manipulate a terminal's display."""
    for line in lines:
        check_honest(not _CONTROL.search(line), ascii(line))


def check_escaped(page: bytes) -> None:
    """Check that the HTML page contains no unescaped part of ``MARKUP``."""
    for word in MARKUP.split():
        check_honest(word.encode() not in page, word)


def refusing(read: Callable[[bytes], None], *errors: type[Exception]) -> Callable[[bytes], bool]:
    """Wrap a parser in a function that returns whether the parser accepted its input.

    The exceptions in ``errors``, by default ``QuorumsealError``, count as a rejection. All others propagate.
    """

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
    """Store the inputs in one archive, where their similarity allows about 20-fold compression."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for data in sorted(set(inputs)):
            info = tarfile.TarInfo(name_of(data))
            info.size = len(data)
            archive.addfile(info, io.BytesIO(data))
    (CORPUS / f"{name}.tar.gz").write_bytes(gzip.compress(packed.getvalue(), mtime=0))


def name_of(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()[:16]
