# SPDX-License-Identifier: Apache-2.0
"""Files and images of another version are named, and honest releases get no warning."""

from typing import Any

import pytest

from signer_agent.inspection.broken_builds.other_version import check_version, find_leftovers
from signer_agent.inspection.images.model import ImagePlatform, LocalImage, Setting
from signer_agent.inspection.inspector_runner import Baseline, LocalFile
from tests.harness.documents import START
from tests.signer_agent.inspection.samples import sample


def files(names: str, build: str) -> tuple[LocalFile, ...]:
    return tuple(LocalFile(name=name, sha256=f"{build} {name}") for name in names.split())


def warnings_for(old: str, new: str, *, old_build: str = "old", **changes: Any) -> dict[str, list[str]]:
    """Return the details by message. Each release is given as a version and its files, or as ``""``."""
    version, _, names = new.partition(" ")
    old_version, _, old_names = old.partition(" ")
    baseline = Baseline(version=old_version, requested_at=START, artifacts=files(old_names, old_build))

    inputs = sample(*files(names, "new"), version=version, baseline=baseline if old else None, **changes)
    return {found.message: [detail.text for detail in found.details] for found in check_version(inputs)}


@pytest.mark.parametrize(
    ("old", "version", "name"),
    [
        ("1.1.0 tool-1.1.0.whl", "12.0", "tool-1.2.0.whl"),
        ("1.1.0 tool-1.1.0.whl", "latest", "tool-1.2.0.whl"),
        ("1.1.0 tool-1.1.0.whl", "1.1.1", "tool-1.1.0.whl"),
        ("1.1.0 tool-1.1.0.whl", "1.1.0.post1", "tool-1.1.0.whl"),
        ("1.1.0 tool-1.1.0.whl", "1.2.0", "tool-1.2.0rc1.whl"),
        ("1.1.0 tool-1.1.0.whl", "1.2.0", "tool-1.2.0.dev0+g4377095.whl"),
        ("v1.0 Acme-Tool-v1.0.zip", "v1.1", "acme_tool-1.0.zip"),
        ("1.0 python3.14-tool-1.0.zip", "1.1", "python3.14-tool-1.0.zip"),
        ("1.0 tool-1.0.jar", "1.1", "tool-1.1-SNAPSHOT.jar"),
        ("1.0 tool-1.0.zip", "1.1", "tool-1.1-dirty.zip"),
        ("", "10.0", "widget-1.0.0.whl"),
    ],
)
def test_a_file_with_another_version_after_a_known_prefix_is_named(old: str, version: str, name: str) -> None:
    expected = {f"These files are named for a version other than {version}": [name]}
    assert warnings_for(old, f"{version} {name} README.md") == expected


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("1.0 tool-1.0.whl", "v1.1.0-rc.1 tool-1.1.0rc1.whl tool_1.1.0~rc1-1_all.deb"),
        ("1.0 tool-1.0.whl", "1.1.0-beta tool-1.1.0b0.whl"),
        ("1.0 tool-1.0.whl", "2 tool-2.0.whl"),
        ("1.0 tool-1.0.whl", "1.1 tool-1.1.0+cu121.whl tool-1.1.7z tool-1.1-a1b2c3.zip"),
        ("1.0 tool-1.0.jar", "2.0-rc1 tool-2.0.jar"),
        ("1.0-jre tool-1.0-jre.jar", "1.1-jre tool-1.1-jre.jar"),
        ("1.0 tool-1.0.jar", "1.1-SNAPSHOT tool-1.1-SNAPSHOT.jar"),
        ("1.0 tool-1.0-snapshotter.zip", "1.1 tool-1.1-snapshotter.zip"),
        ("1.0 dirty-equals-1.0.zip", "1.1 dirty-equals-1.1.zip"),
        ("2027.1 core-3.1.zip zlib-1.3.zip", "2027.2 core-3.2.zip zlib-1.3.zip"),
        ("", "1.0 widget-1.0.zip zlib-1.3.zip"),
        ("", "nightly widget-1.0.zip"),
    ],
)
def test_an_honest_spelling_or_an_independent_version_gets_no_warning(old: str, new: str) -> None:
    assert warnings_for(old, new) == {}


@pytest.mark.parametrize(
    ("old", "new", "warns"),
    [
        ("1.11", "1.12", True),
        ("2.0-rc1", "2.0-rc2", True),
        ("2.0-rc1", "2.1", True),
        ("2.0-rc1", "2.0", False),
    ],
)
def test_the_baselines_bytes_get_a_warning_unless_a_candidate_becomes_final(
    old: str, new: str, warns: bool
) -> None:
    found = warnings_for(f"{old} tool", f"{new} tool", old_build="new")
    assert found == ({f"Everything in this release is identical to version {old}": ["tool"]} if warns else {})


