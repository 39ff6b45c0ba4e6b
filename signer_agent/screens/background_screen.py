# SPDX-License-Identifier: Apache-2.0
"""Draws a review's background: a policy change, the ceremony that it refers to, and a replaced request."""

from collections.abc import Iterable, Sequence
from datetime import datetime

from quorumseal.rules.advice.lockout import SAFE, lockouts
from quorumseal.rules.ceremony.ceremony import Ceremony, State
from quorumseal.rules.ceremony.decisions import with_display_names
from quorumseal.rules.policy.policy import KINDS_THAT_TAKE_BACK, Kind, Policy
from quorumseal.rules.policy.quorum import explain_tally, join_words
from quorumseal.rules.policy_change.policy_differences import Difference
from quorumseal.rules.policy_change.succession import with_gaps
from quorumseal.rules.policy_change.summary import spoken_code, summarise_change
from quorumseal.rules.releases.gaps import Gap
from quorumseal.rules.statements.statements import Report
from quorumseal.terminal import Mark, Screen, time_text
from quorumseal.terminal.amounts import count_text
from quorumseal.terminal.foreign_text import visible_name
from quorumseal.terminal.screen import Json
from quorumseal.terminal.times import moment_text
from quorumseal.value import fields
from signer_agent.review.proposed_change import ProposedChange
from signer_agent.review.review import Review, find_changed_digests, name_digests
from signer_agent.review.shared_keys import ProposedSharedKey
from signer_agent.screens.ceremony_screen import draw_request, draw_roles
from signer_agent.screens.emergency_screen import draw_requester_text

WEAKENS_HEADING = "What weakens: it permits what the version before refused"


def draw_differences(screen: Screen, found: Sequence[Difference]) -> None:
    """Draw all differences, those that weaken the policy first."""
    for heading, mark, weakens in (
        (WEAKENS_HEADING, Mark.WARNING, True),
        ("What else changes", Mark.WAITING, False),
    ):
        some = [difference for difference in found if difference.weakens is weakens]
        if some:
            screen.heading(heading)
        for difference in some:
            screen.item(mark, f"{difference.where}: {difference.says}")


def draw_gaps(screen: Screen, gaps: Iterable[Gap]) -> None:
    """Draw the log's losses and their consequences, which an approval accepts."""
    for gap in gaps:
        screen.item(Mark.WARNING, f"Accepts that {gap.headline(moment_text)}")
        for sentence in gap.consequences():
            screen.line(f"    {sentence}")


def draw_summary(screen: Screen, old: Policy, new: Policy, gaps: Iterable[Gap] = ()) -> None:
    """Draw one line for each change, and mark those that weaken the policy."""
    draw_gaps(screen, gaps)
    for sentence, weakens in summarise_change(old, with_gaps(new, old.log.gaps)).items():
        screen.item(Mark.WARNING if weakens else Mark.WAITING, sentence)
    found = lockouts(new)
    for each in found:
        screen.item(Mark.FAILED, each.text)
    if not found:
        screen.item(Mark.DONE, SAFE)


def describe_start(after: Ceremony, *, at: datetime) -> str:
    """Say when a policy change takes effect."""
    if after.state is State.APPROVED:
        return "It holds at once."
    count = after.tally(at=at)
    if after.window_ends is not None:
        who, until = join_words(count.awaited, "or"), time_text(after.window_ends)
        if not who:
            return f"It holds on {until}, unless it is rejected."
        return f"It holds on {until}, unless {who} rejects it; sooner if all of them agree."
    return f"It holds once all agree: {'; '.join(explain_tally(with_display_names(after, count, at=at)))}."


def describe_extent(found: Sequence[Difference]) -> str:
    if not found:
        return "nothing"
    weaken = sum(difference.weakens for difference in found)
    weakening = f"{weaken or 'none'} weaken{'' if weaken > 1 else 's'}"
    return f"{count_text(len(found), 'thing')}, of which {weakening}"


def differences_json(found: Sequence[Difference]) -> Json:
    return [fields(each, "where", "says", "weakens") for each in found]


def draw_policy_change(screen: Screen, review: Review) -> None:
    sides = review.background.policy_change
    if sides is None:
        return
    found = sides.differences
    version = sides.new.policy.version
    screen.heading(f"Policy version {version} changes {describe_extent(found)}")
    screen.facts([("  from", f"version {sides.old.policy.version}"), ("  to", f"version {version}")])
    screen.line(f"    {sides.new.digest}")
    draw_gaps(screen, sides.gaps)
    draw_differences(screen, found)
    draw_new_keys(screen, sides)


