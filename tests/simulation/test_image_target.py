# SPDX-License-Identifier: Apache-2.0
"""Checks what a publisher does to an image's registry in random histories, and that the model finds bugs."""

from collections.abc import Callable
from typing import Final

import pytest

from quorumseal.rules import delivery
from tests.simulation import image_target
from tests.simulation.planted_bugs import PlantedBug
from tests.simulation.scenario import assert_reached, explore

BUGS: Final = {
    "no attempt starts for a release that is held": (
        PlantedBug(delivery._DeliveryFinder._delivery_to, "if reason:", "if reason and reason != 'held':"),
        0,
    ),
    "no attempt starts for a release that is expired": (
        PlantedBug(delivery.find_obstacle, "validity not in usable", "False"),
        21,
    ),
    "no attempt starts for a release that is revoked": (
        PlantedBug(delivery._DeliveryFinder._withdrawal_from, "REVOKED, due=due", "HELD, due=due"),
        3,
    ),
    "an attempt needs a recent signature": (
        PlantedBug(delivery.find_obstacle, " or at > signed_at + MAX_SIGNATURE_AGE", ""),
        0,
    ),
    "no attempt starts after 30 days": (
        PlantedBug(delivery.find_obstacle, "at > request.signed_at + MAX_REQUEST_AGE", "False"),
        2,
    ),
    "only a numeric version becomes latest": (
        PlantedBug(delivery.is_latest, "return False", "return True"),
        0,
    ),
    "a backport does not become latest": (
        PlantedBug(delivery.is_latest, "delivery.was_delivered", "delivery.state is DeliveryState.DELIVERED"),
        0,
    ),
    "latest moves back to an approved image": (
        PlantedBug(delivery.find_image_at, "return image.digest", "return image.uri"),
        2,
    ),
    "latest moves back to a valid release": (
        PlantedBug(delivery.find_fallback, "is Validity.GOOD", "in (Validity.GOOD, Validity.HELD)"),
        1,
    ),
    "latest never moves back to an unratified emergency": (
        PlantedBug(delivery.find_fallback, "is Validity.GOOD", "in (Validity.GOOD, Validity.PROVISIONAL)"),
        12,
    ),
    "latest moves back to an approval whose proofs were delivered": (
        PlantedBug(delivery.find_fallback, " and _has_receipt_until(at, release, target)", ""),
        2,
    ),
    "latest moves back to the highest version": (
        PlantedBug(delivery._numeric_releases_at, "key=_version_numbers, ", ""),
        4,
    ),
    "the record says so if latest names a revoked image": (
        PlantedBug(delivery.may_keep_latest, "return True", "return False"),
        1,
    ),
}
"""For each promise of the model, a bug that breaks it, and a seed that finds the bug."""


@pytest.mark.slow
def test_a_publisher_that_follows_the_rules_delivers_and_tags_only_what_people_allow(
    count: Callable[..., int],
) -> None:
    reached = explore(image_target.play, range(count(10, deep=500)))

    assert_reached(
        reached,
        [
            *("a first delivery", "a repeat", "a failed attempt"),
            *("a backport", "a version that is not numeric"),
            *("a ratification", "a lifted hold", "a lifted revocation", "a go-ahead outlasts the 30 days"),
            *(f"a repeat is stopped: {reason}" for reason in ("held", "window", "too-old")),
            *("latest moves back", "latest keeps a revoked image"),
        ],
    )


@pytest.mark.parametrize("promise", BUGS)
def test_a_planted_bug_still_fits_the_products_code(promise: str, monkeypatch: pytest.MonkeyPatch) -> None:
    bug, _ = BUGS[promise]
    bug.plant(monkeypatch)


@pytest.mark.deep("searches")
@pytest.mark.parametrize("promise", BUGS)
def test_a_planted_bug_breaks_each_promise(promise: str, monkeypatch: pytest.MonkeyPatch) -> None:
    bug, seed = BUGS[promise]
    bug.plant(monkeypatch)

    with pytest.raises(AssertionError, match=f"^broken promise: {promise}"):
        explore(image_target.play, [seed])
