# SPDX-License-Identifier: Apache-2.0
"""Tests that a changed rule or target shows what differs, and that no change can be hidden in it."""

import io
from datetime import timedelta
from typing import Any, Final

import pytest
from hypothesis import given
from hypothesis import strategies as st

from quorumseal.frozen import field_annotations, replace
from quorumseal.kernel.policy import Policy, Rule
from quorumseal.messages.formatting import rule_sentences, rule_text, target_sentences, target_text
from quorumseal.messages.policy_changes import change_text
from quorumseal.policy.policy_diff import compare_policies
from quorumseal.policy.proposal_review import ProposalReview
from quorumseal.policy.report_types import PolicyChange, change
from quorumseal.statements.policy_settings import Target, require_settings
from quorumseal.terminal.screen import Screen
from signer_agent.organization.screens import draw_review
from tests.harness.documents import names, need, rule
from tests.policy.harness import first_proposal

FIRST: Final = first_proposal()
RULE: Final = rule("break-glass", [need("engineering"), need("security")], "everyone", veto=names("security"))
TARGET: Final = Target(
    name="index", product="widget", files=("a.whl", "a.tar.gz"), location="pypi:widget", publisher="ci"
)

# These tables have values for each field, with the words that the screen must use for them. Some values are
# chosen to resemble others, such as a role that is named "no" or a publisher that is named "none".
RULE_VALUES: Final[dict[str, dict[Any, str]]] = {
    "quorum": {
        (need("everyone", 2),): "It requires any 2 people.",
        (need("people", 2),): "It requires 2 approvals from people.",
        (need("legal"), need("security")): "It requires 1 approval each from legal and security.",
        (need("security"), need("legal")): "It requires 1 approval each from security and legal.",
        (need("legal", 2), need("security")): (
            "It requires 2 approvals from legal and 1 approval from security."
        ),
        (need("security", 2, "scan"),): "It requires 2 approvals from security (with the scan check).",
        (need("security", 2, "sbom scan"),): (
            "It requires 2 approvals from security (with the sbom and scan checks)."
        ),
    },
    "requester_counts": {
        True: "The requester's own approval counts.",
        False: "The requester's own approval does not count.",
    },
    "requesters": {
        names("everyone"): "Anyone on the team can request it.",
        names("everyone ci"): "Anyone on the team or in the ci role can request it.",
        names("a b c d e f g"): "The a, b, c, d, e, f, or g role can request it.",
    },
    "veto": {
        names(""): "No one can veto it.",
        names("no"): "The no role can veto it.",
        names("legal security"): "The legal or security role can veto it.",
    },
    "waivable": {
        names(""): "A request can waive no checks.",
        names("no"): "A request can waive the no check.",
        names("sbom scan"): "A request can waive the sbom and scan checks.",
    },
    "duration": {
        timedelta(days=3): "It lasts 3 days.",
        timedelta(minutes=3): "It lasts 3 minutes.",
        timedelta(days=3, seconds=1): "It lasts 259,201 seconds.",
    },
}
TARGET_VALUES: Final[dict[str, dict[Any, str]]] = {
    "product": {"widget": "Its product is widget.", "gadget": "Its product is gadget."},
    "location": {
        None: "It has no location.",
        "pypi:widget": "Its location is pypi:widget.",
        "pypi:widget https://a.example": "Its location is pypi:widget https://a.example.",
    },
    "files": {
        ("a",): 'It needs "a".',
        ("a", "b"): 'It needs "a" and "b".',
        ("b", "a"): 'It needs "b" and "a".',
        ("a,", "and", "b"): 'It needs "a,", "and", and "b".',
    },
    "publisher": {
        "ci": "When a release is approved, ci delivers it.",
        "none": "When a release is approved, none delivers it.",
    },
    "break_glass": {
        None: "Emergency releases are not published there.",
        True: "If the rules allow emergency releases, those are published too, which cannot be undone.",
    },
}


def values_from(table: dict[str, dict[Any, str]]) -> st.SearchStrategy[dict[str, Any]]:
    return st.fixed_dictionaries({name: st.sampled_from(list(values)) for name, values in table.items()})


def policy_with(rules: list[Rule], target: Target) -> Policy:
    settings = replace(require_settings(FIRST.policy), targets=(target,))
    return replace(FIRST.policy, rules=tuple(rules), notes=settings.to_json())


def compare(old: Policy, new: Policy) -> tuple[PolicyChange, ...]:
    assert FIRST.root is not None
    return compare_policies(FIRST.root, old, FIRST.root, new)


def entries_on_screen(old: Policy, new: Policy) -> list[str]:
    """Draw the review, and return the text of each change as one line."""
    output = io.StringIO()
    review = ProposalReview(
        differences=compare(old, new),
        consequences=(),
        warnings=(),
        unknowns=(),
        invalidated=(),
        unproven=(),
        leaves_no_spare=False,
        signed_by=(),
    )
    draw_review(Screen(output), review, if_unchanged="Nothing changes.")
    words = output.getvalue().split()
    return " ".join("\n" if word in ("!", "·") else word for word in words).split("\n")


def assert_shows_only_differences(
    entry: str, table: dict[str, dict[Any, str]], old: dict[str, Any], new: dict[str, Any]
) -> None:
    changed = [name for name in table if old[name] != new[name]]
    assert entry.count("New:") == len(changed)
    for name in changed:
        assert f"New: {table[name][new[name]]} Old: {table[name][old[name]]}" in entry


