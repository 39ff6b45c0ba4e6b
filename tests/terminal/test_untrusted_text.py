# SPDX-License-Identifier: Apache-2.0
"""Which characters of untrusted text are shown unchanged, which are escaped, and which are annotated."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from itertools import product
from pathlib import Path
from unicodedata import bidirectional, category, normalize

import pytest
from hypothesis import given
from hypothesis import strategies as st
from wcwidth import wcwidth

from quorumseal.terminal.layout import columns
from quorumseal.terminal.untrusted_text import path_or_placeholder, shell_quote, visible
from quorumseal.unsafe_characters import is_invisible


@pytest.mark.parametrize(
    "text",
    [
        "",
        "Fixes CVE-2026-1234; see https://example.com/?a=1&b=<c> {d} [e] `f` $g \\h ~",
        "Ä Straße in Køln, déjà vu, Łódź, İstanbul, tiếng Việt",
        "decomposed cafe\u0301",
        "“quotes” \u2013 dashes — and an ellipsis… for 5 €",
        "Съешь ещё этих мягких французских булок",
        "Ξεσκεπάζω την ψυχοφθόρα βδελυγμία",
        "Հայերեն ქართული አማርኛ",
        "सत्यमेव जयते",
        "ไทยแลนด์ ພາສາລາວ ភាសាខ្មែរ",
        "日本語のテキスト、「引用」。コーヒー 中文 한국어 ㄅㄆㄇ",
        "使用Linux系统 リリースv2",
        "я и он с ней",  # noqa: RUF001 - a whole word in Russian
    ],
)
def test_readable_text_stays_as_it_is(text: str) -> None:
    assert visible(text) == text


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("\x1b[31mred", "⟨U+001B⟩[31mred"),
        ("\x1b]0;title\x07", "⟨U+001B⟩]0;title⟨U+0007⟩"),
        ("a\rb\bc\td", "a⟨U+000D⟩b⟨U+0008⟩c⟨U+0009⟩d"),
        ("two\nlines", "two⟨U+000A⟩lines"),
        ("\x00\x7f\x85\x9b", "⟨U+0000⟩⟨U+007F⟩⟨U+0085⟩⟨U+009B⟩"),
        ("user\u202e\u2066 // admin\u2069", "user⟨U+202E⟩⟨U+2066⟩ // admin⟨U+2069⟩"),
        ("zero\u200bwidth\u200d\ufeff", "zero⟨U+200B⟩width⟨U+200D⟩⟨U+FEFF⟩"),
        ("soft\u00adhyphen", "soft⟨U+00AD⟩hyphen"),
        ("no\u00a0break em\u2003space", "no⟨U+00A0⟩break em⟨U+2003⟩space"),
        ("line\u2028paragraph\u2029", "line⟨U+2028⟩paragraph⟨U+2029⟩"),
        ("tag\U000e0041", "tag⟨U+E0041⟩"),
        ("private\ue000", "private⟨U+E000⟩"),
        ("unassigned\U0003fff0", "unassigned⟨U+3FFF0⟩"),
        ("half\ud800", "half⟨U+D800⟩"),
        ("filler\u3164\u115f\u2800", "filler⟨U+3164⟩⟨U+115F⟩⟨U+2800⟩"),
        ("ក\u17b4", "ក⟨U+17B4⟩"),
        ("\u2713 approved", "⟨U+2713⟩ approved"),
        ("\u2502 a rule of ours", "⟨U+2502⟩ a rule of ours"),
        ("⟨U+0041⟩", "⟨U+27E8⟩U+0041⟨U+27E9⟩"),
        ("\uff26\uff35\uff2c\uff2c", "⟨U+FF26⟩⟨U+FF35⟩⟨U+FF2C⟩⟨U+FF2C⟩"),
        ("\U0001d400\U0001d7cf", "⟨U+1D400⟩⟨U+1D7CF⟩"),
        ("\ufb01le", "⟨U+FB01⟩le"),
        ("v\u0661", "v⟨U+0661⟩"),
        ("10\u00b2", "10⟨U+00B2⟩"),
        ("\u0251lpha \u1d00 \u01c3", "⟨U+0251⟩lpha ⟨U+1D00⟩ ⟨U+01C3⟩"),
        ("\u13aa\u13a1", "⟨U+13AA⟩⟨U+13A1⟩"),
        ("a\u2215b 2\u22123 \u2010", "a⟨U+2215⟩b 2⟨U+2212⟩3 ⟨U+2010⟩"),
        ("\U0001f44d\U0001f3fd", "⟨U+1F44D⟩⟨U+1F3FD⟩"),
        ("x\ufe0f", "x⟨U+FE0F⟩"),
        ("\u0301first", "⟨U+0301⟩first"),
        (" \u0301", " ⟨U+0301⟩"),
        ("1\u0338", "1⟨U+0338⟩"),
        ("e\u0338", "e⟨U+0338⟩"),
        ("a\u20dd", "a⟨U+20DD⟩"),
        ("e\u0301\u0301", "é⟨U+0301⟩"),
        ("к\u093f", "к⟨U+093F⟩"),
        ("\u1100\u1161", "⟨U+1100⟩⟨U+1161⟩"),
    ],
)
def test_control_and_unprintable_characters_are_escaped_as_code_points(text: str, shown: str) -> None:
    assert normalize("NFC", visible(text)) == normalize("NFC", shown)


@pytest.mark.parametrize(
    ("text", "shown"),
    [
        ("p\u0430ypal", "p\u0430ypal⟨mixed scripts: Cyrillic, Latin⟩"),
        ("see lib-p\u0430y.example", "see lib-p\u0430y⟨mixed scripts: Cyrillic, Latin⟩.example"),
        ("\u03b1dmin", "\u03b1dmin⟨mixed scripts: Greek, Latin⟩"),
        ("п\u03b1", "п\u03b1⟨mixed scripts: Cyrillic, Greek⟩"),
        ("\u30cfп", "\u30cfп⟨mixed scripts: Cyrillic, Katakana⟩"),
        ("한ア", "한ア⟨mixed scripts: Hangul, Katakana⟩"),
        ("\u0440\u0430\u0443.example", "\u0440\u0430\u0443⟨Cyrillic letters⟩.example"),
        ("\u0391\u0392\u0395", "\u0391\u0392\u0395⟨Greek letters⟩"),
        ("1\u0430", "1\u0430⟨Cyrillic letters⟩"),
        ("\u0435\u0300pple", "\u0435\u0300pple⟨mixed scripts: Cyrillic, Latin⟩"),
    ],
)
def test_a_word_with_lookalike_characters_is_annotated(text: str, shown: str) -> None:
    assert visible(text) == shown


@pytest.mark.parametrize("text", ["שלום", "approved by עדה", "سلام", "ދިވެހި"])
def test_right_to_left_text_is_enclosed_in_markers(text: str) -> None:
    assert visible(text) == f"⟨right-to-left⟩{text}⟨end⟩"


@pytest.mark.parametrize(
    ("length", "note"),
    [(5, ""), (6, "⟨… 1 more character⟩"), (17, "⟨… 12 more characters⟩")],
)
def test_long_text_is_truncated_with_a_count_of_the_omitted_characters(length: int, note: str) -> None:
    assert visible("x" * length, limit=5) == "xxxxx" + note


_MANY = {"Cn", "Co", "Cs"}


@pytest.mark.slow
def test_an_invisible_character_is_escaped_after_letters_of_any_script(count: Callable[..., int]) -> None:
    assigned = (
        character for character in map(chr, range(sys.maxunicode + 1)) if category(character) not in _MANY
    )
    found = [character for character in assigned if is_invisible(character)]
    assert len(found) > 500
    for character in found[:: count(5, deep=1)]:
        for before in ("", "a", "ក", "한", "ᄀ", "\u05d0"):
            assert f"⟨U+{ord(character):04X}⟩" in visible(f"{before}{character}b"), ascii(before + character)


def test_every_default_ignorable_code_point_is_classified_as_invisible() -> None:
    """Default_Ignorable_Code_Point of Unicode 15.1, except for noncharacters."""
    ignorable = (
        (0xAD, 0xAD), (0x34F, 0x34F), (0x61C, 0x61C), (0x115F, 0x1160), (0x17B4, 0x17B5), (0x180B, 0x180F),
        (0x200B, 0x200F), (0x202A, 0x202E), (0x2060, 0x206F), (0x3164, 0x3164), (0xFE00, 0xFE0F),
        (0xFEFF, 0xFEFF), (0xFFA0, 0xFFA0), (0xFFF0, 0xFFF8), (0x1BCA0, 0x1BCA3), (0x1D173, 0x1D17A),
        (0xE0000, 0xE0FFF),
    )  # fmt: skip
    for first, last in ignorable:
        assert [
            ascii(chr(number)) for number in range(first, last + 1) if not is_invisible(chr(number))
        ] == []
    assert [character for character in map(chr, range(0x20, 0x7F)) if is_invisible(character)] == []


def test_all_control_and_bidirectional_characters_are_escaped(count: Callable[..., int]) -> None:
    hostile = {"RLO", "LRO", "RLE", "LRE", "PDF", "RLI", "LRI", "FSI", "PDI", "BN", "B", "S"}
    step = count(7, deep=1)
    for number in [*range(0x3400), *range(0x3400, 0x20000, step), *range(0xE0000, 0xE0200)]:
        character = chr(number)
        if category(character)[0] in "CZ" or bidirectional(character) in hostile:
            expected = character if character == " " else f"⟨U+{number:04X}⟩"
            assert visible(character) == expected


@pytest.mark.slow
def test_the_column_width_of_unescaped_characters_matches_wcwidth(count: Callable[..., int]) -> None:
    for number in range(0xA1, sys.maxunicode + 1, count(53, deep=1)):
        character = chr(number)
        if category(character) not in {"Mc", "Mn"} and visible(character) == character:
            assert columns(character) == wcwidth(character), hex(number)


@pytest.mark.slow
@given(st.text(max_size=300))
def test_shown_text_is_printable_and_of_bounded_length(text: str) -> None:
    shown = visible(text, limit=100)
    assert all(character.isprintable() or category(character) == "Mn" for character in shown)
    assert len(shown) < 100 * 60


@pytest.mark.slow
@given(st.text(alphabet=st.sampled_from("<>U+.04A1⟨⟩… more\u202e"), max_size=30))
def test_escaping_is_reversible_so_that_different_texts_never_look_the_same(text: str) -> None:
    """The escaping is reversible, so no input can imitate one of our annotations."""
    back = ""
    rest = visible(text, limit=len(text))
    while rest:
        if rest.startswith("⟨U+"):
            number, _, rest = rest[3:].partition("⟩")
            back += chr(int(number, 16))
        else:
            back = back + rest[0]
            rest = rest[1:]
    assert back == text


@pytest.mark.skipif(not shutil.which("bash"), reason="quoting of names, for lack of bash")
def test_a_shell_quoted_name_is_printable_and_bash_reads_it_back_unchanged() -> None:
    names = [
        "widget.tar.gz",
        "two words",
        "it's",
        "back\\slash",
        "$(id) `id`",
        "a\nb\x1b[2J\\'",
        "p\u0430y",
        "\udcff",
        "é",
        "",
    ]
    words = " ".join(map(shell_quote, names))
    assert words.isprintable()
    printed = subprocess.run(
        ["bash", "-c", f"printf '%s\\0' {words}"], capture_output=True, check=True
    ).stdout
    assert printed.split(b"\0")[:-1] == list(map(os.fsencode, names))


@pytest.mark.slow
@pytest.mark.parametrize("shell", ["bash", "dash", "zsh", "fish"])
def test_no_shell_runs_a_part_of_a_quoted_name(shell: str, tmp_path: Path) -> None:
    if not shutil.which(shell):
        pytest.skip(f"quoting of names, for lack of {shell}")

    # The first character decides between the two styles of quoting.
    escapes = ["".join(marks) for length in range(4) for marks in product("\\'\"", repeat=length)]
    names = [f"{start}{escape};echo >ran;#" for start in "a\x01" for escape in escapes]
    for number, name in enumerate([*names, "$(echo >ran)", "`echo >ran`", "(echo >ran)"]):
        (tmp_path / f"{number}.command").write_text(f"echo {shell_quote(name)}\n")

    # A syntax error is harmless, but ends the shell, so each command gets a shell of its own.
    script = f'for file in *.command; do {shell} "$file"; done'
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path)}
    done = subprocess.run(
        ["sh", "-c", script], cwd=tmp_path, env=environment, capture_output=True, check=False
    )
    assert b"a;echo >ran;#\n" in done.stdout
    assert not (tmp_path / "ran").exists()


@pytest.mark.parametrize("path", ["dist", "./-x", "usb/log.transfer", "/srv/widget@1.0+b1_x86-64.tar.gz"])
def test_one_plain_path_stays_in_a_suggested_command(path: str) -> None:
    assert path_or_placeholder(path) == path


@pytest.mark.parametrize(
    "paths",
    [("a", "b"), ("two words",), ("it's",), ("a;b",), ("a\\b",), ("a\nb",), ("über",), ("--yes",), ("",)],
)
def test_a_list_of_paths_or_a_path_that_is_not_plain_becomes_a_placeholder(paths: tuple[str, ...]) -> None:
    assert path_or_placeholder(*paths) == "FILE"
