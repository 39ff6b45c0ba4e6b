# SPDX-License-Identifier: Apache-2.0
"""C2SP signed notes with Ed25519 keys (c2sp.org/signed-note), and checkpoints as notes (tlog-checkpoint).

A note is a text, an empty line, and signature lines ``— <key name> base64(key id || signature)``.  A note has
one spelling: it is refused unless writing it again gives the same bytes.
"""

import re
from base64 import b64decode, b64encode
from collections.abc import Iterable
from hashlib import sha256
from typing import Final

from quorumseal.errors import BadSignatureError, ProofError, quoted
from quorumseal.frozen import Frozen
from quorumseal.proofs.log.merkle import EMPTY_ROOT, HASH_SIZE
from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey
from quorumseal.proofs.strict_json.document import MAX_INTEGER

MAX_NOTE_BYTES: Final = 512 * 1024
MAX_SIGNATURES: Final = 64
"""C2SP demands room for 16 or more; post-quantum cosignatures take nearly 5 kB each."""

_ED25519: Final = b"\x01"
"""The signature type of a plain signature of the note's text."""
KEY_ID_SIZE: Final = 4
_EM_DASH: Final = "\u2014"
_CONTROLS: Final = re.compile(r"[\x00-\x09\x0b-\x1f]")


def note_key_id(name: str, key: PublicKey, *, kind: bytes = _ED25519) -> bytes:
    """Return the four bytes that, with the name, help to find a key; they prove nothing."""
    return sha256(name.encode() + b"\n" + kind + key.raw).digest()[:KEY_ID_SIZE]


def sign_note(text: str, private_key: PrivateKey, key_name: str) -> bytes:
    """Return the note of a text, which must end in a newline, with one signature."""
    key_id = note_key_id(key_name, private_key.public)
    line = signature_line(key_name, key_id + private_key.sign(text.encode()))
    return f"{text}\n{line}".encode()


def open_note(note: bytes, key_name: str, keys: Iterable[PublicKey]) -> str:
    """Return the text of a note that one of the keys signed.

    Lines of unknown keys are ignored.  An invalid one with a known key's name and id refuses the whole note.
    """
    known = {note_key_id(key_name, key): key for key in keys}
    text, signatures = split_note(note)
    blobs = [blob for name, blob in signatures if name == key_name and blob[:KEY_ID_SIZE] in known]
    if not blobs:
        raise ProofError(f"no key of {key_name} signed this note")
    for blob in blobs:
        try:
            known[blob[:KEY_ID_SIZE]].verify(blob[KEY_ID_SIZE:], text.encode())
        except BadSignatureError as reason:
            raise ProofError(f"{key_name} did not make its signature") from reason
    return text


def split_note(note: bytes) -> tuple[str, list[tuple[str, bytes]]]:
    """Split a note into its text and unverified pairs (key name, key id || signature)."""
    if len(note) > MAX_NOTE_BYTES:
        raise ProofError(f"a signed note has at most {MAX_NOTE_BYTES} bytes")
    try:
        whole = note.decode()
        text, tail = whole.rsplit("\n\n", 1)
        lines = tail.removesuffix("\n").split("\n")
        signatures = [*map(_read_signature_line, lines)]
    except ValueError:
        raise ProofError("this is not a signed note") from None
    again = f"{text}\n\n" + "".join(signature_line(name, blob) for name, blob in signatures)
    if again != whole or _CONTROLS.search(whole):
        raise ProofError("this is not a signed note in its one spelling")
    if len(set(lines)) < len(lines) or len(lines) > MAX_SIGNATURES:
        raise ProofError(f"a signed note has at most {MAX_SIGNATURES} signatures, and none twice")
    return text + "\n", signatures


def _read_signature_line(line: str) -> tuple[str, bytes]:
    _, name, encoded = line.split(" ")
    blob = b64decode(encoded, validate=True)
    if name.split() != [name] or "+" in name or len(blob) <= KEY_ID_SIZE:
        raise ValueError(line)
    return name, blob


def signature_line(name: str, blob: bytes) -> str:
    """Return the line of one signature, with its newline."""
    return f"{_EM_DASH} {name} {b64encode(blob).decode()}\n"


class Checkpoint(Frozen, kw_only=False):
    """What a log signs: its origin, its number of entries, and their root.

    C2SP allows extension lines.  A checkpoint with any is refused: in unchecked signed lines a log could
    tell two parties different things.
    """

    origin: str
    size: int
    root: bytes

    def __post_init__(self) -> None:
        if not self.origin.isprintable() or not self.origin:
            raise ValueError(f"an origin is one printable line, not {quoted(self.origin)}")
        if not 0 <= self.size <= MAX_INTEGER:
            raise ValueError(f"a log's size lies between 0 and {MAX_INTEGER}, {self.size} does not")
        if len(self.root) != HASH_SIZE:
            raise ValueError(f"a root is a hash of {HASH_SIZE} bytes, not of {len(self.root)}")
        if self.size == 0 and self.root != EMPTY_ROOT:
            raise ValueError(f"the empty log's root is {EMPTY_ROOT.hex()}, not {self.root.hex()}")

    @property
    def text(self) -> str:
        """The three lines that are signed."""
        return f"{self.origin}\n{self.size}\n{b64encode(self.root).decode()}\n"


def sign_checkpoint(checkpoint: Checkpoint, private_key: PrivateKey) -> bytes:
    return sign_note(checkpoint.text, private_key, checkpoint.origin)


def open_checkpoint(note: bytes, origin: str, keys: Iterable[PublicKey]) -> Checkpoint:
    """Return the checkpoint in a note that one of the log's keys signed; refuse any other."""
    checkpoint = _read_checkpoint(open_note(note, origin, keys))
    if checkpoint.origin != origin:
        raise ProofError(f"this checkpoint is of {quoted(checkpoint.origin)}, not of {quoted(origin)}")
    return checkpoint


def _read_checkpoint(text: str) -> Checkpoint:
    try:
        origin, size, root, _ = text.split("\n")
        checkpoint = Checkpoint(origin, int(size), b64decode(root, validate=True))
    except ValueError as reason:
        raise ProofError("the note's text is not a checkpoint") from reason
    if checkpoint.text != text:
        raise ProofError("the note's text is not a checkpoint in its one spelling")
    return checkpoint
