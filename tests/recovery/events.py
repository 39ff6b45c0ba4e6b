# SPDX-License-Identifier: Apache-2.0
"""The events of a history, except for restores, deliveries, and escalations."""

import shutil
import time
from datetime import UTC, datetime, timedelta

from tests.recovery import forgeries
from tests.recovery.invariants import Invariant
from tests.recovery.model import (
    ROLES,
    ROOT_THRESHOLD,
    Commit,
    Expectation,
    Member,
    ReviewedRequest,
    Theft,
    list_names,
)
from tests.recovery.organization import RecoveryScenario

# Releases and revocations.


def release(organization: RecoveryScenario) -> None:
    signers = organization.choose_quorum()
    organization.tell(f"{list_names(signers)} release a version.", "release")
    organization.release(signers)


def release_despite_future_rejection(organization: RecoveryScenario) -> None:
    """A rejection without a veto stays in the log whatever its date, and must not affect later recoveries."""
    rejecter = organization.story.choice(members_who_can_misdate(organization))
    colleague = next(
        member for member in organization.model.available_in(rejecter.role) if member is not rejecter
    )
    requester, *approvers = signers = organization.choose_quorum(including=[colleague])
    organization.tell(
        f"{list_names(signers)} release a version that {rejecter.name} rejects with a date in 2999.",
        "future-dated rejection",
    )
    version = organization.request(requester)
    laptop = organization.machines.directory(rejecter.laptop)
    error = forgeries.send_future_rejection(laptop, version, rejecter.role)
    assert error is None, f"The coordinator refused the rejection with {error}, so this event tests nothing."
    for approver in approvers:
        organization.approve(approver, version, "--accept-warnings rejected")
    organization.publish(version, signers)


def members_who_can_misdate(organization: RecoveryScenario) -> list[Member]:
    """Return the members who have no veto, and whose role a colleague can fill."""
    model = organization.model
    return [
        member
        for member in model.available
        if member.role != "security" and len(model.available_in(member.role)) > 1
    ]


def revoke_release(organization: RecoveryScenario) -> None:
    revoked = organization.story.choice(organization.model.valid_releases)
    revoke(organization, revoked, organization.choose_quorum())


def revoke(organization: RecoveryScenario, revoked: Commit, signers: list[Member]) -> None:
    organization.tell(f"{list_names(signers)} revoke version {revoked.version}.", "revocation")
    for signer in signers:
        organization.run(signer, f"revoke widget@{revoked.version} --reason vulnerable --yes")
    organization.model.record_commit(revoked.version, signers, is_release=False)
    revoked.expectation = Expectation.REVOKED


# Ordinary policy changes.


def amend_policy(organization: RecoveryScenario) -> None:
    """Change the policy without removing a key, usually while a request is open."""
    model = organization.model
    if model.unfinished_request is None and model.can_release:
        leave_request_open(organization)
    request = model.unfinished_request
    if request and request.policy_number == model.policy_number:
        organization.story.reach("policy change that interrupts a request")
    change_roles(organization)


def change_roles(organization: RecoveryScenario) -> None:
    organization.tell("The root amends the policy.")
    organization.change_policy(f"team roles alice {ROLES[0]},team-{next(organization.numbers)}")


def _write_harmless_change(organization: RecoveryScenario, drafter: Member) -> str:
    old = f'\nalice = ["{ROLES[0]}"'
    return organization.edit_policy_file(drafter, old, f'{old}, "team-{next(organization.numbers)}"')


def rotate_key(organization: RecoveryScenario) -> None:
    model = organization.model
    member = model.theft.victim if model.theft else organization.story.choice(model.available)
    situation = "rotation after a theft" if model.theft else "rotation"
    organization.tell(f"{member.name} rotates the signing key.", situation)
    rotated = organization.run(member, "key rotate --no-passphrase --yes")
    organization.change_policy(f"policy sign --key {rotated.reply}")
    member.rotations += 1


