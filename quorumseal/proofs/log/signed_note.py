# SPDX-License-Identifier: Apache-2.0
"""C2SP signed notes with Ed25519 keys (c2sp.org/signed-note), and checkpoints (c2sp.org/tlog-checkpoint).

A signed note consists of a text, an empty line, and signature lines of the form
``— <key name> base64(key ID || signature)``. Only the canonical encoding is accepted: a note is rejected
unless serializing it again produces the same bytes.
"""

from base64 import b64decode, b64encode
from collections.abc import Iterable
from functools import lru_cache
from hashlib import sha256
from typing import Final

from quorumseal.errors import BadSignatureError, ProofError, quoted
from quorumseal.frozen import Frozen
from quorumseal.proofs.log.merkle import EMPTY_ROOT, HASH_SIZE
from quorumseal.proofs.signatures.encodings import decode_base64
from quorumseal.proofs.signatures.keys import PrivateKey, PublicKey
from quorumseal.proofs.strict_json.parser_and_writer import MAX_INTEGER

MAX_NOTE_BYTES: Final = 512 * 1024
MAX_SIGNATURES: Final = 64
"""C2SP requires support for at least 16 signatures. A post-quantum cosignature can take nearly 5 kB."""

_ED25519: Final = b"\x01"
"""The signature type of a plain signature of the note's text."""
KEY_ID_SIZE: Final = 4
_EM_DASH: Final = "\u2014"
_CONTROLS: Final = bytes(range(0x20)).replace(b"\n", b"")


def note_key_id(name: str, key: PublicKey, *, kind: bytes = _ED25519) -> bytes:
    """Return a key's four-byte ID. The ID only helps to find the key, and does not authenticate it."""
    return raw_key_id(name, kind, key.raw)


def raw_key_id(name: str, kind: bytes, raw: bytes) -> bytes:
    """Return the four-byte ID for a key name, a signature type, and a raw public key of any algorithm."""
    return sha256(name.encode() + b"\n" + kind + raw).digest()[:KEY_ID_SIZE]


def sign_note(text: str, private_key: PrivateKey, key_name: str) -> bytes:
    """Sign a text, which must end with a newline, and return the signed note."""
    key_id = note_key_id(key_name, private_key.public)
    signature = private_key.sign(text.encode())
    line = signature_line(key_name, key_id + signature)
    return f"{text}\n{line}".encode()


def open_note(note: bytes, key_name: str, keys: Iterable[PublicKey]) -> str:
    """Verify that one of the keys signed a note under ``key_name``, and return the note's text.

    Signature lines from unknown keys are ignored.

    Raises:
        ProofError: The note is malformed, none of the keys signed it, or a line with a known key's name and
            ID is invalid.
    """
    known = {note_key_id(key_name, key): key for key in keys}
    text, signatures = split_note(note)
    blobs = [blob for name, blob in signatures if name == key_name and blob[:KEY_ID_SIZE] in known]
    if not blobs:
        raise ProofError(f"the note is not signed by a known key of {key_name}")

    for blob in blobs:
        key = known[blob[:KEY_ID_SIZE]]
        signature = blob[KEY_ID_SIZE:]
        try:
            key.verify(signature, text.encode())
        except BadSignatureError as reason:
            raise ProofError(f"the signature of {key_name} is invalid") from reason
    return text


@lru_cache(maxsize=4)  # The checks of the log's signature and of the cosignatures each split the same note.
def split_note(note: bytes) -> tuple[str, tuple[tuple[str, bytes], ...]]:
    """Split a note into its text and its unverified signatures, each as (key name, key ID || signature)."""
    if len(note) > MAX_NOTE_BYTES:
        raise ProofError(f"a signed note can have at most {MAX_NOTE_BYTES} bytes")

    try:
        text, tail = note.decode().rsplit("\n\n", 1)
        lines = tail.removesuffix("\n").split("\n")
        signatures = tuple(map(_read_signature_line, lines))
    except ValueError:
        raise ProofError("this is not a signed note") from None

    has_control_characters = note.translate(None, _CONTROLS) != note
    if not tail.endswith("\n") or has_control_characters:
        raise ProofError("this is not a signed note in canonical form")

    has_duplicates = len(set(lines)) < len(lines)
    if has_duplicates or len(lines) > MAX_SIGNATURES:
        raise ProofError(f"a signed note can have at most {MAX_SIGNATURES} signatures, with no duplicates")
    return text + "\n", signatures


def _read_signature_line(line: str) -> tuple[str, bytes]:
    dash, name, encoded = line.split(" ")
    blob = decode_base64(encoded)
    is_valid_name = name.split() == [name] and "+" not in name
    if dash != _EM_DASH or not is_valid_name or len(blob) <= KEY_ID_SIZE:
        raise ValueError(line)
    return name, blob


def signature_line(name: str, blob: bytes) -> str:
    """Format one signature line of a note, including the trailing newline."""
    return f"{_EM_DASH} {name} {b64encode(blob).decode()}\n"


class Checkpoint(Frozen, kw_only=False):
    """The statement that a log signs: its origin (name), its number of entries, and its Merkle root hash.

    C2SP allows extension lines, but this implementation rejects them. A log could use signed lines that
    nobody checks to tell different things to different parties.
    """

    origin: str
    size: int
    root: bytes

    def __post_init__(self) -> None:
        if not self.origin.isprintable() or not self.origin:
            raise ValueError(f"an origin must be one printable line, got {quoted(self.origin)}")
        if not 0 <= self.size <= MAX_INTEGER:
            raise ValueError(f"a log's size must be between 0 and {MAX_INTEGER}, got {self.size}")
        if len(self.root) != HASH_SIZE:
            raise ValueError(f"a root hash must have {HASH_SIZE} bytes, got {len(self.root)}")
        if self.size == 0 and self.root != EMPTY_ROOT:
            raise ValueError(f"the empty log's root must be {EMPTY_ROOT.hex()}, got {self.root.hex()}")

    @property
    def text(self) -> str:
        """The three lines of text that the log and the witnesses sign."""
        return f"{self.origin}\n{self.size}\n{b64encode(self.root).decode()}\n"


def sign_checkpoint(checkpoint: Checkpoint, private_key: PrivateKey) -> bytes:
    """Return a checkpoint as a signed note, using the log's origin as the key name."""
    return sign_note(checkpoint.text, private_key, checkpoint.origin)


def open_checkpoint(note: bytes, origin: str, keys: Iterable[PublicKey]) -> Checkpoint:
    """Verify that a note is a checkpoint for ``origin`` signed by one of the keys, and parse it."""
    checkpoint = parse_checkpoint(open_note(note, origin, keys))
    if checkpoint.origin != origin:
        raise ProofError(f"this checkpoint is for the log {quoted(checkpoint.origin)}, not {quoted(origin)}")
    return checkpoint


def parse_checkpoint(text: str) -> Checkpoint:
    """Parse the text of a note as a checkpoint. The caller is responsible for checking who signed it."""
    try:
        origin, size, root, _ = text.split("\n")
        checkpoint = Checkpoint(origin, int(size), b64decode(root, validate=True))
    except ValueError as reason:
        raise ProofError("the note's text is not a checkpoint") from reason

    if checkpoint.text != text:
        raise ProofError("the note's text is not a checkpoint in canonical form")
    return checkpoint
