# SPDX-License-Identifier: Apache-2.0
"""The progress records that a ``ReleaseExporter`` stores in the coordinator's database."""

from collections.abc import Callable
from typing import Final

from coordinator.publishing.release_scans import Scan
from quorumseal.kernel.documents import Document, read_file, write_file
from quorumseal.proofs.strict_json.objects import Digest

CURSOR_KEY: Final = "agenda"
"""The database key under which a service's ``DeliveryCursor`` is stored."""


class DeliveryCursor(Document):
    """The log position that an exporter has reached, and the releases that it still has to process."""

    TYPE = "https://quorumseal.dev/agenda/v1"

    position: int = 0
    due: tuple[str, ...] = ()
    scans: tuple[Scan, ...] | None = None
    """The releases that are not yet in ``due``."""


class DeliveryRecord(Document):
    """Records that an exporter has started to publish files for a release, and whether it has finished."""

    TYPE = "https://quorumseal.dev/delivered/v1"

    request: Digest
    edition: str
    is_done: bool = False


def find_delivered(
    get_value: Callable[[str, str], bytes | None], service: str, release: str
) -> DeliveryRecord | None:
    """Return a service's record for a release, or None if the service has published nothing for it."""
    stored = get_value(service, f"release {release}")
    return None if stored is None else read_file(stored, DeliveryRecord)


def store_delivered(
    put_value: Callable[[str, str, bytes | None], None],
    service: str,
    release: str,
    delivered: DeliveryRecord | None,
) -> None:
    """Store a service's record for a release, or delete the record if ``delivered`` is None."""
    put_value(service, f"release {release}", None if delivered is None else write_file(delivered))
