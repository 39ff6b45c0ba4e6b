# SPDX-License-Identifier: Apache-2.0
"""Tests which options ``request`` without a release and a CI job's ``request`` accept."""

from pathlib import Path

import pytest

from quorumseal.cli.main import main

CONTENTS = ["--evidence file", "--ticket T-1"]
EXCEPTIONS = ["--waive tests", "--lift", "--for bob"]
SIGNING = ["--deadline 2d", "--reason why", "--role qa"]
REVIEWING = ["--check tests", "--accept-warnings lift"]
AIR_GAP = ["--from log", "--out signed"]
HARMLESS = ["--yes", "--no-approve", "--no-upload", "--home home", "--json"]
OPTIONS = [*CONTENTS, *EXCEPTIONS, *SIGNING, *REVIEWING, *AIR_GAP, *HARMLESS]


@pytest.fixture(autouse=True)
def directory_without_agent(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("QUORUMSEAL_HOME", str(tmp_path))
    Path("file").write_text("widget")


@pytest.mark.parametrize("option", [*OPTIONS, "--image acme.example/widget:1"])
def test_request_without_a_release_refuses_options_for_scripts_or_for_one_release(
    option: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(f"request {option}".split()) == 2

    is_refused = option.startswith((*CONTENTS, *EXCEPTIONS, "--reason", "--image", "--yes", "--json"))
    expected = "need a release" if is_refused else "No agent is set up"
    assert expected in " ".join(capsys.readouterr().err.split())


@pytest.mark.parametrize("option", OPTIONS)
def test_ci_job_request_refuses_only_options_that_need_a_signer(
    option: str, capsys: pytest.CaptureFixture[str]
) -> None:
    code = main(f"request widget@1.0 file --as-job acme@host:1 --print-audience {option}".split())
    is_refused = "A CI job needs" in capsys.readouterr().err
    if option in (*CONTENTS, *HARMLESS):
        assert code == 0
        assert not is_refused
    else:
        assert code == 2
        assert is_refused
