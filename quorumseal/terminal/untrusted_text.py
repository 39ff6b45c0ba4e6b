# SPDX-License-Identifier: Apache-2.0
"""Make other people's text safe to show: it cannot move the cursor or look like another text.

An unreadable character becomes its code point, ``⟨U+202E⟩``.  Notes about the text have the same brackets,
which the text cannot contain: ``⟨mixed scripts: Cyrillic, Latin⟩`` after a word, ``⟨right-to-left⟩ … ⟨end⟩``
around text that would reorder its neighbors, ``⟨… 12 more characters⟩``.
"""

import os
import re
import shlex
from collections.abc import Iterator
from typing import Final
from unicodedata import category, name, normalize

from quorumseal.unsafe_characters import is_invisible

# Allowed are the letters of today's scripts (recommended by Unicode's UAX 31) and some punctuation. Symbols,
# digits of other scripts, and letters for mathematics or phonetics are not: they can look like other
# characters.
SCRIPTS: Final = frozenset(
    """
    ARABIC ARMENIAN BENGALI BOPOMOFO CJK CYRILLIC DEVANAGARI ETHIOPIC GEORGIAN GREEK GUJARATI GURMUKHI HANGUL
    HEBREW HIRAGANA KANNADA KATAKANA KHMER LAO LATIN MALAYALAM MYANMAR ORIYA SINHALA TAMIL TELUGU THAANA THAI
    TIBETAN
    """.split()  # noqa: SIM905 - a list of words is read as one
)
"""The first word in the Unicode names of each script's letters."""

RIGHT_TO_LEFT: Final = frozenset({"ARABIC", "HEBREW", "THAANA"})

PUNCTUATION: Final = frozenset("\u201c\u201d\u2018\u2019«»–—…•€£¥§°¿¡。、「」『』")  # noqa: RUF001 - shown as it is

# scripts that one word may mix, also with Latin (Unicode's UTS 39, "highly restrictive")
_WRITTEN_TOGETHER: Final = (
    frozenset({"CJK", "HIRAGANA", "KATAKANA"}),
    frozenset({"CJK", "BOPOMOFO"}),
    frozenset({"CJK", "HANGUL"}),
)
# a word of only these letters looks Latin; Russian has everyday words of one or two of them
_LOOKS_LATIN: Final = frozenset(
    "\u0430\u0441\u0435\u0456\u0458\u043e\u0440\u0455\u0443\u0445\u04bb\u0501\u051b\u051d\u04cf"
    "\u0410\u0412\u0421\u0415\u041d\u0406\u0408\u041a\u041c\u041e\u0420\u0405\u0422\u0423\u0425\u04c0"
    "\u03bd\u03bf\u0391\u0392\u0395\u0396\u0397\u0399\u039a\u039c\u039d\u039f\u03a1\u03a4\u03a5\u03a7"
    "\u0585\u0578\u057d\u0570\u0566\u0581"
)
_LATIN_LETTERS: Final = ((0xC0, 0x1BF), (0x1C4, 0x24F), (0x1E00, 0x1EFF))
_COMBINING_ACCENTS: Final = range(0x300, 0x370)


def script_of(letter: str) -> str:
    """Return the script of an allowed letter or mark, else the empty string."""
    if letter.isascii():
        return "LATIN" if letter.isalpha() else ""
    full_name = name(letter, "")
    script = full_name.partition(" ")[0].partition("-")[0]
    if (
        is_invisible(letter)
        or script not in SCRIPTS
        or category(letter)[0] not in "LM"
        or normalize("NFKC", letter) != letter
    ):
        return ""
    if script == "LATIN" and not any(low <= ord(letter) <= high for low, high in _LATIN_LETTERS):
        return ""
    if script == "HANGUL" and not full_name.startswith("HANGUL SYLLABLE"):
        return ""
    return script