def lose_passphrase(organization: RecoveryScenario) -> None:
    """A member gets new keys with ``team reset``, and keeps the laptop and its replica."""
    model = organization.model
    member = organization.story.choice(members_who_can_be_reset(organization))
    organization.tell(f"{member.name} loses the passphrase.", "lost passphrase")
    others = [other for other in model.available_root if other is not member]
    root_quorum = organization.story.sample(others, ROOT_THRESHOLD)
    command = f"team reset {member.name}"
    key = organization.join(member, command, root_quorum[0])
    organization.change_policy(f"{command} --key {member.name}/{key}", root_quorum)
    member.rotations += 1


def members_who_can_be_reset(organization: RecoveryScenario) -> list[Member]:
    """Return the members without whom the root still has a quorum."""
    model = organization.model
    return [member for member in model.available if len({*model.available_root} - {member}) >= ROOT_THRESHOLD]


def remove_member(organization: RecoveryScenario) -> None:
    member = organization.story.choice(organization.model.dispensable)
    organization.tell(f"{member.name} leaves the organization.", "departure")
    organization.change_policy(f"team remove {member.name}")
    organization.model.members.remove(member)


def add_member(organization: RecoveryScenario) -> None:
    model = organization.model
    name = f"newcomer{next(organization.numbers)}"
    role = min(ROLES, key=lambda role: sum(member.role == role for member in model.members))
    organization.tell(f"{name} joins in the role {role}, and at once needs new keys.", "newcomer")
    drafter, _ = root_quorum = organization.choose_root_quorum()
    first = Member(name, role, laptop=f"{name}-old")
    member = Member(name, role, laptop=name)
    for joining, command in (first, f"team add {name} {role}"), (member, f"team reset {name}"):
        key = organization.join(joining, command, drafter)
        organization.change_policy(f"{command} --key {name}/{key}", root_quorum)
    model.members.append(member)


# Thefts.


def steal_laptop(organization: RecoveryScenario) -> None:
    """A thief copies a laptop, and uses its key to approve a release."""
    model = organization.model
    story = organization.story
    # Root members are the more interesting victims, so they are listed twice.
    victim = story.choice([*model.available, *model.available_root])
    laptop = f"thief{next(organization.numbers)}"
    is_backdated = story.chance(0.4)
    _, requester, approver = organization.choose_quorum(including=[victim])
    backdating = ", with a backdated approval, commit, and cosignature" if is_backdated else ""
    organization.tell(
        f"A thief copies the laptop of {victim.name}, and approves a release with {requester.name} and"
        f" {approver.name}{backdating}.",
        "backdated theft" if is_backdated else "theft",
    )
    version = organization.request(requester)
    machines = organization.machines
    shutil.copytree(machines.directory(victim.laptop), machines.directory(laptop), dirs_exist_ok=True)
    organization.laptops_sharing_keys |= {victim.laptop, laptop}
    earlier_commits = len(model.commits)
    stored_commits = {member: member.stored_commits for member in model.members}

    if is_backdated:
        # No honest machine runs between the thief's approval and the time of the theft. To all of them, this
        # is the same as a later approval for which the thief and the coordinator have set their clocks back.
        organization.approve(approver, version)
        organization.approve(laptop, version)
        organization.publish(version, [requester, approver, victim], by=laptop)
        stolen_at = _wait_for_next_second()
    else:
        stolen_at = _wait_for_next_second()
        organization.approve(laptop, version)
        organization.approve(approver, version)
        organization.publish(version, [requester, victim, approver])
    model.theft = Theft(
        victim, laptop, stolen_at, earlier_commits, stored_commits, victim.rotations, is_backdated
    )


def _wait_for_next_second() -> datetime:
    """Return a time that separates earlier from later cosignatures, which are dated in whole seconds."""
    second = datetime.now(UTC).replace(microsecond=0) + timedelta(seconds=1)
    while (remaining := second - datetime.now(UTC)) > timedelta(0):
        time.sleep(remaining.total_seconds())
    return second


