# SPDX-License-Identifier: Apache-2.0
"""Tests for separating a request's container images from its files."""

import pytest

from quorumseal.kernel.documents import Sha256, Subject
from quorumseal.statements.file_names import check_artifact_names
from quorumseal.statements.image_file_split import files_in, images_in, placeholders_for
from tests.kernel.results import answer

DIGEST = "sha256:" + "00" * 32


def artifact(name: str, address: str = "") -> Subject:
    return Subject(name=name, digest=Sha256(sha256=bytes(32)), uri=f"oci://{address}" if address else None)


def test_artifacts_are_split_into_images_with_their_platforms_and_ordinary_files() -> None:
    names = ("acme/widget", "acme/widget/tools")
    images = [artifact(f"{name}{end}", f"r.example/{name}:1") for name in names for end in ("", "/linux")]
    file = artifact("acme/widget/build-info.json")
    found = images_in([file, *reversed(images)])
    assert [(image.name, [*image.subjects]) for image in found] == [
        (names[0], images[:2]),
        (names[1], images[2:]),
    ]
    assert files_in([file, *images]) == (file,)


@pytest.mark.parametrize("end", ["", ":1.0", f":1.0@{DIGEST}", f"@{DIGEST}"])
def test_a_pinned_image_reference_has_the_digest_and_no_tag(end: str) -> None:
    for place in ("r.example/widget", "r.example:5000/widget"):
        assert images_in([artifact("widget", place + end)])[0].pinned == f"{place}@{DIGEST}"


def test_a_platform_name_may_be_nested_under_its_image_but_not_contain_shell_characters() -> None:
    check_artifact_names(
        [artifact("widget", "r.example/widget"), artifact("widget/linux", "r.example/widget")]
    )
    misleading = artifact("widget/$(id)", "r.example/widget")
    assert answer(check_artifact_names, [misleading]) == "request.file_name character"


@pytest.mark.parametrize(
    ("uris", "expected"),
    [([None], "FILE"), (["oci://a"], "--image IMAGE"), ([None, "oci://a"], "FILE --image IMAGE")],
)
def test_a_suggested_command_has_a_placeholder_for_each_kind_of_artifact(
    uris: list[str | None], expected: str
) -> None:
    assert placeholders_for(uris) == expected
