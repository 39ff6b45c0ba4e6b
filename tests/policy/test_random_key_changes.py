# SPDX-License-Identifier: Apache-2.0
"""Changes a policy's keys at random, as a modified agent could, and checks what an administrator is told.

The expected answers come from the lists of keys that the test has chosen, and not from the product.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from random import Random
from typing import Final, NamedTuple

import pytest

from quorumseal.errors import QuorumsealError
from quorumseal.frozen import replace
from quorumseal.kernel.signers import Key
from quorumseal.messages.policy_changes import change_text
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.key_confirmation import Reply, find_unconfirmed_keys, hide_keys
from quorumseal.policy.policy_config import offline_keys_of, policy_config_of
from quorumseal.policy.proposal_builder import DraftBase, draft, keyring_of
from quorumseal.policy.proposal_checks import check_change
from quorumseal.policy.proposal_review import review_change
from quorumseal.rules.proposals import Enrollment, Proposal
from tests.harness.in_memory_org import InMemoryOrg
from tests.harness.keys import key
from tests.policy.harness import context_of, enrollment, org_from_file, replies, with_signatures

pytestmark = pytest.mark.slow
PEOPLE: Final = ("alice", "bob", "carol", "dan")
USES: Final = ("signing", "agent", "offline")


class Listing(NamedTuple):
    """A key, with its owner and its use."""

    name: str
    use: str
    key: Key


def listings_in(org: InMemoryOrg, proposal: Proposal | None = None) -> set[Listing]:
    policy = proposal.policy if proposal else org.state.policy
    root = (proposal.root if proposal else None) or org.state.root
    keyring = keyring_of(policy)

    listings = {Listing(name, "agent", agent_key) for name, agent_key in keyring.agents.items()}
    for use, keys_by_name in ("signing", keyring.signing), ("offline", offline_keys_of(root, policy)):
        listings |= {Listing(name, use, listed) for name, keys in keys_by_name.items() for listed in keys}
    return listings


def propose(org: InMemoryOrg, listings: set[Listing], administrators: frozenset[str]) -> Proposal:
    state = org.state
    config = policy_config_of(state.root, state.policy)

    def keys_by_name(use: str) -> dict[str, tuple[Key, ...]]:
        found: dict[str, tuple[Key, ...]] = {}
        for listing in sorted(listings, key=lambda listing: listing.key.id):
            if listing.use == use:
                found[listing.name] = (*found.get(listing.name, ()), listing.key)
        return found

    signing = keys_by_name("signing")
    agents = {name: keys[0] for name, keys in keys_by_name("agent").items()}
    offline = {name: keys for name, keys in keys_by_name("offline").items() if name in administrators}
    without_keys = frozenset(config.roles_of.keys() - signing.keys())
    config = replace(config, root=administrators, offline_keys=offline, without_keys=without_keys)
    keyring = replace(keyring_of(state.policy), signing=signing, agents=agents)
    base = DraftBase(root=state.root, history=state.policy.lineage, seen=state.witness_state.head)
    return draft(config, keyring, base, at=org.now)


@pytest.fixture(scope="module")
def org() -> InMemoryOrg:
    """Four administrators, of whom Alice and Dan have spare keys, and Carol and Dan have offline keys."""
    org = org_from_file()
    spares = {Listing(name, "signing", key(f"{name}/spare")) for name in ("alice", "dan")}
    offline = {Listing(name, "offline", key(f"{name}/offline")) for name in ("carol", "dan")}
    proposal = propose(org, listings_in(org) | spares | offline, frozenset(PEOPLE))
    org.adopt(with_signatures(org, proposal))
    return org


def change_keys(random: Random, listings: set[Listing]) -> tuple[set[Listing], list[Enrollment]]:
    """Add, enroll, remove, and move a few keys, and return the result with the enrollments."""
    listings = set(listings)
    enrollments = []
    owners = random.sample(PEOPLE, 2)
    for step in range(random.randint(1, 4)):
        name = random.choice(owners)
        use = random.choice(USES)
        candidates = (listing for listing in listings if listing.name in PEOPLE)
        existing = random.choice(sorted(candidates, key=lambda listing: (listing.key.id, listing.use)))
        label = f"{name}/{step + 2}"

        added = []
        match random.choice(["add", "enroll", "enroll", "remove", "move", "change use"]):
            case "add":
                added = [Listing(name, use, key(label))]
            case "enroll":
                agent = random.choice([f"{name}/witness", f"{label}/witness"])
                enrollments.append(enrollment(label, agent=agent, voucher=random.choice([name, ""])))
                added = [Listing(name, "signing", key(label)), Listing(name, "agent", key(agent))]
            case "remove":
                listings.remove(existing)
            case "move":
                listings.remove(existing)
                added = [Listing(name, use, existing.key)]
            case _:
                listings.remove(existing)
                added = [existing._replace(use=use)]

        for listing in added:
            if listing.use == "agent":
                listings = {other for other in listings if (other.name, other.use) != (listing.name, "agent")}
            listings.add(listing)
    return listings, enrollments


def possible_replies(listings: set[Listing]) -> Iterator[tuple[Reply, set[Listing]]]:
    """Yield each reply that an owner could send, with the listings that it covers."""
    agents = {listing.name: listing for listing in listings if listing.use == "agent"}
    for listing in sorted(listings, key=lambda listing: (listing.key.id, listing.use)):
        if listing.use == "offline":
            (reply,) = replies(listing.name, listing.key)
            yield reply, {listing}
        elif listing.use == "signing" and listing.name in agents:
            (reply,) = replies(listing.name, listing.key, agents[listing.name].key)
            yield reply, {listing, agents[listing.name]}


def is_vouched_for(name: str, added: set[Listing], enrollments: list[Enrollment]) -> bool:
    """Return whether the owner's first key has enrolled all of the owner's added keys at once."""
    own = {(listing.use, listing.key) for listing in added if listing.name == name}
    vouched = [enrolled for enrolled in enrollments if enrolled.voucher == key(name)]
    return any(own <= {("signing", enrolled.key), ("agent", enrolled.agent_key)} for enrolled in vouched)


def random_proposals(org: InMemoryOrg, seeds: int) -> Iterator[tuple[Random, Proposal, list[Enrollment]]]:
    """Yield the random proposals that an agent would show to an administrator."""
    for seed in range(seeds):
        random = Random(seed)
        listings, enrollments = change_keys(random, listings_in(org))
        administrators = frozenset(random.sample(PEOPLE, random.choice([3, 4, 4, 4])))
        try:
            proposal = propose(org, listings, administrators)
            check_change(proposal, context_of(org), at=org.now)
        except QuorumsealError:
            continue
        yield random, proposal, enrollments


def test_each_added_key_is_confirmed_or_named_as_unconfirmed(
    org: InMemoryOrg, count: Callable[..., int]
) -> None:
    seen = Counter[str]()
    for random, proposal, enrollments in random_proposals(org, count(400, deep=10_000)):
        after = listings_in(org, proposal)
        added = after - listings_in(org)
        sent = {reply: covered for reply, covered in possible_replies(after) if random.random() < 0.5}
        covered = set[Listing]().union(*sent.values())

        expected: dict[str, set[Key]] = {}
        for listing in added:
            if is_vouched_for(listing.name, added, enrollments):
                seen["vouched for"] += 1
            elif listing in covered:
                seen["covered"] += 1
            else:
                seen["unconfirmed"] += 1
                expected.setdefault(listing.name, set()).add(listing.key)
        assert find_unconfirmed_keys(proposal, org.state, org.store, enrollments, sent.keys()) == expected

    assert seen.keys() == {"vouched for", "covered", "unconfirmed"}


def test_each_key_that_moves_is_shown_as_added_and_as_removed(
    org: InMemoryOrg, count: Callable[..., int]
) -> None:
    seen = set()
    for _, proposal, enrollments in random_proposals(org, count(400, deep=10_000)):
        before = listings_in(org)
        after = listings_in(org, proposal)
        unconfirmed = find_unconfirmed_keys(proposal, org.state, org.store, enrollments, ())
        review = hide_keys(review_change(proposal, context_of(org), at=org.now), unconfirmed)
        lines = [change_text(difference) for difference in review.differences]
        removals = [line for line in lines if line.startswith("Remove")]
        additions = [line for line in lines if line.startswith("Add")]

        for name, use, removed in before - after:
            if use == "offline" and Listing(name, "signing", removed) in after:
                continue  # The owner keeps this key, which gains a use.
            assert any(name in line and fingerprint(removed) in line for line in removals), lines
            seen |= {(use, new.use, new.name == name) for new in after if new.key == removed}

        for name, use, _ in after - before:
            assert any(name in line and ("offline" in line) == (use == "offline") for line in additions), (
                lines
            )
        for line in additions:
            assert any(name in line for name, _, _ in after - before), lines

    # Keys must have moved between people, and between everyday and offline use.
    assert seen >= {
        ("signing", "signing", False),
        ("signing", "offline", True),
        ("offline", "signing", False),
    }
