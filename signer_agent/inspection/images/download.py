# SPDX-License-Identifier: Apache-2.0
"""Downloads the layers of images in a child process, and shows the progress.

A layer gets its final name only after it has matched its digest, so neither an interruption nor a full disk
can leave a damaged layer in the cache. No layer is unpacked here.
"""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES, Document, read_file, write_file
from quorumseal.proofs.strict_json.objects import Digest, JsonObject
from quorumseal.terminal.status_line import STATUS_LINE
from signer_agent.inspection.child_process import run_worker
from signer_agent.inspection.images.lookup import (
    REGISTRY_VARIABLES,
    WORKER_FAILED,
    ImageLookupFailure,
    ImageQuery,
)

_BASE_SECONDS: Final = 60
_MIN_BYTES_PER_SECOND: Final = 1 << 19
"""The registry client already gives up on a layer that arrives at less than twice this rate."""
_WORKER: Final = "signer_agent.inspection.images.download_worker"


class LayerDownload(JsonObject):
    """A layer to download from one of the addresses of its image."""

    digest: Digest
    size: int
    image: ImageQuery
    path: str
    draft: str
    """The file that receives the bytes until they have been checked."""


class LayerDownloads(Document):
    """The request that the download worker reads from its standard input."""

    TYPE = "https://quorumseal.dev/wanted-layers/v1"

    layers: tuple[LayerDownload, ...]

    @property
    def max_seconds(self) -> int:
        return _BASE_SECONDS + sum(layer.size for layer in self.layers) // _MIN_BYTES_PER_SECOND


class LayerResult(JsonObject):
    """The result of one download, which succeeded unless there is a ``failure``."""

    failure: ImageLookupFailure | None = None


class LayerResults(Document):
    """The response that the download worker writes to its standard output, in the order of the layers."""

    TYPE = "https://quorumseal.dev/downloaded-layers/v1"

    results: tuple[LayerResult, ...]


def download(layers: Sequence[LayerDownload]) -> tuple[LayerResult, ...]:
    """Return one result for each layer. A failure is reported in the result instead of raised."""
    wanted = LayerDownloads(layers=tuple(layers))
    STATUS_LINE.show(lambda: _describe_progress(layers))
    try:
        with suppress(QuorumsealError):
            response = run_worker(
                _WORKER,
                write_file(wanted),
                max_bytes=MAX_DOCUMENT_BYTES,
                max_seconds=wanted.max_seconds + _BASE_SECONDS,
                variables=REGISTRY_VARIABLES,
            )
            results = read_file(response, LayerResults).results
            if len(results) == len(layers):
                return results
        return (LayerResult(failure=WORKER_FAILED),) * len(layers)
    finally:
        STATUS_LINE.finish()
        for layer in layers:
            with suppress(OSError):
                Path(layer.draft).unlink()


def _describe_progress(layers: Sequence[LayerDownload]) -> str:
    done = 0
    for layer in layers:
        for path in layer.draft, layer.path:
            with suppress(OSError):
                done += Path(path).stat().st_size

    total = sum(layer.size for layer in layers)
    return f"Downloading layers: {done / 1e6:,.0f} of {total / 1e6:,.0f} MB. --no-layers skips them"
