# SPDX-License-Identifier: Apache-2.0
"""What a consumer knows before any bundle: their trust file, and the status files at hand."""

import os
from datetime import datetime
from typing import Final

from quorumseal.consumer.error_messages import explaining
from quorumseal.errors import UserFacingError
from quorumseal.frozen import Frozen, replace
from quorumseal.kernel.documents import MAX_CLOCK_SKEW, MAX_DOCUMENT_BYTES
from quorumseal.kernel.status import VerifiedStatus, merge_statuses, open_status
from quorumseal.kernel.trust import TrustFile, read_trust
from quorumseal.system.files import read_bytes
from quorumseal.terminal.untrusted_text import shell_quote, visible

FETCH_SECONDS: Final = 15
FETCHED: Final = "status_url"
"""What messages call a fetched status: its address may hold a secret."""


class TrustContext(Frozen):
    """Whom a consumer trusts, and what has happened there."""

    trust: TrustFile
    """Without ``status_url``, if the consumer stays offline."""
    status: VerifiedStatus | None
    """All of them, merged."""
    looks_beside: bool
    fetch_failed: bool
    warnings: tuple[str, ...] = ()

    @property
    def hints(self) -> dict[str, str]:
        """Facts for the explanation of a refused bundle. Only a status file vouches for an earlier root's."""
        return {} if self.status else {"missing_status": "status.json"}

    def revocations_until(self, at: datetime) -> datetime | None:
        """Nobody knows the future, and a status that claims to says nothing of the present."""
        if self.status is None or self.status.as_of - MAX_CLOCK_SKEW > at:
            return None
        return min(self.status.as_of, at)


def gather_knowledge(trust_path: str, status_path: str | None, *, offline: bool) -> TrustContext:
    """Open the trust file, the named or fetched status, and the kept one."""
    trust = read_trust_file(trust_path)
    if offline:
        trust = replace(trust, status_url=None)
    url = trust.status_url
    statuses, warnings = [], []
    if status_path is not None:
        statuses.append(read_status_file(status_path, trust))
    elif url is not None:
        try:
            data = fetch_status(url, trust)
        except UserFacingError as failure:  # a kept status may still be fresh
            warnings.append(f"{failure.reason}.")
        else:
            statuses.append(open_status_file(data, FETCHED, trust))
    if kept := read_kept_status(trust_path, trust):
        statuses.append(kept)
    with explaining(organisation=trust.organisation, document=kept_status_path(trust_path)):
        status = merge_statuses(statuses) if statuses else None
    looks_beside = status_path is None and url is None
    return TrustContext(
        trust=trust,
        status=status,
        looks_beside=looks_beside,
        fetch_failed=bool(warnings),
        warnings=tuple(warnings),
    )


def add_status_beside(trust_context: TrustContext, directory: str) -> TrustContext:
    """Pass over a false one: whoever put it there could as well have left it out."""
    path = os.path.join(directory, "status.json")
    if trust_context.fetch_failed and os.path.lexists(path):
        warning = f"{shell_quote(path)} was not read, because of status_url: name it with --status."
        return replace(trust_context, warnings=(*trust_context.warnings, warning))
    if not trust_context.looks_beside or not os.path.lexists(path):
        return trust_context
    try:
        beside = read_status_file(path, trust_context.trust)
    except UserFacingError as error:
        warning = f"A status file was passed over: {error.reason}."
        return replace(trust_context, warnings=(*trust_context.warnings, warning))
    with explaining(organisation=trust_context.trust.organisation, document=path):
        return replace(
            trust_context,
            status=merge_statuses([beside, trust_context.status] if trust_context.status else [beside]),
        )


def kept_status_path(trust_path: str) -> str:
    return trust_path.removesuffix(".json") + ".status.json"


def read_kept_status(trust_path: str, trust: TrustFile) -> VerifiedStatus | None:
    path = kept_status_path(trust_path)
    try:
        return read_status_file(path, trust) if os.path.lexists(path) else None
    except UserFacingError as error:
        error.next_step = "If you know why, delete that file, and run quorumseal trust update."
        raise


def read_trust_file(path: str) -> TrustFile:
    with explaining(organisation="the organisation", document=path, trust=path, kind="a trust file"):
        return read_trust(read_bytes(path, MAX_DOCUMENT_BYTES))


def read_status_file(path: str, trust: TrustFile) -> VerifiedStatus:
    return open_status_file(read_status_bytes(path, trust), path, trust)


def read_status_bytes(path: str, trust: TrustFile) -> bytes:
    with explaining(organisation=trust.organisation, document=path):
        return read_bytes(path, MAX_DOCUMENT_BYTES)


def open_status_file(data: bytes, name: str, trust: TrustFile) -> VerifiedStatus:
    with explaining(organisation=trust.organisation, document=name, kind="a status file"):
        return open_status(data, trust)


def fetch_status(url: str, trust: TrustFile) -> bytes:
    from quorumseal.system.http_client import HttpRequestError, fetch  # as slow to load as all the rest

    try:
        return fetch(url, max_bytes=MAX_DOCUMENT_BYTES, seconds=FETCH_SECONDS)
    except HttpRequestError as error:
        reason = f"The server at status_url gave no status file: {visible(str(error))}"
        next_step = f"Try again later, or get {trust.organisation}'s status.json and name it with --status."
        raise UserFacingError("status.missing", reason, next_step) from None
