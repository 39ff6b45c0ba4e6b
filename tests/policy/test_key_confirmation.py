# SPDX-License-Identifier: Apache-2.0
"""Which replies confirm the new keys in a proposal, and what the review shows before they are confirmed."""

import pytest

from quorumseal.frozen import replace
from quorumseal.messages.policy_changes import change_text
from quorumseal.messages.policy_warnings import notice_texts
from quorumseal.policy.fingerprints import fingerprint
from quorumseal.policy.key_confirmation import (
    Reply,
    check_replies_listed,
    find_reply,
    find_unconfirmed_keys,
    hide_keys,
)
from quorumseal.policy.policy_config import policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change
from quorumseal.policy.proposal_review import review_change
from quorumseal.policy.report_types import change, notice
from quorumseal.rules.proposals import Enrollment
from tests.harness.documents import names
from tests.harness.keys import key
from tests.policy.harness import (
    apply_edit,
    context_of,
    draft_edit,
    enrollment,
    error_of,
    org_from_file,
    replies,
)

DIGITS = "00001-00002-00003-00004-00005-00006-00007-00008-00009-00010"
EVE = enrollment("eve")
ADD_EVE = {"eve": names("security")}
FROM_EVE = replies("eve", *EVE.keys)


@pytest.mark.parametrize(
    ("text", "reply"),
    [
        (f" dave/{DIGITS}/812:00289-00001\n", Reply("dave", DIGITS, "812:00289-00001")),
        (f"dave/{DIGITS.replace('-', ' ')}", Reply("dave", DIGITS)),
        (DIGITS, None),
        (f"dave/{DIGITS[:-1]}", None),
        (f"dave/{DIGITS}/", None),
        (f"\x1b[2J/{DIGITS}", None),
    ],
)
def test_a_reply_needs_a_name_and_a_whole_fingerprint(text: str, reply: Reply | None) -> None:
    assert find_reply(text) == reply
    assert reply is None or find_reply(str(reply)) == reply


def test_a_reply_confirms_exactly_the_keys_that_it_covers() -> None:
    org = org_from_file()
    proposal = draft_edit(org, EVE, add=ADD_EVE)
    assert find_unconfirmed_keys(proposal, org.state, org.store, [EVE], ()) == {"eve": {*EVE.keys}}
    assert find_unconfirmed_keys(proposal, org.state, org.store, [EVE], FROM_EVE) == {}
    only_agent_key = replies("eve", key("eve/witness"))
    assert find_unconfirmed_keys(proposal, org.state, org.store, [EVE], only_agent_key) == {
        "eve": {*EVE.keys}
    }


def test_a_reply_does_not_confirm_a_thiefs_signing_key_next_to_the_real_agent_key() -> None:
    org = org_from_file()
    proposal = draft_edit(org, replace(EVE, key=key("eve/false")), add=ADD_EVE)
    assert "under the name eve" in error_of(lambda: check_replies_listed(proposal, FROM_EVE))
    assert key("eve/false") in find_unconfirmed_keys(proposal, org.state, org.store, [EVE], FROM_EVE)["eve"]


@pytest.mark.parametrize("real", [EVE, enrollment("dan/2", voucher="dan")])
def test_a_proposer_cannot_make_the_agent_key_the_signing_key(real: Enrollment) -> None:
    org = org_from_file()
    swapped = replace(real, key=real.agent_key, agent_key=real.key)
    proposal = draft_edit(org, swapped, add={real.name: names("security")})
    unconfirmed = find_unconfirmed_keys(
        proposal, org.state, org.store, [real], replies(real.name, *real.keys)
    )
    assert real.agent_key in unconfirmed[real.name]


def test_a_new_signers_reply_does_not_confirm_the_agent_key_as_an_offline_key() -> None:
    org = org_from_file()
    config = policy_config_of(org.state.root, org.state.policy)
    agent_key = key("eve/witness")
    config = replace(config, people={**config.people, **ADD_EVE}, root=config.root | {"eve"})
    config = replace(config, offline_keys={"eve": (agent_key,)})
    without = replace(EVE, agent_key=None)
    proposal = draft_change(config, PolicyEditOptions(), [without], context_of(org), at=org.now)
    unconfirmed = find_unconfirmed_keys(proposal, org.state, org.store, [EVE], FROM_EVE)
    assert agent_key in unconfirmed["eve"]
    shown = hide_keys(review_change(proposal, context_of(org), at=org.now), unconfirmed)
    assert fingerprint(agent_key) not in " ".join(map(change_text, shown.differences))


def test_a_reply_does_not_confirm_the_same_keys_under_another_name() -> None:
    org = org_from_file()
    renamed = replace(EVE, name="mallory")
    proposal = draft_edit(org, renamed, add={"mallory": names("security")})
    assert "under the name eve" in error_of(lambda: check_replies_listed(proposal, FROM_EVE))
    assert list(find_unconfirmed_keys(proposal, org.state, org.store, [EVE, renamed], FROM_EVE)) == [
        "mallory"
    ]


def test_an_old_agent_key_confirms_no_new_signing_key_because_it_has_no_passphrase() -> None:
    org = org_from_file()
    reset = enrollment("dan/2", agent_key=key("dan/witness"))
    proposal = draft_edit(org, reset, add={"dan": names("")})
    assert find_unconfirmed_keys(proposal, org.state, org.store, [reset], replies("dan", key("dan/witness")))
    assert not find_unconfirmed_keys(proposal, org.state, org.store, [reset], replies("dan", *reset.keys))


