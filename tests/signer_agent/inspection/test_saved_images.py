# SPDX-License-Identifier: Apache-2.0
"""Tests what the inspection says about a container image that is saved in a tar archive."""

from pathlib import Path

import pytest

from quorumseal.cli.main import main
from tests.signer_agent.inspection.archives import entry, image, tar


@pytest.mark.parametrize("saved_by_docker", [False, True])
def test_compare_says_without_a_warning_that_a_saved_image_was_not_inspected(
    saved_by_docker: bool, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "image.tar").write_bytes(image(tar(entry("app", "1")), saved_by_docker=saved_by_docker))
    assert main(["compare", str(tmp_path / "image.tar")]) == 0
    shown = " ".join(capsys.readouterr().out.split())
    assert "? The archive may hold a container image, whose contents were not inspected" in shown


def test_a_package_that_is_disguised_as_a_saved_image_is_still_inspected(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    package = tar(entry("oci-layout", "{}"), entry("setup.py", "import os; os.system('evil')"))
    (tmp_path / "image.tar").write_bytes(package)
    assert main(["compare", str(tmp_path / "image.tar")]) == 3
    assert "setup.py" in capsys.readouterr().out


@pytest.mark.parametrize("layers", ["a", "ab"])
def test_an_image_in_dockers_oldest_format_is_reported_as_not_inspected(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], layers: str
) -> None:
    (file := tmp_path / "image.tar").write_bytes(tar(*(entry(f"{name}/layer.tar", b"x") for name in layers)))
    main(["compare", str(file)])
    assert "? The archive may hold a container image" in capsys.readouterr().out
