# SPDX-License-Identifier: Apache-2.0
"""Tests the verifier and the Windows code in ``quorumseal.platforms`` under Wine, without a coordinator."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from quorumseal.platforms.windows_quoting import quote_for_windows
from tests.harness.conformance import CASES
from tests.windows.wine import GUEST, Wine, agent_pipe, windows_path

pytestmark = pytest.mark.slow

LIST_KEYS = """
from quorumseal.errors import UserFacingError
from quorumseal.keys.ssh_agent import list_agent_keys
try:
    print(list_agent_keys())
except UserFacingError as error:
    print(error.reason)
"""
PORTABLE = ["a b", "a&b", "a|b", "a;b", "a,b", "(a)", "a^b", "it's", "@a", "#a", "{a}", "a>b", "-a.b", "1.10"]
POWERSHELL_ONLY = ["$(ni x)", "`$a", "%PATH%", "a\u201d;ni x;\u201c", "$a&echo>x", "a\u202eb\n😀"]


def test_all_conformance_cases_pass(wine: Wine) -> None:
    total = len(CASES)
    assert total > 700
    assert wine.run(windows_path(GUEST / "conformance_cases.py")) == f"{total} cases passed on win32\n"


def test_nothing_is_sent_to_a_pipe_that_another_user_owns(wine: Wine) -> None:
    with agent_pipe(wine, owner="S-1-5-21-1-2-3-1001", is_silent=True) as requests:
        assert "Another user of this computer owns the named pipe" in wine.run("-c", LIST_KEYS)
    assert requests == []


def test_a_missing_or_silent_ssh_agent_has_no_keys(wine: Wine) -> None:
    assert wine.run("-c", LIST_KEYS) == "[]\n"
    with agent_pipe(wine, is_silent=True) as requests:
        assert wine.run("-c", LIST_KEYS) == "[]\n"
    assert len(requests) == 1


def test_no_library_is_loaded_from_the_current_directory(wine: Wine, tmp_path: Path) -> None:
    (tmp_path / "planted.dll").write_bytes((wine.directory / "python/python3.dll").read_bytes())
    script = """
from ctypes import windll
from os.path import abspath
from quorumseal.cli.main import _exclude_current_directory_from_program_search
_exclude_current_directory_from_program_search()
print([bool(windll.kernel32.LoadLibraryW(name)) for name in ("planted.dll", abspath("planted.dll"))])
"""
    assert wine.run("-c", script, cwd=tmp_path) == "[False, True]\n"


def test_files_keep_their_bytes_and_are_replaced_while_a_reader_finishes(wine: Wine, tmp_path: Path) -> None:
    script = r"""
import threading
from quorumseal.errors import UserFacingError
from quorumseal.system.files import read_bytes, replace_file, write_private_file
data = b"a\nb\r\n\x1ac"
with write_private_file("größe", replace=False) as file:
    file.write(data)
try:
    with write_private_file("größe", replace=False) as file:
        file.write(b"overwritten")
except UserFacingError as error:
    print(error.code, read_bytes("größe", 100) == data)
threading.Timer(0.1, open("größe").close).start()
replace_file("größe", data * 2)
"""
    assert wine.run("-c", script, cwd=tmp_path) == "usage.file True\n"
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == {"größe": b"a\nb\r\n\x1ac" * 2}


def test_cmd_reads_quoted_arguments_and_runs_nothing_else(wine: Wine, tmp_path: Path) -> None:
    (tmp_path / "show.py").write_text("import json, sys; print(json.dumps(sys.argv[1:]))")
    texts = [*PORTABLE, "C:\\My Files\\", *POWERSHELL_ONLY, '"&echo>x&"']
    quoted = " ".join(quote_for_windows(text, ascii_only=True) for text in texts)
    script = f"import os, sys; os.system(sys.executable + ' show.py ' + {quoted!r})"
    received = json.loads(wine.run("-c", script, cwd=tmp_path))
    assert received[: len(PORTABLE) + 1] == texts[: len(PORTABLE) + 1]
    assert len(received) == len(texts)
    assert [path.name for path in tmp_path.iterdir()] == ["show.py"]


def test_powershell_reads_quoted_arguments_and_runs_nothing_else(wine: Wine, tmp_path: Path) -> None:
    texts = [*PORTABLE, *POWERSHELL_ONLY, r"C:\Users\bob\.quorumseal", "widget@1.0", "--trust"]
    quoted = " ".join(quote_for_windows(text, ascii_only=True) for text in texts)
    command = f"{sys.executable} -c 'import json, sys; print(json.dumps(sys.argv[1:]))' {quoted}"
    powershell = wine.directory / "powershell"
    offline = {"POWERSHELL_TELEMETRY_OPTOUT": "1", "DOTNET_SYSTEM_GLOBALIZATION_INVARIANT": "1"}
    shown = subprocess.check_output(
        [powershell / "bin/pwsh", "-NoProfile", "-Command", command], cwd=tmp_path, env=os.environ | offline
    )
    assert json.loads(shown) == texts
    assert [*tmp_path.iterdir()] == []