def thief_proposes_policy(organization: RecoveryScenario) -> None:
    """The thief proposes a weaker policy, and waits for an honest member's unattended ``policy sign``."""
    model = organization.model
    theft = _current_theft(organization)
    signer = organization.story.choice(
        [member for member in model.available_root if member is not theft.victim]
    )
    organization.tell(
        f"The thief proposes to remove the veto, and {signer.name} runs `policy sign --yes`.",
        "thief's proposal",
    )
    policy_file = organization.edit_policy_file(theft.laptop, '\nveto = ["security"]', "\nveto = []")
    proposal = organization.run(theft.laptop, f"policy edit {policy_file} --yes --json").json["proposal"]
    model.thief_proposals.add(proposal)
    organization.attempt(signer, "policy sign --yes")
    # One more signature would complete the proposal, and remove it from this list.
    waiting = organization.run(signer, "policy show --json").json["proposals"]
    Invariant.YES_SIGNS_ONLY_KNOWN_PROPOSALS.check(
        any(other["proposal"] == proposal and signer.name in other["awaited"] for other in waiting),
        f"{signer.name} signed the thief's proposal.",
    )
    block_victim(organization)


def thief_completes_proposal(organization: RecoveryScenario) -> None:
    """A blocked key still counts for the root, but completing an older proposal must not end its block."""
    model = organization.model
    theft = _current_theft(organization)
    drafter = organization.story.choice(
        [member for member in model.available_root if member is not theft.victim]
    )
    organization.tell(f"{drafter.name} proposes a harmless policy change.")
    policy_file = _write_harmless_change(organization, drafter)
    proposal = organization.run(drafter, f"policy edit {policy_file} --yes --json").json["proposal"]
    block_victim(organization)
    organization.tell("The blocked thief completes that proposal.", "blocked thief completes a proposal")
    organization.run(theft.laptop, f"policy sign {proposal} --yes")
    organization.check_policy_adopted(drafter)


def block_victim(organization: RecoveryScenario) -> None:
    model = organization.model
    theft = _current_theft(organization)
    blockers = organization.story.sample(
        [member for member in model.available if member is not theft.victim], 2
    )
    organization.tell(f"{list_names(blockers)} block the keys of {theft.victim.name}.", "block")
    for blocker in blockers:
        organization.run(blocker, f"key block {theft.victim.name} --yes")
    model.record_block(theft.victim)


def recover_from_theft(organization: RecoveryScenario) -> None:
    model = organization.model
    theft = _current_theft(organization)
    victim = theft.victim
    if not victim.is_blocked:
        block_victim(organization)
        check_blocks(organization)
    drafter, second = organization.choose_root_quorum()
    organization.tell(
        f"{victim.name} gets a new laptop. {drafter.name} drafts the recovery, and {second.name} signs.",
        "recovery",
    )
    replacement = Member(
        victim.name, victim.role, f"{victim.name}{next(organization.numbers)}", victim.is_in_root
    )
    key = organization.join(replacement, f"team reset {victim.name}", drafter)
    if theft.stored_commits.get(drafter, 0) < theft.earlier_commits:
        organization.story.reach("recovery by a drafter who was offline")

    # If a release becomes invalid only for lack of evidence, --yes is refused and a person must confirm.
    since = f"--since {theft.at.isoformat()}"
    command = f"policy sign {since} --key {victim.name}/{key} --json"
    if theft.is_backdated or not model.has_complete_evidence(drafter):
        drafted = organization.run(drafter, command, types_yes=True)
    else:
        drafted = organization.run(drafter, f"{command} --yes")
    proposal = organization.proposal_in(drafted)

    # A second signer who cannot confirm the draft checks it with the drafter, and signs without --since.
    options = since if model.has_complete_evidence(second) else ""
    organization.run(second, f"policy sign {proposal} {options} --key {victim.name}/{key}", types_yes=True)
    organization.check_policy_adopted(second)
    model.record_recovery(drafter, replacement)


