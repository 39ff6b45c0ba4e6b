# SPDX-License-Identifier: Apache-2.0
"""Tests that importing a log export accepts only valid entries that the log key has signed."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from pathlib import Path

import pytest

from coordinator.log.log_import import import_log, organization_in
from coordinator.log.tip import load_tip
from coordinator.storage.storage import Storage
from quorumseal.frozen import replace
from quorumseal.rpc.transfer_files import Item
from quorumseal.rpc.transport import LogPage
from quorumseal.statements.attachments import Attachment
from tests.harness.database_org import DatabaseOrg, refuses
from tests.harness.in_memory_org import InMemoryOrg, witnessed_log

pytestmark = pytest.mark.slow

TEXT = Attachment.of(b"why", salt=bytes(16))


@pytest.fixture
def empty(database_url: str) -> Iterator[Storage]:
    with closing(Storage(database_url, "acme", create=True)) as storage:
        yield storage


@pytest.fixture
def source(tmp_path: Path) -> DatabaseOrg:
    """Return an organization that has two logs, each with one release."""
    db_org = DatabaseOrg(str(tmp_path / "source.db"), tmp_path)
    db_org.release()
    db_org.change(log=witnessed_log(origin="log.acme.example/2"))
    db_org.release("2.0")
    return db_org


@pytest.fixture
def pages(source: DatabaseOrg) -> list[LogPage]:
    pages = source.pages()
    source.stop()
    return pages


def test_import_restores_all_logs_and_attachments_and_is_idempotent(
    empty: Storage, source: DatabaseOrg, pages: list[LogPage], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("coordinator.log.log_import._ENTRIES_PER_WRITE", 3)
    assert organization_in([TEXT, *pages]) == "acme"
    transfers: list[Sequence[Item]] = [pages[:1], [*pages, TEXT], pages, pages[:1]]
    for items in transfers:
        import_log(empty, items, at=source.now)
    with empty.reading() as transaction:
        assert load_tip(transaction) == source.head
        assert transaction.attachments([TEXT.digest])


def test_import_accepts_a_checkpoint_on_a_page_without_entries(
    empty: Storage, source: DatabaseOrg, pages: list[LogPage]
) -> None:
    split = [
        part
        for page in pages
        for part in (replace(page, checkpoint=b""), replace(page, start=len(page.entries), entries=()))
    ]
    assert import_log(empty, split, at=source.now) == source.head


HARMS: dict[str, tuple[str, Callable[[LogPage, LogPage], list[LogPage]]]] = {
    "nothing": ("backup.unusable", lambda _, __: []),
    "no last checkpoint": ("backup.unusable", lambda old, new: [old, replace(new, checkpoint=b"")]),
    "no first checkpoint": ("backup.unusable", lambda old, new: [replace(old, checkpoint=b""), new]),
    "another log's checkpoint": ("log.proof", lambda old, new: [replace(old, checkpoint=new.checkpoint)]),
    "cut short": ("backup.unusable", lambda old, _: [replace(old, entries=old.entries[:-1])]),
    "no beginning": ("backup.unusable", lambda old, _: [replace(old, start=1, entries=old.entries[1:])]),
    "a gap": ("log.ceremony", lambda old, _: [replace(old, entries=old.entries[:2] + old.entries[3:])]),
    "two logs as one": (
        "backup.unusable",
        lambda old, new: [replace(old, entries=old.entries + new.entries)],
    ),
    "two histories": ("log.fork", lambda old, _: [old, replace(old, entries=old.entries[::-1])]),
}


@pytest.mark.parametrize("database_url", ["sqlite"], indirect=True)
@pytest.mark.parametrize("harm", HARMS)
def test_an_invalid_transfer_file_is_refused_and_nothing_is_imported(
    empty: Storage, source: InMemoryOrg, pages: list[LogPage], harm: str
) -> None:
    code, change = HARMS[harm]
    with refuses(code):
        import_log(empty, [TEXT, *change(*pages)], at=source.now)
    with empty.reading() as transaction:
        assert transaction.size == 0
        assert transaction.attachments([TEXT.digest]) == {}


def test_another_organizations_log_is_refused(
    source: DatabaseOrg, pages: list[LogPage], tmp_path: Path
) -> None:
    with (
        closing(Storage(str(tmp_path / "zebra.db"), "zebra", create=True)) as storage,
        refuses("backup.unusable", "the log of acme"),
    ):
        import_log(storage, pages, at=source.now)