@pytest.mark.slow
@given(
    old_rules=st.tuples(values_from(RULE_VALUES), values_from(RULE_VALUES)),
    new_rules=st.tuples(values_from(RULE_VALUES), values_from(RULE_VALUES)),
    old_target=values_from(TARGET_VALUES),
    new_target=values_from(TARGET_VALUES),
    old_rule_of=st.fixed_dictionaries({product: st.integers(0, 1) for product in ("p1", "p2", "p3")}),
    new_rule_of=st.fixed_dictionaries({product: st.integers(0, 1) for product in ("p1", "p2", "p3")}),
)
def test_every_change_is_on_the_screen_when_several_fields_change_and_products_move_between_rules(
    *,
    old_rules: tuple[dict[str, Any], ...],
    new_rules: tuple[dict[str, Any], ...],
    old_target: dict[str, Any],
    new_target: dict[str, Any],
    old_rule_of: dict[str, int],
    new_rule_of: dict[str, int],
) -> None:
    def build(rules: tuple[dict[str, Any], ...], rule_of: dict[str, int], target: dict[str, Any]) -> Policy:
        built = []
        for index, values in enumerate(rules):
            products = frozenset(product for product in rule_of if rule_of[product] == index)
            built.append(replace(RULE, products=products, **values))
        return policy_with(built, replace(TARGET, **target))

    entries = entries_on_screen(
        build(old_rules, old_rule_of, old_target), build(new_rules, new_rule_of, new_target)
    )

    for product in old_rule_of:
        old = old_rules[old_rule_of[product]]
        new = new_rules[new_rule_of[product]]
        about_product = [entry for entry in entries if product in entry]
        assert len(about_product) == (old != new)
        for entry in about_product:
            quorum = RULE_VALUES["quorum"][new["quorum"]].removeprefix("It ")
            assert quorum in entry.partition("Old:")[0]
            assert_shows_only_differences(entry, RULE_VALUES, old, new)

    about_target = [entry for entry in entries if "the target index" in entry]
    assert len(about_target) == (old_target != new_target)
    for entry in about_target:
        place = f"at {new_target['location']}" if new_target["location"] else "with no location"
        assert f"Change the target index for {new_target['product']} {place}." in entry
        assert_shows_only_differences(entry, TARGET_VALUES, old_target, new_target)


def target_change(old: Target, new: Target) -> str:
    (found,) = compare(policy_with([RULE], old), policy_with([RULE], new))
    assert found.weakens
    return change_text(found)


def test_a_changed_rule_shows_its_products_and_its_quorum_even_if_they_stay_the_same() -> None:
    (found,) = compare(policy_with([RULE], TARGET), policy_with([replace(RULE, veto=names(""))], TARGET))
    assert found.weakens
    assert change_text(found) == (
        "Change the break-glass rule for gadget and widget. "
        "It still requires 1 approval each from engineering and security. "
        "New: No one can veto it. Old: The security role can veto it."
    )


def test_a_target_that_gains_a_publisher_says_that_emergency_releases_are_now_published() -> None:
    published = replace(TARGET, break_glass=True, manual=True)
    assert target_change(replace(published, publisher=None, manual=None), published) == (
        "Change the target index for widget at pypi:widget. "
        'New: When someone runs "quorumseal publish", ci delivers it. Old: No publisher delivers it. '
        "New: If the rules allow emergency releases, those are published too, which cannot be undone. "
        "Old: The monitor accepts break-glass releases there."
    )


def test_a_target_that_becomes_an_image_shows_its_files_and_its_staging_repository() -> None:
    files = replace(TARGET, location="oci:a.example/widget")
    assert target_change(files, replace(files, files=(), staging="b.example/widget")) == (
        "Change the target index for widget at oci:a.example/widget. "
        'New: It needs no files. Old: It needs "a.whl" and "a.tar.gz". '
        "New: It needs an image from b.example/widget. Old: It needs no image."
    )


@pytest.mark.parametrize(
    ("name", "value"), [("tags_start_requests", True), ("manual", False), ("break_glass", False)]
)
def test_a_change_that_no_sentence_shows_adds_the_full_texts_after_the_other_changes(
    name: str, value: Any
) -> None:
    new = replace(TARGET, files=("*",), **{name: value})
    assert target_change(TARGET, new) == (
        "Change the target index for widget at pypi:widget. "
        'New: It needs "*". Old: It needs "a.whl" and "a.tar.gz". '
        f"The field {name} changes from None to {value}. "
        f"New target: {target_text(new)} Old target: {target_text(TARGET)}"
    )


def test_a_field_that_is_added_to_rules_later_is_not_hidden() -> None:
    class LaterRule(Rule):
        bypass: str = "nobody"

    old = LaterRule(**{name: getattr(RULE, name) for name in field_annotations(Rule)})
    new = replace(old, veto=names(""), bypass="mallory\x1b")
    text = change_text(change("rule_changed", "break-glass", products=["widget"], old=old, new=new))
    assert text.endswith(
        "New: No one can veto it. Old: The security role can veto it. "
        r"The field bypass changes from 'nobody' to 'mallory\x1b'. "
        f"New rule: {rule_text(new)} Old rule: {rule_text(old)}"
    )


def test_every_field_that_can_differ_and_has_an_effect_has_a_sentence() -> None:
    assert field_annotations(Rule).keys() - rule_sentences(RULE).keys() == {"action", "products"}
    without_sentence = field_annotations(Target).keys() - target_sentences(TARGET).keys()
    assert without_sentence == {"name", "tags_start_requests"}