def draw_new_keys(screen: Screen, sides: ProposedChange) -> None:
    """Draw the new keys that no evidence ties to their signer, and whether shared ones are in shares."""
    for signer, key in sides.unexplained:
        ask = f"is {signer}'s: ask {signer} to read it out"
        if signer in sides.new.policy.seals:
            ask = "is on the machine that signs releases: ask who runs that to read it out"
        screen.item(Mark.WARNING, f"nothing shows that this new key {ask}")
        screen.line(f"    {spoken_code(key) if key.is_passkey else key.key_id}")
    draw_shared_keys(screen, sides.shared_keys)


def draw_shared_keys(screen: Screen, keys: Iterable[ProposedSharedKey]) -> None:
    for shared in keys:
        if shared.departed:
            left = join_words(shared.departed)
            screen.item(Mark.FAILED, f"{left} left with shares, and could sign together: make a new key")
        elif shared.warning:
            screen.item(Mark.FAILED, shared.warning)
        elif shared.doubt:
            screen.item(Mark.FAILED, f"one person could have this whole release key: {shared.doubt}")
        else:
            count = len(shared.key.holders.names)
            screen.item(Mark.DONE, f"the agents of all {count} signed that each of them has a share")
        screen.line(f"    {shared.key.public.key_id}")
        for weak_point in shared.weak_points:
            screen.item(Mark.WARNING, weak_point)


def policy_change_json(review: Review) -> Json:
    sides = review.background.policy_change
    if sides is None:
        return None
    return {
        "old": {"version": sides.old.policy.version, "digest": sides.old.digest},
        "new": {"version": sides.new.policy.version, "digest": sides.new.digest},
        "differences": differences_json(sides.differences),
        "unexplained_keys": [{"signer": signer, "key": key.key_id} for signer, key in sides.unexplained],
        "shared_keys": [
            {
                "key": each.key.public.key_id,
                "doubt": each.doubt or None,
                "weak_points": [*each.weak_points],
                "departed": [*each.departed],
                "warning": each.warning or None,
            }
            for each in sides.shared_keys
        ],
    }


def draw_earlier_ceremony(screen: Screen, review: Review) -> None:
    about, request = review.background.earlier, review.request.statement
    if about is None:
        return
    ceremony = about.chain.ceremony
    if request.ratified is not None:
        screen.heading("What is ratified: an emergency that was released provisionally")
    elif request.reapproved is not None:
        screen.heading("What is approved anew: a release that was approved before")
    else:
        screen.heading("What is held back" if request.kind is Kind.HOLD else "What is taken back")
    draw_request(screen, ceremony, about.policy)
    screen.line(f"    {ceremony.request.digest}")
    draw_roles(screen, ceremony, review.at)
    if request.kind in KINDS_THAT_TAKE_BACK:
        for subject in ceremony.request.statement.subjects:
            screen.item(Mark.FAILED, f"{visible_name(subject.name)}: must not be used")
            screen.line(f"    {subject.digest}")
        draw_requester_text(screen, request, "why", review.observation.texts.get(request.why or ""))
    elif (emergency := ceremony.request.statement.emergency) is not None:
        asked = ceremony.request.statement
        screen.facts([("  ratify by", time_text(emergency.ratify_by))])
        draw_requester_text(screen, asked, "why it could not wait", about.texts.get(asked.why or ""))
        draw_requester_text(screen, asked, "what it did to users", about.texts.get(emergency.impact))
        for report in about.find_statements(Report):
            screen.line(f"  report, in the words of {report.context.signer}:")
            screen.quote(about.texts.get(report.text, ""))


def draw_revision(screen: Screen, review: Review) -> None:
    """Draw the changes since the request that this one replaces."""
    request = review.request.statement
    if request.supersedes is None:
        return
    screen.heading("Since the request that it supersedes")
    if review.superseded is None:
        screen.item(Mark.WARNING, "The coordinator does not show that request:")
        screen.line(f"    {request.supersedes}")
        return
    changed = find_changed_digests(review.superseded, request)
    if not changed:
        screen.item(Mark.DONE, "the same artifacts and evidence")
    for name, was in changed.items():
        screen.item(Mark.WARNING, f"{visible_name(name)} {'was' if was else 'is new'}")
        if was:
            screen.line(f"    {was}")


def draw_other_evidence(screen: Screen, review: Review) -> None:
    """Draw how the evidence differs from that of the release to be ratified or approved anew."""
    about, request = review.background.earlier, review.request.statement
    if about is None or request.earlier is None:
        return
    for name, was in find_changed_digests(about.chain.ceremony.request.statement, request).items():
        how = "new" if was is None else "changed" if name in name_digests(request) else "gone"
        screen.item(
            Mark.WARNING,
            f"{how} since the release: {visible_name(name)}{', which was' if was else ''}",
        )
        if was:
            screen.line(f"    {was}")


def revision_json(review: Review) -> Json:
    """Return the earlier digest of each change; None for new files."""
    earlier = review.superseded
    if earlier is None:
        return None
    return {
        "ceremony": earlier.ceremony,
        "changed": {**find_changed_digests(earlier, review.request.statement)},
    }
