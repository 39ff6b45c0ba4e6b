# SPDX-License-Identifier: Apache-2.0
"""Tests the Windows rules for names and quoting on any system. ``tests/windows`` uses real shells."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorumseal.cli.command_table import COMMANDS
from quorumseal.cli.main import _UNIX_ONLY_PACKAGES, main
from quorumseal.errors import QuorumsealError, UserFacingError
from quorumseal.platforms.programs import split_command
from quorumseal.platforms.windows_quoting import quote_for_windows
from quorumseal.statements.file_names import check_names
from quorumseal.system.files import check_usable_names
from quorumseal.terminal.untrusted_text import quote_untrusted_name, shell_quote

SPECIAL_NAMES = [
    *(
        [name]
        for name in ("CON", "d/nul.txt", "COM1.tar.gz", "CONOUT$", "a:b", "C:x", "C:/x", "..\\a", "a.", "a ")
    ),
    ["a.zip", "A.zip"],
    ["d", "D/a"],
]
IMPORT_WITHOUT_UNIX = """
import importlib, os, signal, sys
from quorumseal.platforms import files, locks, unix_sandbox  # Windows uses other code instead of these.
for module in "fcntl", "grp", "pty", "pwd", "resource", "termios", "tty":
    sys.modules[module] = None
for name in "SIGALRM", "SIGHUP", "SIGKILL", "SIGPIPE", "alarm", "pause", "setitimer":
    delattr(signal, name)
del os.killpg, os.getuid, os.geteuid, os.O_NOFOLLOW
for module in sys.argv[1:]:
    importlib.import_module(module)
"""


@pytest.fixture
def on_windows(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "platform", "win32")


@pytest.mark.usefixtures("on_windows")
@pytest.mark.parametrize("names", SPECIAL_NAMES)
def test_special_names_are_refused_in_a_request_and_again_before_they_are_used(names: list[str]) -> None:
    with pytest.raises(QuorumsealError, match=r"request\.file_name"):
        check_names(names)
    with pytest.raises(UserFacingError, match="cannot be used on Windows") as refused:
        check_usable_names(names)
    assert refused.value.code == "file.name"


@pytest.mark.usefixtures("on_windows")
def test_the_names_of_bundles_and_artifacts_are_usable() -> None:
    check_usable_names(["con@1.0+a..quorumseal.json", "dist/widget 1.0.tgz.asc"])


@pytest.mark.usefixtures("on_windows")
@pytest.mark.parametrize(
    ("text", "quoted"),
    [
        (r"C:\Users\bob\.quorumseal", r"C:\Users\bob\.quorumseal"),
        ("widget@1.0", "widget@1.0"),
        (r"C:\Users\Zoë O'Neil", '"C:\\Users\\Zoë O\'Neil"'),
        ("C:\\My Files\\", '"C:\\My Files\\\\"'),
        ("", '""'),
        ("@splat", '"@splat"'),
        ("100%", '"100$([char]0x25)"'),
        ("a\u202eb", '"a$([char]0x202E)b"'),
    ],
)
def test_an_argument_is_quoted_only_as_much_as_needed(text: str, quoted: str) -> None:
    assert shell_quote(text) == quoted


@pytest.mark.slow
@given(st.text(st.sampled_from("$`%\"'\u201c\u201d\u201e\\&|;() \n\0a") | st.characters()))
def test_no_text_can_leave_its_quotes_or_expand_inside_them(text: str) -> None:
    quoted = quote_for_windows(text, ascii_only=True).replace("⟨U+0022⟩", "x")
    literal = re.sub(r"\$\(\[char\]0x[0-9A-F]{1,4}\)", "x", quoted)
    assert re.fullmatch(r'[\w@+=:./\\-]+|"[^"$`%]*"', literal)
    assert literal.isascii()
    assert literal.isprintable()


@pytest.mark.usefixtures("on_windows")
def test_a_name_in_a_finding_looks_the_same_as_on_linux() -> None:
    assert quote_untrusted_name("a b") == "'a b'"


@pytest.mark.usefixtures("on_windows")
def test_the_path_of_an_editor_keeps_its_backslashes() -> None:
    assert split_command(r'"C:\Program Files\vim.exe" -u C:\vimrc') == [
        r"C:\Program Files\vim.exe",
        "-u",
        r"C:\vimrc",
    ]


@pytest.mark.usefixtures("on_windows")
@pytest.mark.parametrize("line", ["coordinator run", "try", "release-key create"])
def test_a_unix_only_command_fails_on_windows_and_writes_nothing(
    line: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    assert main(line.split()) == 2
    assert f'"quorumseal {line}" is not available on Windows' in capsys.readouterr().err
    assert [*tmp_path.iterdir()] == []


@pytest.mark.slow
def test_the_commands_for_windows_can_be_imported_without_the_names_that_only_unix_has() -> None:
    modules = {command.module for command in COMMANDS.values()}
    portable = sorted(module for module in modules if not module.startswith(_UNIX_ONLY_PACKAGES))
    subprocess.run([sys.executable, "-c", IMPORT_WITHOUT_UNIX, *portable], check=True)
