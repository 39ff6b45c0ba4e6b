# SPDX-License-Identifier: Apache-2.0
"""Tests what the inspection says about container images, whose contents it does not read."""

from pathlib import Path

import pytest

from quorumseal.cli.main import main
from signer_agent.inspection.inspector_runner import Baseline, LocalFile
from tests.harness.documents import START
from tests.signer_agent.inspection.archives import entry, image, tar
from tests.signer_agent.inspection.samples import codes_of, sample


def images(names: str) -> tuple[LocalFile, ...]:
    return tuple(
        LocalFile(name=name, sha256="00" * 32, uri=f"oci://acme.example/{name[0]}:1")
        for name in names.split()
    )


@pytest.mark.parametrize(
    ("old", "new", "warnings"),
    [("a b", "a b", set()), ("a", "b", set()), ("", "a", {"new-artifact"}), ("a", "a b", {"new-artifact"})],
)
def test_an_image_causes_a_warning_only_if_the_baseline_has_no_counterpart(
    old: str, new: str, warnings: set[str]
) -> None:
    baseline = Baseline(version="1.0", requested_at=START, artifacts=images(old))
    assert codes_of(sample(*images(new), baseline=baseline)) == warnings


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


@pytest.mark.parametrize(
    ("new", "warnings"),
    [
        ("a a/amd64", set()),
        ("b b/amd64", set()),
        ("a a/amd64 a/arm64", {"new-platform"}),
        ("b b/arm64", {"new-platform"}),
    ],
)
def test_a_platform_causes_a_warning_only_if_the_previous_image_did_not_list_it(
    new: str, warnings: set[str]
) -> None:
    baseline = Baseline(version="1.0", requested_at=START, artifacts=images("a a/amd64"))
    assert codes_of(sample(*images(new), baseline=baseline)) == warnings


@pytest.mark.parametrize("layers", ["a", "ab"])
def test_an_image_in_dockers_oldest_format_is_reported_as_not_inspected(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], layers: str
) -> None:
    (file := tmp_path / "image.tar").write_bytes(tar(*(entry(f"{name}/layer.tar", b"x") for name in layers)))
    main(["compare", str(file)])
    assert "? The archive may hold a container image" in capsys.readouterr().out
