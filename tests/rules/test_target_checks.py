# SPDX-License-Identifier: Apache-2.0
"""Tests the format of targets, and the rules that they add for requests, extensions, and renewals."""

from typing import Any

import pytest

from quorumseal.frozen import replace
from quorumseal.rules.target_checks import check_target_files, is_approved_for
from quorumseal.statements.notes import Extension, RequestNotes, Unreadable
from quorumseal.statements.policy_settings import Target, has_readable_settings, published_images, targets_in
from tests.harness.documents import DAY, MINUTE, subject
from tests.harness.in_memory_org import POLICY, InMemoryOrg
from tests.harness.publishers import PYPI, with_targets
from tests.kernel.results import OK, answer
from tests.rules.submission_helpers import asks, declares

WHEELS = replace(PYPI, files=("widget-{version}-*.whl", "widget-{version}.tar.gz"))
MONITORED = replace(PYPI, publisher=None)


@pytest.mark.parametrize(
    "changes",
    [
        *(
            {"files": (pattern,)}
            for pattern in ("", "../a", "/a", "a/", "-a", "{name}", "a b", "a?", "\u0430.whl", "a\n")
        ),
        *(
            {"location": location}
            for location in (
                *(
                    "widget",
                    "pypi:",
                    "PyPI:widget",
                    "pypi:widget\n",
                    "pypi:a b",
                    "npm:a https://alice:secret@acme.example",
                    "pypi:\u202ea",
                    "git:--upload-pack",
                ),
                *("git:https://alice:secret@acme.example/a", "web:https://acme.example/?token=secret"),
            )
        ),
        {"files": ()},
        {"staging": "ci.example/widget", "location": "oci:acme.example/widget"},
        *(
            {"files": (), "staging": staging, "location": "oci:acme.example/widget"}
            for staging in (
                "widget",
                "acme/widget",
                "ci.example/a:1",
                "alice:secret@ci.example/a",
                "ci.example/../a",
            )
        ),
        *(
            {"files": (), "staging": "ci.example/widget", "location": location}
            for location in (None, "pypi:widget", "oci:acme.example/widget:1.0")
        ),
        {"publisher": None, "manual": True},
    ],
)
def test_a_malformed_target_makes_the_settings_unreadable(changes: dict[str, Any]) -> None:
    assert not has_readable_settings(replace(POLICY, **with_targets(replace(PYPI, **changes))))


@pytest.mark.parametrize(
    "location",
    [
        None,
        "npm:@acme/widget",
        "oci:localhost:5000/a",
        "git:https://acme.example/a",
        "npm:a https://acme.example/npm/",
    ],
)
def test_ordinary_locations_are_readable(location: str | None) -> None:
    assert has_readable_settings(replace(POLICY, **with_targets(replace(WHEELS, location=location))))


def test_a_signed_policy_with_a_git_location_and_tags_start_requests_keeps_its_targets() -> None:
    git = {
        "name": "tags",
        "product": "widget",
        "files": ["git-commit.txt"],
        "location": "git:https://acme.example/a",
        "tags_start_requests": True,
    }
    notes: dict[str, Any] = {**(POLICY.notes or {}), "targets": [git, MONITORED.to_json()]}
    policy = replace(POLICY, notes=notes)
    assert has_readable_settings(policy)
    assert [target.to_json() for target in targets_in(policy)] == notes["targets"]


def test_two_targets_cannot_have_the_same_name() -> None:
    assert not has_readable_settings(replace(POLICY, **with_targets(PYPI, WHEELS)))


@pytest.mark.parametrize(
    ("version", "files", "expected"),
    [
        ("1.0", "widget-1.0-py3.whl widget-1.0.tar.gz notes.txt", OK),
        ("1.0", "widget-1.0.tar.gz", "request.target_files"),
        ("1.0", "widget-1.0-py3.whl", "request.target_files"),
        ("1.0", "widget-1.0-a/b.whl widget-1.0.tar.gz", "request.target_files"),
        ("1.0-rc.1", "widget-1.0rc1-py3.whl widget-1.0rc1.tar.gz", "request.target_files"),
    ],
)
@pytest.mark.parametrize("target", [WHEELS, replace(WHEELS, publisher=None)])
def test_every_pattern_must_match_a_file(target: Target, version: str, files: str, expected: str) -> None:
    org = InMemoryOrg(**with_targets(target))
    assert asks(org, version=version, artifacts=tuple(map(subject, files.split()))) == expected


@pytest.mark.parametrize(
    ("target", "action", "expected"),
    [
        (WHEELS, "break-glass", OK),
        (replace(WHEELS, break_glass=True), "break-glass", OK),
        (replace(WHEELS, break_glass=True), "hold", OK),
        (WHEELS, "revoke", OK),
        (replace(WHEELS, product="gadget"), "release", OK),
    ],
)
def test_required_files_are_checked_only_for_targets_that_would_receive_the_release(
    target: Target, action: str, expected: str
) -> None:
    org = InMemoryOrg()
    org.release()
    org.change(**with_targets(target))
    version = "1.0" if action in ("hold", "revoke") else "1.1"
    assert asks(org, action=action, version=version) == expected