def is_mark_allowed(mark: str, base: str) -> bool:
    if ord(mark) in _COMBINING_ACCENTS:
        return len(normalize("NFC", base + mark)) == 1
    return script_of(mark) not in {"", "LATIN"} and script_of(mark) == script_of(base)


def lookalike_warning(word: str) -> str:
    """Return why a word may be taken for another one; empty if it may not."""
    scripts = {script for script in map(script_of, word) if script}
    others = scripts - {"LATIN"}
    if len(scripts) > 1 and not any(others <= together for together in _WRITTEN_TOGETHER):
        return "mixed scripts: " + ", ".join(script.title() for script in sorted(scripts))
    letters = [letter for letter in word if letter.isalpha()]
    long_enough = len(letters) > 2 or len(letters) < len(word)
    if others and long_enough and _LOOKS_LATIN.issuperset(letters):
        return f"{min(others).title()} letters"
    return ""


MAX_FOREIGN_CHARS: Final = 200
_MARKS_IN_A_ROW: Final = 4
_MAX_UNBROKEN_CHARS: Final = 50
"""So much in quotes stays on one line of a usual terminal."""
_PLAIN_ASCII: Final = re.compile(r"[ -~]*")


def shell_quote(text: str) -> str:
    """Return a name as one word for a shell, quoted if needed."""
    if _readable(text) == text:
        return shlex.quote(text)
    # $'…' spells out invisible and misleading characters, and is the same word for the shell
    return "$'" + "".join(map(_spelt, os.fsencode(text))) + "'"


def as_name(text: str) -> str:
    """Like ``shell_quote``, for a name that somebody else chose.  Wrapped, no part of it reads as a sentence."""
    word = shell_quote(text)
    if " " not in text or (word == f"'{text}'" and len(text) <= _MAX_UNBROKEN_CHARS):
        return word
    return "$'" + "".join(map(_spelt, os.fsencode(text))).replace(" ", "\\x20") + "'"


def _spelt(byte: int) -> str:
    if byte in b"\\'":
        return f"\\{chr(byte)}"
    return chr(byte) if 0x20 <= byte <= 0x7E else f"\\x{byte:02x}"


def visible(text: str, *, limit: int = MAX_FOREIGN_CHARS) -> str:
    """Return at most ``limit`` characters of the text as one line."""
    line, rest = _readable(text[:limit]), len(text) - limit
    return line if rest <= 0 else f"{line}⟨… {rest} more character{'s' if rest > 1 else ''}⟩"


def _readable(text: str) -> str:
    if _PLAIN_ASCII.fullmatch(text):
        return text
    shown = "".join(_words(_pieces(text)))
    if any(script_of(letter) in RIGHT_TO_LEFT for letter in shown):
        return f"⟨right-to-left⟩{shown}⟨end⟩"
    return shown


def _pieces(text: str) -> Iterator[str]:
    """Yield each allowed character, and others as code points in brackets."""
    base, marks = "", 0
    for each in text:
        if category(each)[0] == "M":
            marks += 1
            stays = bool(base) and marks <= _MARKS_IN_A_ROW and is_mark_allowed(each, base)
            composed = normalize("NFC", base + each)
            base = composed if len(composed) == 1 else base
        else:
            letter = script_of(each)
            base, marks = each if letter else "", 0
            stays = " " <= each <= "~" or bool(letter) or each in PUNCTUATION
        yield each if stays else f"⟨U+{ord(each):04X}⟩"


def _words(pieces: Iterator[str]) -> Iterator[str]:
    """Yield the pieces, with a note after each word that looks like another one."""
    word = ""
    for piece in pieces:
        if len(piece) == 1 and category(piece)[0] in "LMN":
            word += piece
        else:
            yield from _word(word)
            yield piece
            word = ""
    yield from _word(word)


def _word(word: str) -> Iterator[str]:
    yield word
    if not word.isascii() and (why := lookalike_warning(word)):
        yield f"⟨{why}⟩"