def labeled(label: str | None) -> tuple[ImagePlatform, ...]:
    settings = []
    if label is not None:
        settings.append(Setting(name="label org.opencontainers.image.version", value=label, is_label=True))
    return (ImagePlatform(name="linux/amd64", settings=tuple(settings)),)


@pytest.mark.parametrize(
    ("old_label", "new_label", "warns"),
    [
        ("1.0", "1.0", True),
        ("v1.0.0", "main", True),
        ("1.0", None, True),
        ("1.0", "1.1-dirty", True),
        ("1.0", "v1.1.0", False),
        ("1.0", "1.1-rc.1", False),
        ("24.04", "24.04", False),
        (None, None, False),
    ],
)
def test_an_image_must_be_labeled_with_its_version_if_the_baselines_was(
    old_label: str | None, new_label: str | None, warns: bool
) -> None:
    image = LocalImage(
        name="app", is_alone=True, platforms=labeled(new_label), earlier_platforms=labeled(old_label)
    )
    found = warnings_for("1.0", "1.1", images=(image,))
    assert found == ({"These images are not labeled as version 1.1": ["app"]} if warns else {})


@pytest.mark.parametrize(
    ("version", "own", "leftover"),
    [
        ("1.1", "widget-1.1.tar.gz", "widget-1.0.tar.gz"),
        ("1.1", "widget-1.1-py3-none-any.whl", "widget-1.10-py3-none-any.whl"),
        ("1.1", "widget-1.1.tar.gz", "widget-1.0.1.tar.gz"),
        ("1.1", "widget-1.1.tar.gz", "widget-1.1rc1.tar.gz"),
        ("1.1", "widget-1.1.tar.gz", "widget-1.1.dev0.tar.gz"),
        ("1.0-rc.2", "widget-1.0rc2.tar.gz", "widget-1.0rc1.tar.gz"),
        ("1.0.0-beta.1", "widget-1.0b1.tar.gz", "widget-1.0a1.tar.gz"),
        ("v1.1", "widget-1.1.tar.gz", "widget-1.0.tar.gz"),
        ("1.1", "linux/widget-v1.1-amd64.zip", "linux/widget-v1.0-amd64.zip"),
        ("1.1-2", "widget_1.1-2_all.deb", "widget_1.0-2_all.deb"),
        ("2027.01", "widget-2027.1.tar.gz", "widget-2026.12.tar.gz"),
    ],
)
def test_a_file_that_differs_only_in_its_version_is_left_over(version: str, own: str, leftover: str) -> None:
    assert find_leftovers(version, [own, leftover, "README.md"]) == {leftover}


@pytest.mark.parametrize(
    ("version", "names"),
    [
        ("1.0-rc.1", "widget-1.0-rc.1.tar.gz widget-1.0rc1.tar.gz"),
        ("1.0.0-alpha.0", "widget-1.0.0-alpha.0.zip widget-1.0a0.zip"),
        ("v1.0", "widget-1.0.zip widget-v1.0.zip widget-1.0.0.zip"),
        ("1.1-2", "widget_1.1-2_all.deb widget_1.1.orig.tar.gz widget_1.1-2.debian.tar.xz"),
        ("1.1rc1", "widget-1.1rc1.tar.gz widget_1.1~rc1-1_all.deb widget-1.1-0.1.rc1.noarch.rpm"),
        ("1.1", "widget-1.1.zip widget-1.1-dev.zip widget-1.1-bin.zip widget-1.1-arm64.zip"),
        ("1.1", "widget-1.1.zip widget.zip widget-latest.zip SHA256SUMS"),
        ("1.1", "widget-1.1.zip zlib-1.2.zip zlib-1.3.zip"),
        ("1.1", "widget-1.1-python3.11.zip widget-1.1-python3.12.zip"),
        ("1.1", "widget-1.1.zip widget-1.0-to-1.1.zip compatibility/widget-1.0.zip"),
        ("1.1", "docs/1.0/index.html docs/1.1/index.html"),
        ("1.1", "widget-1.1rc2.zip"),
        ("nightly", "widget.zip widget-1.0.zip widget-1.1.zip"),
    ],
)
def test_an_honest_release_has_no_leftovers(version: str, names: str) -> None:
    assert find_leftovers(version, names.split()) == set()