def test_a_break_glass_release_can_be_ratified_although_it_lacks_a_file() -> None:
    org = InMemoryOrg(**with_targets(WHEELS))
    org.release(action="break-glass")
    assert asks(org, artifacts=(subject(content=b"other"),)) == "request.target_files"
    assert asks(org) == OK


def test_the_target_file_check_is_skipped_under_unreadable_settings() -> None:
    org = InMemoryOrg()
    assert (
        answer(check_target_files, org.draft(), Unreadable(code="policy.unreadable", detail=""), org.store)
        == OK
    )


@pytest.mark.parametrize(
    ("target", "action", "expected"),
    [(PYPI, "release", "request.deadline delivery"), (MONITORED, "release", OK), (PYPI, "revoke", OK)],
)
def test_a_request_timeout_must_leave_time_for_the_publisher(
    target: Target, action: str, expected: str
) -> None:
    org = InMemoryOrg(**with_targets(target))
    if action == "revoke":
        org.release()
    expires = org.now + 60 * DAY
    late = RequestNotes(deadline=org.now + 30 * DAY + MINUTE)
    assert asks(org, "alice", action, expires=expires, notes=late.to_json()) == expected
    request = org.submit_request(action=action, expires=expires)
    for deadline, code in ((request.signed_at + 30 * DAY, OK), (request.signed_at + 31 * DAY, expected)):
        assert declares(org, Extension, "rita", request=request.digest, deadline=deadline) == code


def test_an_image_target_needs_an_image_from_staging_and_a_pattern_matches_no_image() -> None:
    staging = "registry.acme.example/staging/widget"
    target = replace(PYPI, files=(), staging=staging, location="oci:registry.acme.example/widget")
    staged, other = (replace(subject("widget"), uri=f"oci://{staging}{end}") for end in (":1", "-2:1"))
    org = InMemoryOrg(**with_targets(target))
    assert [asks(org, artifacts=(artifact,)) for artifact in (subject(), other, staged)] == [
        "request.target_files",
        "request.target_files",
        OK,
    ]
    assert replace(PYPI, files=("*",)).matches(org.draft(artifacts=(staged,))) == {"*": ()}


def test_an_approval_does_not_cover_a_target_that_now_takes_another_image_of_the_release() -> None:
    target = replace(PYPI, files=(), staging="ci.example/widget", location="oci:acme.example/widget")
    images = (replace(subject(name), uri=f"oci://ci.example/{name}:1") for name in ("debug", "widget"))
    org = InMemoryOrg(**with_targets(target))
    release = org.ceremony_state_of(org.release(artifacts=tuple(images)))

    assert is_approved_for(release, target)
    assert not is_approved_for(release, replace(target, staging="ci.example/debug"))


def test_a_staged_image_is_published_at_each_location_with_the_version_as_its_tag() -> None:
    targets = [
        replace(PYPI, name=name, files=(), staging="ci.example/widget", location=f"oci:{name}.example/widget")
        for name in ("a", "b")
    ]
    images = (replace(subject(name), uri=f"oci://ci.example/{name}:latest") for name in ("tools", "widget"))
    request = InMemoryOrg().draft(version="1.0+7", artifacts=tuple(images))
    published = published_images(request, replace(POLICY, **with_targets(*targets)))
    assert [image.address for image in published] == [
        "ci.example/tools:latest",
        "a.example/widget:1.0_7",
        "b.example/widget:1.0_7",
    ]
    unreadable = replace(POLICY, notes={"future_setting": True})
    assert [image.repository for image in published_images(request, unreadable)] == [
        "ci.example/tools",
        "ci.example/widget",
    ]


@pytest.mark.parametrize(("more", "registry"), [({}, "a.example"), ({"future_field": True}, "ci.example")])
def test_image_references_follow_a_readable_target_even_if_other_settings_are_unreadable(
    more: dict[str, bool], registry: str
) -> None:
    target = replace(PYPI, files=(), staging="ci.example/widget", location="oci:a.example/widget")
    request = InMemoryOrg().draft(artifacts=(replace(subject("widget"), uri="oci://ci.example/widget:1"),))
    policy = replace(POLICY, notes={"turns": [], "targets": [{**target.to_json(), **more}]})
    assert [image.repository for image in published_images(request, policy)] == [f"{registry}/widget"]


def test_an_image_in_an_old_bundle_keeps_its_published_name_despite_removed_settings_and_locations() -> None:
    staged = replace(PYPI, name="a", files=(), staging="ci.example/widget", location="oci:a.example/widget")
    targets = [staged.to_json(), {**PYPI.to_json(), "location": "github:acme/widget"}]
    request = InMemoryOrg().draft(artifacts=(replace(subject("widget"), uri="oci://ci.example/widget:2.0"),))
    (image,) = published_images(request, replace(POLICY, notes={"turns": [], "targets": [*targets]}))
    assert image.address == "a.example/widget:1.0"


def test_an_unapproved_request_does_not_exempt_its_files_from_the_targets() -> None:
    org = InMemoryOrg()
    org.submit_request()
    org.change(**with_targets(WHEELS))
    assert asks(org) == "request.target_files"