def test_a_blocked_key_does_not_vouch_for_its_successor() -> None:
    org = org_from_file()
    rotation = enrollment("dan/2", voucher="dan")
    proposal = draft_edit(org, rotation)
    assert not find_unconfirmed_keys(proposal, org.state, org.store, [rotation], ())
    org.block("dan", "alice bob")
    assert list(find_unconfirmed_keys(proposal, org.state, org.store, [rotation], ())) == ["dan"]


def test_the_review_hides_the_unconfirmed_fingerprints_and_no_others() -> None:
    org = org_from_file()
    phone = enrollment("pat/phone", agent_key=None)
    enrolled = [EVE, phone, enrollment("dan/2", voucher="dan")]
    proposal = draft_edit(org, *enrolled, add={**ADD_EVE, "pat": names("")})
    review = review_change(proposal, context_of(org), at=org.now)
    in_root = change("everyday_key_in_root", "root", name="eve", key=key("eve"))
    review = replace(
        review,
        differences=(*review.differences, in_root),
        unknowns=(*review.unknowns, notice("confirm_log_change")),
    )
    shown = hide_keys(review, find_unconfirmed_keys(proposal, org.state, org.store, enrolled, ()))
    text = " ".join([*map(change_text, shown.differences), *notice_texts(shown.unknowns)])
    assert not [hidden for hidden in (*EVE.keys, *phone.keys) if fingerprint(hidden) in text]
    assert text.count("Add new keys for eve.") == 1
    for expected in fingerprint(key("dan/2")), "passkey for pat", "everyday key of eve", "belong to dan. ":
        assert expected in text
    assert [
        unknown.kind
        for unknown in hide_keys(review, dict.fromkeys(names("dan eve pat"), frozenset())).unknowns
    ] == ["confirm_log_change"]


def test_a_valid_key_does_not_vouch_for_a_retired_key() -> None:
    org = org_from_file()
    spare = enrollment("dan/2", voucher="dan", agent_key=key("dan/witness"), is_spare=True)
    with_spare = draft_edit(org, spare)
    apply_edit(org, spare)
    apply_edit(
        org,
        enrollment("dan", agent_key=key("dan/3/witness"), voucher="dan/invitation2"),
        add={"dan": names("")},
    )
    assert find_unconfirmed_keys(with_spare, org.state, org.store, [spare], ()) == {
        "dan": {key("dan/witness")}
    }


def test_an_agent_key_does_not_vouch_for_an_enrollment() -> None:
    org = org_from_file()
    proposal = draft_edit(org, enrollment("dan/2", voucher="dan"))
    by_agent = enrollment("dan/2", voucher="dan/witness")

    unconfirmed = find_unconfirmed_keys(proposal, org.state, org.store, [by_agent], ())
    assert unconfirmed == {"dan": set(by_agent.keys)}


def test_a_lost_key_does_not_vouch_for_its_successor() -> None:
    org = org_from_file()
    rotation = enrollment("dan/2", voucher="dan")
    proposal = draft_edit(org, rotation)

    unconfirmed = find_unconfirmed_keys(proposal, org.state, org.store, [rotation], (), must_reply={"dan"})
    assert unconfirmed == {"dan": set(rotation.keys)}


def test_a_reply_or_a_valid_key_confirms_a_passkey() -> None:
    org = org_from_file()
    phone = enrollment("dan/phone", agent_key=None, voucher="dan")
    proposal = draft_edit(org, phone)

    assert find_unconfirmed_keys(proposal, org.state, org.store, [], ()) == {"dan": set(phone.keys)}
    assert not find_unconfirmed_keys(proposal, org.state, org.store, [], replies("dan", *phone.keys))
    assert not find_unconfirmed_keys(proposal, org.state, org.store, [phone], ())


def test_an_old_key_vouches_for_no_key_beside_an_offline_key() -> None:
    org = org_from_file()
    offline = key("bob/offline")
    spare = enrollment("bob/2", voucher="bob", agent="bob/witness", is_spare=True)
    config = replace(policy_config_of(org.state.root, org.state.policy), offline_keys={"bob": (offline,)})
    proposal = draft_change(config, PolicyEditOptions(), [spare], context_of(org), at=org.now)

    unconfirmed = find_unconfirmed_keys(proposal, org.state, org.store, [spare], replies("bob", offline))
    assert unconfirmed == {"bob": {key("bob/2")}}


def test_a_signer_who_is_reset_or_has_replied_must_reply_for_all_new_keys() -> None:
    options = PolicyEditOptions(new_keys_for=names("dan"), confirmed=FROM_EVE)
    assert options.must_reply == {"dan", "eve"}


@pytest.mark.parametrize("kind", ["second_key_removed", "second_key_replaced"])
def test_the_loss_of_a_second_key_is_shown_although_the_new_fingerprint_is_hidden(kind: str) -> None:
    org = org_from_file()
    review = review_change(draft_edit(org, renew=True), context_of(org), at=org.now)
    review = replace(review, differences=(change(kind, "dan", purpose="signing", key=key("dan")),))

    (shown,) = hide_keys(review, {"dan": {key("dan")}}).differences
    assert change_text(shown) == "Remove or replace the second key (ML-DSA-44) of a key of dan."


def test_a_reply_confirms_an_offline_key() -> None:
    org = org_from_file()
    offline = key("bob/offline")
    config = replace(policy_config_of(org.state.root, org.state.policy), offline_keys={"bob": (offline,)})
    proposal = draft_change(config, PolicyEditOptions(), [], context_of(org), at=org.now)

    assert find_unconfirmed_keys(proposal, org.state, org.store, [], ()) == {"bob": {offline}}
    assert not find_unconfirmed_keys(proposal, org.state, org.store, [], replies("bob", offline))
