# SPDX-License-Identifier: Apache-2.0
"""Tests bash completion. ``scripts/generate --check`` compares the files of all shells with the commands."""

import subprocess
from pathlib import Path

import pytest

COMPLETION = Path(__file__).parents[1] / "deploy/share/bash-completion/completions/quorumseal"


@pytest.mark.parametrize(
    ("typed", "offered"),
    [
        ("ver", "verify"),
        ("agent ", "run token"),
        ("key ", "rotate offline block dismiss"),
        ("verify widget.tar.gz --tr", "--trust"),
        ("audit query wai", "waivers"),
        ("verify --trust ", "trust.json"),
        ("request widget@1.0 tr", "trust.json"),
        ("coordinator init --dem", ""),  # This option is also hidden from the help.
    ],
)
def test_bash_completion_offers_matching_commands_and_options(
    tmp_path: Path, typed: str, offered: str
) -> None:
    (tmp_path / "trust.json").touch()
    script = (
        'source "$0"; COMP_WORDS=(quorumseal "$@") COMP_CWORD=$#; _shtab_quorumseal; echo "${COMPREPLY[*]}"'
    )
    words = ["bash", "-c", script, str(COMPLETION), *typed.split(" ")]
    assert subprocess.check_output(words, text=True, cwd=tmp_path) == f"{offered}\n"
