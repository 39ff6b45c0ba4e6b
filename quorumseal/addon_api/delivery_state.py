# SPDX-License-Identifier: Apache-2.0
"""What an outlet of releases keeps in the coordinator's database."""

from collections.abc import Callable
from typing import Final

from quorumseal.kernel.documents import Document, read_file, write_file
from quorumseal.proofs.strict_json.objects import Digest

AGENDA: Final = "agenda"


class DeliveryCursor(Document):
    """How far it has read the log, and which releases it must still look at."""

    TYPE = "https://quorumseal.dev/agenda/v1"

    position: int = 0
    due: tuple[str, ...] = ()


class DeliveryRecord(Document):
    """What it has published of one release, or has begun to."""

    TYPE = "https://quorumseal.dev/delivered/v1"

    request: Digest
    edition: str
    is_done: bool = False


def find_delivered(
    recall: Callable[[str, str], bytes | None], add_on: str, release: str
) -> DeliveryRecord | None:
    kept = recall(add_on, f"release {release}")
    return None if kept is None else read_file(kept, DeliveryRecord)


def keep_delivered(
    remember: Callable[[str, str, bytes | None], None],
    add_on: str,
    release: str,
    delivered: DeliveryRecord | None,
) -> None:
    remember(add_on, f"release {release}", None if delivered is None else write_file(delivered))
