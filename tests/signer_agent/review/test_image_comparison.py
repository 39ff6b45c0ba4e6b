# SPDX-License-Identifier: Apache-2.0
"""An image as its reviewers see it: compared with the one that was approved last."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from quorumseal.artifacts.contents.change import Change, Weight
from quorumseal.artifacts.finder import Sources, find_artifacts
from quorumseal.artifacts.images.reference import images_of
from quorumseal.artifacts.private_copies import PrivateCopies
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.statements.statements import Request
from signer_agent.home.home import Home
from signer_agent.releases.request import fetch_image
from signer_agent.review.image_comparison import compare_image
from tests.stage.archives import entry, tar
from tests.stage.organisation import Organisation
from tests.stage.small_image import small_image
from tests.stage.small_registry import SmallRegistry, small_registry

OLD, NEW = (tar(entry("app", version)) for version in ("1.0", "1.1"))


@pytest.fixture
def registry() -> Iterator[SmallRegistry]:
    with small_registry() as registry:
        for tag, layer, user in (("1.0", OLD, "app"), ("1.1", NEW, "root")):
            image = small_image(platforms=["linux/amd64"], layers=[layer], config={"config": {"User": user}})
            image.place(registry, tag)
        yield registry


def request(registry: SmallRegistry, version: str) -> Request:
    subjects = fetch_image(f"{registry.host}/widget:{version}").subjects
    return Organisation().request(version=version, subjects=subjects)


def compare(folder: Path, new: Request, last: Request, sources: Sources) -> list[Change]:
    """Return what needs an explanation."""
    home = Home(folder)
    home.state.mkdir(exist_ok=True, parents=True)
    (image,) = images_of(new)
    found = compare_image(home, image, last, find_artifacts(new, sources), PrivateCopies())
    return [change for change in found if change.weight is not Weight.RECORD]


def test_an_agent_fetches_the_layers_of_an_image_once(tmp_path: Path, registry: SmallRegistry) -> None:
    last, new = request(registry, "1.0"), request(registry, "1.1")
    (root,) = compare(tmp_path, new, last, Sources())
    assert root.names == ("app",)
    registry.heard.clear()
    assert compare(tmp_path, new, last, Sources()) == [root]  # as it approves, after a review
    heard = {target.rpartition("/")[2] for target, _ in registry.heard}
    assert heard & {digest_of(OLD), digest_of(NEW)} == set()


def test_an_image_that_was_not_compared_is_never_calm(tmp_path: Path, registry: SmallRegistry) -> None:
    last, new = request(registry, "1.0"), request(registry, "1.1")
    (unread,) = compare(tmp_path, new, last, Sources(fetch=False))
    assert unread.text == "This agent did not look into the image"
    registry.manifests = {place: each for place, each in registry.manifests.items() if place[1] != "1.0"}
    del registry.manifests["widget", images_of(last)[0].digest]
    deleted, root, *_ = compare(tmp_path, new, last, Sources())
    assert root.text == "It runs as root"
    assert deleted.text == "The image of 1.0 could not be fetched to compare with"
