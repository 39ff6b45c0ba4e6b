# SPDX-License-Identifier: Apache-2.0
"""The entry point of the child process that downloads the layers of images.

The process reads ``LayerDownloads`` from standard input and writes ``LayerResults`` to standard output.
"""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path

from quorumseal.kernel.documents import read_file, write_file
from quorumseal.oci.errors import ImageError
from quorumseal.oci.registry import Repository
from signer_agent.inspection.images.download import LayerDownload, LayerDownloads, LayerResult, LayerResults
from signer_agent.inspection.images.lookup import ImageQuery
from signer_agent.inspection.images.lookup_worker import as_failure, open_repository


def download_all(wanted: LayerDownloads) -> Iterator[LayerResult]:
    """Download each layer from the first address of its image that has not failed yet."""
    errors = dict[str, ImageError]()

    @cache
    def connect(image: ImageQuery, address: str) -> Repository:
        return open_repository(address, image.registries, wanted.max_seconds)

    for layer in wanted.layers:
        for address in layer.image.addresses:
            # A registry that stalls would otherwise cost its timeout once for each layer.
            if address in errors:
                continue
            try:
                _save_layer(connect(layer.image, address), layer)
            except ImageError as error:
                errors[address] = error
            else:
                yield LayerResult()
                break
        else:
            yield LayerResult(failure=as_failure(errors[layer.image.address]))


def _save_layer(repository: Repository, layer: LayerDownload) -> None:
    draft = Path(layer.draft)

    def write(chunk: bytes) -> None:
        with _reporting_disk_errors(draft.parent):  # The HTTP client would blame an OSError on the network.
            file.write(chunk)

    with _reporting_disk_errors(draft.parent):
        with draft.open("wb") as file:
            repository.copy_layer(layer.digest, layer.size, write)
        draft.replace(layer.path)


@contextmanager
def _reporting_disk_errors(cache: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        reason = f"a layer could not be saved: {error.strerror}"
        raise ImageError("service.failed", reason, f"Free up disk space for {cache}.") from None


def main() -> None:
    """Download the layers, and report the results."""
    wanted = read_file(sys.stdin.buffer.read(), LayerDownloads)
    sys.stdout.buffer.write(write_file(LayerResults(results=tuple(download_all(wanted)))))


if __name__ == "__main__":
    main()
