# SPDX-License-Identifier: Apache-2.0
"""The progress records that the ``ReleaseExporter`` stores in the coordinator's database."""

from collections.abc import Callable
from datetime import datetime
from typing import Final

from coordinator.publishing.release_scans import Scan
from quorumseal.kernel.documents import Document, read_file, write_file
from quorumseal.proofs.strict_json.objects import Digest
from quorumseal.record.awaited_holders import AwaitedHolder
from quorumseal.release_key import DIRECTORY

CURSOR_KEY: Final = "agenda"
"""The database key under which the ``ExportCursor`` is stored."""


class ExportCursor(Document):
    """The log position that the exporter has reached, and the releases that it still has to process."""

    TYPE = "https://quorumseal.dev/agenda/v1"

    position: int = 0
    due: tuple[str, ...] = ()
    scans: tuple[Scan, ...] = ()
    """The releases that are not yet in ``due``."""
    acceptances: frozenset[Digest] | None = None
    """The value of ``ReleaseExporter.acceptances`` when the last scan for refused releases was queued."""


class ExportRecord(Document):
    """Records that the exporter has started to publish files for a release, and whether it has finished."""

    TYPE = "https://quorumseal.dev/exported/v1"

    request: Digest
    key: str
    """The ID of the product's release key, if it has one. After a change, the release is signed again."""
    is_done: bool = False
    published_at: datetime | None = None
    """When the files were published, if there were any."""
    awaited: tuple[AwaitedHolder, ...] | None = None
    """The key share holders because of which the last attempt failed."""


def find_export(get_value: Callable[[str, str], bytes | None], release: str) -> ExportRecord | None:
    """Return the record for a release, or None if no signatures have been published for it."""
    stored = get_value(DIRECTORY, f"release {release}")
    return None if stored is None else read_file(stored, ExportRecord)


def store_export(
    put_value: Callable[[str, str, bytes | None], None], release: str, record: ExportRecord | None
) -> None:
    """Store the record for a release, or delete the record if ``record`` is None."""
    put_value(DIRECTORY, f"release {release}", None if record is None else write_file(record))
