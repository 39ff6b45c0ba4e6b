# SPDX-License-Identifier: Apache-2.0
"""The database, and what a transaction can do in it."""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import AbstractContextManager

from quorumseal.rules.attachments import Attachment
from quorumseal.rules.history import Logged


class Transaction:
    """A store of entries, with attachments and papers.  It reads what it has written."""

    def find(self, label: str, *, newest: int | None = None, before: int | None = None) -> Sequence[Logged]:
        raise NotImplementedError

    def add(self, logged: Logged, labels: Iterable[str]) -> None:
        raise NotImplementedError

    def attachments(self, digests: Iterable[str]) -> Mapping[str, Attachment]:
        raise NotImplementedError

    def put_attachment(self, attachment: Attachment) -> None:
        raise NotImplementedError

    def papers(self, kind: str) -> Mapping[str, bytes]:
        """Return small documents outside the log, such as invitations, by their names."""
        raise NotImplementedError

    def find_paper(self, kind: str, name: str) -> bytes | None:
        raise NotImplementedError

    def put_paper(self, kind: str, name: str, data: bytes | None) -> None:
        """Write or replace a paper; None removes it."""
        raise NotImplementedError


class Storage:
    """One database."""

    def reading(self) -> AbstractContextManager[Transaction]:
        """Return a transaction that sees one moment, for any thread."""
        raise NotImplementedError

    def writing(self) -> AbstractContextManager[Transaction]:
        """Return a transaction for papers and attachments, as the operator's commands need it."""
        raise NotImplementedError

    def close(self) -> None:
        raise NotImplementedError
