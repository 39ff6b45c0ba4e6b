# SPDX-License-Identifier: Apache-2.0
import pytest

from quorumseal.errors import FormatError
from quorumseal.frozen import replace
from quorumseal.governance.bootstrap import read_founders, rehearse_founding, suggest_policy_file
from quorumseal.governance.policy_file_reader import read_policy_config
from quorumseal.governance.policy_warnings import advise, cost_of_lost_key
from quorumseal.kernel.policy import Policy, Root
from quorumseal.policy_text.formatting import quorum_text
from quorumseal.policy_text.summary import describe
from tests.governance.harness import FILE, error_of
from tests.harness.documents import DAY, START

ANY_TWO = "any 2 people"


def suggested(roles: str) -> str:
    """``a b+c`` are p0 in the role a, and p1 in b and c."""
    people = {f"p{number}": set(each.split("+")) for number, each in enumerate(roles.split())}
    return suggest_policy_file("acme", ["widget"], people)


def founded(file: str) -> tuple[Root, Policy]:
    return rehearse_founding(read_policy_config(file), at=START)


@pytest.mark.parametrize(
    ("roles", "release", "requester_counts", "revoke", "break_glass", "root"),
    [
        ("a b", "1 of a and 1 of b", True, ANY_TWO, ANY_TWO, 2),
        ("a a", ANY_TWO, True, ANY_TWO, ANY_TWO, 2),
        ("a+b c", "1 of a and 1 of c", True, ANY_TWO, ANY_TWO, 2),
        ("a b c", "1 of a, 1 of b and 1 of c", True, ANY_TWO, ANY_TWO, 2),
        ("a a a", ANY_TWO, False, ANY_TWO, ANY_TWO, 2),
        ("a a b b", "1 of a and 1 of b", False, ANY_TWO, ANY_TWO, 2),
        ("a a b c", "1 of a, 1 of b and 1 of c", True, ANY_TWO, ANY_TWO, 3),
        (
            "a a a b b c c",
            "1 of a, 1 of b and 1 of c",
            False,
            "1 of a, 1 of b and 1 of c",
            "1 of a and 1 of b",
            4,
        ),
    ],
)
def test_a_team_gets_rules_that_work_whoever_asks(
    roles: str, release: str, requester_counts: bool, revoke: str, break_glass: str, root: int
) -> None:
    first, policy = founded(suggested(roles))
    assert [quorum_text(rule.quorum) for rule in policy.rules] == [release, revoke, break_glass, ANY_TWO]
    assert (policy.rules[0].requester_counts, first.quorum[0].threshold) == (requester_counts, root)
    assert (policy.log.threshold, policy.rules[1].veto) == (1, frozenset())
    assert not any("too few" in each.lower() for each in advise(first, policy, at=START))


def test_one_person_is_told_that_it_takes_two() -> None:
    assert "One person cannot be a quorum" in error_of(lambda: read_founders(suggested("a+b")))


def test_no_name_writes_into_the_file() -> None:
    with pytest.raises(FormatError):
        suggest_policy_file("acme", ["widget"], {"a = []\n[x]": {"a"}})


def test_two_people_are_told_what_a_lost_key_costs_and_that_break_glass_saves_nobody() -> None:
    root, policy = founded(suggested("a b"))
    assert cost_of_lost_key(root) == "of p0 or p1 can never be replaced, and nothing can change again"
    assert advise(root, policy, at=START) == [
        "The root needs p0 and p1, so each should add a spare key: key rotate --spare",
        "Without p0 or p1, widget cannot be released",
        "Break-glass needs 2 people, no fewer than a release",
    ]


def test_a_sound_policy_gets_no_advice() -> None:
    root, policy = founded(FILE)
    assert advise(root, policy, at=START) == []
    assert cost_of_lost_key(root) == "is blocked by its owner or any 2, and replaced by the root"


ALL_FIVE = '"carol", "dan", "rita"]\nthreshold = 2'


@pytest.mark.parametrize(
    ("old", "new", "says"),
    [
        ("threshold = 2", "threshold = 1", "One member of the root can change everything"),
        ('"carol"]\nthreshold = 2', ALL_FIVE, "Those in engineering can change everything without any other"),
        ("threshold = 2", "threshold = 1", "1 of the root can lower a rule that needs 2"),
        (
            'dan = ["security"]',
            "dan = []",
            "If carol asks for a release of gadget or widget, too few are left",
        ),
        ('"revoke"', '"hold"', "No release of gadget or widget can be revoked"),
        (
            "{ engineering = 1, security = 1 }\nrequester_c",
            "{ security = 2 }\nrequester_c",
            "People of one role",
        ),
        (
            "[root]",
            '[witnesses]\nmembers = ["ci"]\n[root]',
            "Nothing is published while the agent of ci is off",
        ),
        ("\norg", "expires = 2027-03-01\norg", "Nothing is released from 1 Mar 2027 on"),
    ],
)
def test_advice_names_what_a_policy_is_short_of(old: str, new: str, says: str) -> None:
    assert any(says in each for each in advise(*founded(FILE.replace(old, new)), at=START + DAY))


def test_a_policy_is_described_whole() -> None:
    config = read_policy_config(FILE)
    root, policy = rehearse_founding(replace(config, settings=replace(config.settings, drill=True)), at=START)
    others = "pat (no role; 0 keys), rita (managers)"
    both = "1 of engineering and 1 of security"
    assert describe(root, policy, with_keys=False) == [
        (
            "people",
            f"alice (engineering), bob (engineering), carol (security), dan (security), {others}",
        ),
        ("machine", "ci (managers)"),
        ("products", "gadget and widget"),
        ("  release", f"needs {both}; managers may ask, but not also approve; security can veto"),
        ("  revoke", "needs any 2 people; anybody may ask, and also approve"),
        ("products", "gadget"),
        (
            "  break-glass",
            (
                "is a release in an emergency, which lapses unless the usual approvals follow; "
                f"needs {both} (checking scan); lasts 2 days; "
                "anybody may ask, and also approve; scan may be waived"
            ),
        ),
        ("deadline", "3 business days (Mon-Fri 09:00-17:00 UTC, except 2027-05-01); 2 extensions"),
        ("invited", "engineering, then security"),
        ("break-glasses", "3 a quarter; 10 minutes to veto; 3 days to report"),
        ("demo", "one person has all the keys, so verify refuses its releases"),
        (
            "witnesses",
            (
                "any 1 of alice, bob, carol, dan and rita must check the log before anything is published, "
                "so that the coordinator cannot rewrite it; their agents do that for them"
            ),
        ),
        ("root", "any 2 of alice, bob and carol can change everything"),
    ]


def test_nobody_hides_at_the_end_of_a_long_list() -> None:
    lines = dict(describe(*founded(suggested("a " * 30))))
    assert all(
        f"p{number}" in lines[label] for number in range(30) for label in ("people", "witnesses", "root")
    )
