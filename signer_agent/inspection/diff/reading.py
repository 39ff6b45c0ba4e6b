# SPDX-License-Identifier: Apache-2.0
"""Reads the contents of a package's files for the diff, in batches that limit the use of memory."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from quorumseal.frozen import Frozen
from signer_agent.inspection.contents.sandboxed_reader import read_contents, read_layer_contents
from signer_agent.inspection.inventory import ContainedFile, Inventory

MAX_BATCH_BYTES: Final = 24 << 20
"""How much is read in one pass over a package. The result has to fit in the answer of a sandboxed process."""


class Package(Frozen, kw_only=False):
    """An artifact and its inventory."""

    name: str
    inventory: Inventory
    path: str | None
    """The location of the artifact, or None if only its cached inventory is available."""
    layer_paths: tuple[str, ...] = ()
    """For a platform of an image, the locations of its layers."""

    def read(self, files: Iterable[ContainedFile | None], until: float) -> Mapping[str, bytes]:
        """Return the contents of files by their digests, except those that could not be read."""
        wanted = [file for file in files if file]
        if self.path:
            return read_contents(self.path, self.name, wanted, until=until)

        contents = dict[str, bytes]()
        for number, path in enumerate(self.layer_paths):
            in_layer = [file for file in wanted if file.layer == number]
            contents |= read_layer_contents(path, in_layer, until=until)
        return contents


def split_into_batches[T](items: Iterable[T], size_of: Callable[[T], int]) -> Iterator[list[T]]:
    """Yield the items in their order, in groups that can be read in one pass."""
    batch = list[T]()
    total = 0
    for item in items:
        size = size_of(item)
        if total + size > MAX_BATCH_BYTES:
            yield batch
            batch = []
            total = 0

        batch.append(item)
        total += size

    if batch:
        yield batch
