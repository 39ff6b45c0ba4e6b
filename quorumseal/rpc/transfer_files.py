# SPDX-License-Identifier: Apache-2.0
"""Reads and writes transfer files, which carry log entries and signed statements without a network.

Transfer files are used to exchange data with an air-gapped signer, and to export an agent's copy of the log,
either for an auditor or for a coordinator that has lost log entries. Each line is one JSON item, so a log of
any length can be read with little memory. This module does not import gRPC.

An air-gapped agent gets the whole log, so that it runs the same checks as any other agent. Without the log,
it would know nothing about revocations or key blocks.
"""

from collections.abc import Generator, Iterable, Sequence
from contextlib import suppress
from io import BufferedReader
from typing import Final

from quorumseal.errors import FormatError, ProofError, QuorumsealError, UserFacingError
from quorumseal.frozen import Frozen
from quorumseal.proofs.log.merkle import Frontier
from quorumseal.proofs.log.signed_note import Checkpoint, open_checkpoint
from quorumseal.proofs.signatures.dsse import Envelope
from quorumseal.proofs.signatures.encodings import Base64
from quorumseal.proofs.signatures.keys import PublicKey
from quorumseal.proofs.strict_json.fields import FieldReader
from quorumseal.proofs.strict_json.objects import JsonObject
from quorumseal.proofs.strict_json.parser_and_writer import JsonValue, canonical_json, read_json
from quorumseal.rpc.transport import Hashes, LogPage
from quorumseal.rules.proposal_document import Proposal
from quorumseal.statements.attachments import Attachment
from quorumseal.system.files import open_regular_file, write_private_file
from quorumseal.terminal.untrusted_text import shell_quote

TRANSFER_FILE_TYPE: Final = "https://quorumseal.dev/parcel/v2"
FIRST_LINE: Final = canonical_json({"_type": TRANSFER_FILE_TYPE}) + b"\n"
_LAST_LINE: Final = b'{"item":"end"}\n'
_MAX_LINE_BYTES: Final = 32 << 20
MAX_SPLIT_VIEW_LEAVES: Final = 500_000
"""The most leaf hashes that a split-view proof can contain and still fit on one line."""


class SignedItem(Frozen):
    """A signed statement, or a signed enrollment of new keys, in a transfer file."""

    envelope: Envelope
    is_enrollment: bool = False


class CosignedCheckpoint(JsonObject):
    """A log checkpoint that includes a witness's cosignature."""

    note: Base64


class SplitViewProof(JsonObject):
    """Proof of a split view: two checkpoints, signed by the log's key, that cannot belong to the same log."""

    smaller: Base64
    larger: Base64
    frontier: Hashes
    """The subtree hashes of the larger Merkle tree, as it was when it had the size of the smaller tree."""
    leaves: Hashes
    """The leaf hashes of the larger tree's remaining entries."""


type Item = LogPage | Attachment | Proposal | SignedItem | CosignedCheckpoint | SplitViewProof
_KINDS: Final[dict[str, type[LogPage | Attachment | Proposal | CosignedCheckpoint | SplitViewProof]]] = {
    "page": LogPage,
    "attachment": Attachment,
    "proposal": Proposal,
    "cosignature": CosignedCheckpoint,
    "fork": SplitViewProof,
}


def check_split_view_proof(
    proof: SplitViewProof, origin: str, keys: Sequence[PublicKey]
) -> tuple[Checkpoint, Checkpoint]:
    """Verify a split-view proof, and return the smaller and the larger checkpoint.

    Raises ``QuorumsealError`` unless the checkpoints conflict and are each signed by one of ``keys``.
    """
    smaller = open_checkpoint(proof.smaller, origin, keys)
    larger = open_checkpoint(proof.larger, origin, keys)

    with suppress(ValueError):
        past = Frontier(smaller.size, proof.frontier)
        whole, _ = past.extend(proof.leaves)
        leads_to_larger = whole.size == larger.size and whole.root() == larger.root
        if leads_to_larger and past.root() != smaller.root:
            return smaller, larger
    raise ProofError("the proof does not show that these checkpoints contradict each other")


def write_transfer_file(path: str, items: Iterable[Item]) -> None:
    """Write a transfer file atomically. If writing fails, any existing file is left unchanged."""
    with write_private_file(path, replace=True) as file:
        file.write(FIRST_LINE)
        for item in items:
            file.write(canonical_json(_write_item(item)) + b"\n")
        file.write(_LAST_LINE)


def is_transfer_file(path: str) -> bool:
    """Whether a file starts with the header of a transfer file. The rest of the file is not checked."""
    with open_regular_file(path) as file:
        return file.read(len(FIRST_LINE)) == FIRST_LINE


def read_transfer_file(path: str) -> Generator[Item]:
    """Yield a transfer file's unverified items. Raises ``UserFacingError`` if it is damaged or truncated."""
    with open_regular_file(path) as raw, BufferedReader(raw) as file:
        if file.readline(len(FIRST_LINE)) != FIRST_LINE:
            reason = f"{shell_quote(path)} is not a transfer file or log export that this version can read"
            next_step = 'Specify a file that was written with --out or with "quorumseal fetch --log".'
            raise UserFacingError("transfer.unreadable", reason, next_step, cause="format")

        while (line := file.readline(_MAX_LINE_BYTES)) != _LAST_LINE:
            try:
                fields = FieldReader(read_json(line, max_bytes=_MAX_LINE_BYTES - 1))
                item = _read_item(fields)
                fields.require_all_read()
            except QuorumsealError, ValueError:
                raise _damaged(path) from None
            yield item

        if file.read(1):
            raise _damaged(path)


def _damaged(path: str) -> UserFacingError:
    reason = f"{shell_quote(path)} is damaged or incomplete"
    next_step = "Copy the file again from the computer that created it."
    return UserFacingError("transfer.unreadable", reason, next_step, cause="damaged")


def _write_item(item: Item) -> dict[str, JsonValue]:
    if isinstance(item, SignedItem):
        name = "enrollment" if item.is_enrollment else "statement"
        return {"item": name, **item.envelope.to_json()}

    name = next(name for name, kind in _KINDS.items() if isinstance(item, kind))
    return {"item": name, **item.to_json()}


def _read_item(fields: FieldReader) -> Item:
    name = fields.text("item")
    if name in ("statement", "enrollment"):
        return SignedItem(envelope=Envelope.read(fields), is_enrollment=name == "enrollment")
    if name not in _KINDS:
        raise FormatError("the item type is unknown")
    return _KINDS[name].read(fields)