def _current_theft(organization: RecoveryScenario) -> Theft:
    assert organization.model.theft is not None
    return organization.model.theft


# Blocks.


def collude(organization: RecoveryScenario) -> None:
    """Two members outside the root block most or all of the root, which then removes them."""
    model = organization.model
    story = organization.story
    colluders = story.sample(model.dispensable, 2)
    root_quorum = organization.choose_root_quorum()
    victims = story.sample([member for member in model.members if member.is_in_root], story.choice([2, 3]))
    organization.tell(
        f"{list_names(colluders)} block {list_names(victims)}."
        f" {list_names(root_quorum)} remove them and end the blocks.",
        "colluders block the whole root" if len(victims) == 3 else "colluders block a root quorum",
    )
    for victim in victims:
        for colluder in colluders:
            organization.run(colluder, f"key block {victim.name} --yes")
        model.record_block(victim)
    check_blocks(organization)

    options = [member.name for member in colluders]
    options += [f"--unblock {member.name}" for member in victims]
    organization.change_policy(f"team remove {' '.join(options)}", root_quorum)
    for victim in victims:
        victim.is_blocked = False
    for colluder in colluders:
        model.members.remove(colluder)


def check_blocks(organization: RecoveryScenario) -> None:
    """Try each blocked key with a real command, and with a statement sent straight to the coordinator."""
    model = organization.model
    for member in [member for member in model.present if member.is_blocked]:
        version = organization.build()
        with organization.lending_artifact(member, version) as artifact:
            answer = organization.attempt(member, f"request widget@{version} {artifact} --yes")
        error = forgeries.send_block(organization.machines.directory(member.laptop), model.available[0].name)
        Invariant.BLOCKED_KEYS_MAKE_NO_STATEMENTS.check(
            answer.code == error == "key.blocked",
            f"The blocked key of {member.name} got {answer.code or 'no error'} for a request, and"
            f" {error or 'no error'} for a block.",
        )


# Interrupted requests.


def leave_request_open(organization: RecoveryScenario) -> None:
    model = organization.model
    requester, reviewer, _ = organization.choose_quorum()
    organization.tell(
        f"{requester.name} requests a release, and only {reviewer.name} reviews it.", "open request"
    )
    version = organization.request(requester)
    organization.approve(reviewer, version)
    model.unfinished_request = ReviewedRequest(version, requester, reviewer, model.policy_number)


def can_continue(organization: RecoveryScenario, request: ReviewedRequest) -> bool:
    return request.has_same_keys and {request.requester, request.reviewer} <= {*organization.model.available}


def repeat_request(organization: RecoveryScenario) -> None:
    """Have the author repeat an interrupted request without listing its files, and then end that request."""
    model = organization.model
    story = organization.story
    request = model.unfinished_request
    assert request is not None
    requester = request.requester
    reviewer = request.reviewer
    version = request.version
    ending = story.choice(["commit", "cancellation", "veto"])
    organization.tell(
        f"{requester.name} repeats the request for version {version}, which ends with a {ending}.",
        f"repeated request ends with a {ending}",
    )
    output = organization.run(requester, f"request widget@{version} --yes").text
    organization.approve(requester, version)
    expected = {requester.name}
    if ending == "commit" or story.chance(0.5):
        organization.approve(reviewer, version)
        expected.add(reviewer.name)

    approvers = organization.open_approvers(requester, version)
    Invariant.PROCEDURES_SUCCEED.check(
        approvers == expected, f"The repeated request has approvals from {sorted(approvers)}: {output}"
    )

    if ending == "commit":
        signers = organization.choose_quorum(including=[requester, reviewer])
        organization.approve(signers[-1], version)
        organization.publish(version, signers)
    elif ending == "cancellation":
        organization.run(requester, f"cancel widget@{version} --yes")
    else:
        vetoer = story.choice(model.available_in("security"))
        organization.run(vetoer, f"reject widget@{version} --reason suspicious --yes")
    model.unfinished_request = None
