# SPDX-License-Identifier: Apache-2.0
"""The events in which members are away, or the coordinator loses its database or its whole machine."""

import shutil
import time
from collections.abc import Callable
from typing import Final, Literal

from tests.recovery.events import revoke
from tests.recovery.invariants import Invariant
from tests.recovery.machines import OPERATOR
from tests.recovery.model import Member, list_names
from tests.recovery.organization import CONSUMER, RecoveryScenario

_POLL_SECONDS: Final = 0.5
_MAX_WAIT_SECONDS: Final = 60


def go_on_vacation(organization: RecoveryScenario) -> None:
    model = organization.model
    model.absent = organization.story.choice(members_who_can_be_away(organization))
    organization.tell(f"{model.absent.name} goes on vacation.", "vacation")


def members_who_can_be_away(organization: RecoveryScenario) -> list[Member]:
    """Return the members whose absence neither stops releases nor delays a recovery."""
    model = organization.model
    victim = model.theft.victim if model.theft else None
    replaceable = [member for member in model.available if len(model.available_in(member.role)) > 1]
    if victim is None:
        return replaceable
    if victim.is_in_root:
        return [member for member in replaceable if not member.is_in_root]
    return [member for member in replaceable if member is not victim]


def return_from_vacation(organization: RecoveryScenario) -> None:
    model = organization.model
    member = model.absent
    model.absent = None
    assert member is not None
    situation = "return after a restore" if model.has_missed_restore else "return"
    organization.tell(f"{member.name} returns from vacation.", situation)
    promise = (
        Invariant.RESTORES_KEEP_ONE_HISTORY if model.has_missed_restore else Invariant.PROCEDURES_SUCCEED
    )
    # The member agrees to a loss only if the model expects one. Otherwise, join --yes refuses any loss.
    if model.has_missed_restore:
        option = "" if model.has_discarded_absent_entries else "--yes"
        line = f"join {member.join_line or ''} {option}"
        joined = organization.run(member, line, types_yes=True, promised_by=promise)
        promise.check(
            ("The recovery discards" in joined.text) == model.has_discarded_absent_entries,
            f"{member.name} is not told what the recovery discarded: {joined.text}",
        )
        member.join_line = None
    model.has_missed_restore = model.has_discarded_absent_entries = False
    organization.run(member, "list", promised_by=promise)
    if model.can_release:  # The coordinator must still accept statements.
        version = organization.build()
        with organization.lending_artifact(member, version) as artifact:
            organization.run(member, f"request widget@{version} {artifact} --yes", promised_by=promise)


def back_up(organization: RecoveryScenario) -> None:
    organization.tell("The operator makes a backup.", "backup")
    organization.back_up()


def lose_database(organization: RecoveryScenario) -> None:
    """The database and its high-water mark are lost, and the operator restores a stale backup and copies."""
    model = organization.model
    machines = organization.machines
    consulted = _choose_consulted_members(organization)
    unshared = _let_absent_member_get_ahead(organization)
    organization.tell(
        f"The database is lost. The operator restores {organization.newest_backup} and the copies of"
        f" {list_names(consulted)}.",
        "restore of a stale backup",
    )
    machines.stop_coordinator()
    for name in ("coordinator.db", "coordinator.db-wal", "coordinator.db-shm", "high-water-mark"):
        (machines.coordinator_directory / name).unlink(missing_ok=True)
    command = f"coordinator restore {organization.newest_backup} {collect_copies(organization, consulted)}"
    if unshared == "revocation":
        _restore_without_published_revocation(organization, command)
    else:
        organization.run(OPERATOR, command)
    model.record_restore()

    machines.start_coordinator()
    for member in model.available:
        organization.run(member, "list")
    present = {member.name for member in model.present}
    _wait_until(
        lambda: present.isdisjoint(_list_awaited(organization)),
        "The coordinator waits for a witness that has answered or is blocked.",
    )
    # The operator believes the command. If it wrongly ends the wait, the absent member's return will show.
    if awaited := _list_awaited(organization):
        # The manual warns that --without risks a split view if the absent witness has more entries.
        if unshared == "request" or organization.story.chance(0.4):
            _start_new_log_in_place(organization, has_lost_entries=unshared == "request")
        else:
            _continue_without(organization, *awaited)


def _let_absent_member_get_ahead(organization: RecoveryScenario) -> Literal["request", "revocation"] | None:
    """Sometimes add entries that only the absent member's laptop stores, and return their kind."""
    model = organization.model
    story = organization.story
    absent = model.absent
    if absent is None or model.has_missed_restore or not model.can_release or story.chance(0.3):
        return None
    if model.valid_releases and story.chance(0.5):
        _, *others = organization.choose_quorum(including=[absent])
        organization.tell(f"{absent.name} connects briefly, and is the only one to see the next commit.")
        revoke(organization, story.choice(model.valid_releases), [*others, absent])
        organization.run(absent, f"fetch --status --to ../{CONSUMER}")
        return "revocation"
    organization.tell(f"{absent.name} connects briefly, and makes a request that nobody else sees.")
    organization.request(absent)
    return "request"


def _continue_without(organization: RecoveryScenario, name: str) -> None:
    organization.tell(f"The operator continues without {name}.", "restore --without")
    organization.run(OPERATOR, f"coordinator restore ../{CONSUMER}/status.json --without {name}")
    _wait_until(
        lambda: organization.attempt(organization.model.available[0], "fetch --status").exit == 0,
        f"The coordinator still waits for {name}.",
    )


def _list_awaited(organization: RecoveryScenario) -> set[str]:
    return set(organization.run(OPERATOR, "coordinator restore --json").json["awaited"])


def _wait_until(condition: Callable[[], bool], violation: str) -> None:
    """Wait for something that the coordinator notices only about once a second."""
    deadline = time.monotonic() + _MAX_WAIT_SECONDS
    while not condition():
        Invariant.PROCEDURES_SUCCEED.check(time.monotonic() < deadline, violation)
        time.sleep(_POLL_SECONDS)


def _restore_without_published_revocation(organization: RecoveryScenario, command: str) -> None:
    absent = organization.model.absent
    assert absent is not None
    answer = organization.attempt(OPERATOR, command)
    Invariant.RESTORES_KEEP_ONE_HISTORY.check(
        answer.code == "backup.behind_status",
        f"The restored database lacks a published revocation, but `restore` says: {answer.text}",
    )
    organization.tell(
        f"The restore is refused, so {absent.name} sends a copy.", "restore behind the status file"
    )
    organization.run(OPERATOR, f"coordinator restore {collect_copies(organization, [absent])}")


def _start_new_log_in_place(organization: RecoveryScenario, *, has_lost_entries: bool) -> None:
    situation = "new log that drops an absent member's entries" if has_lost_entries else "new log"
    organization.model.has_discarded_absent_entries |= has_lost_entries
    organization.tell("The operator proposes a new log instead of waiting.", situation)
    organization.machines.stop_coordinator()
    organization.run(OPERATOR, f"coordinator restore ../{CONSUMER}/status.json --new-log")
    organization.machines.start_coordinator()
    # This is the one kind of proposal that --yes may sign without its name.
    for member in (root_quorum := organization.choose_root_quorum()):
        organization.proposal_in(organization.run(member, "policy sign --yes --json"))
    check_new_log_adopted(organization, root_quorum[-1])


def lose_coordinator(organization: RecoveryScenario) -> None:
    """The coordinator's machine, keys, and backups are lost, and the root starts a new log elsewhere."""
    model = organization.model
    machines = organization.machines
    consulted = _choose_consulted_members(organization)
    organization.tell(
        "The coordinator's machine is lost. The operator starts a new log from the copies of"
        f" {list_names(consulted)}.",
        "new log on a new machine",
    )
    machines.stop_coordinator()
    shutil.rmtree(machines.coordinator_directory)
    files = f"{collect_copies(organization, consulted)} ../{CONSUMER}/status.json"
    place = f"--address {machines.address} --listen {machines.address}"
    lines = organization.run(OPERATOR, f"coordinator restore {files} --new-log {place} --json").json[
        "invitations"
    ]
    machines.start_coordinator()
    for member in (*model.members, *model.machine_signers):
        member.join_line = lines[member.name]
    for member in (root_quorum := organization.choose_root_quorum()):
        _follow_to_new_machine(organization, member)
    check_new_log_adopted(organization, root_quorum[-1])
    for member in (*model.available, *model.machine_signers):
        _follow_to_new_machine(organization, member)
    if (
        model.theft
    ):  # The lines are not secret. If the victim is blocked, join fails after saving the address.
        for laptop in (model.theft.laptop, model.theft.victim.laptop):
            organization.attempt(laptop, f"join {lines[model.theft.victim.name]} --yes")
    model.record_restore()
    organization.back_up()


def check_new_log_adopted(organization: RecoveryScenario, member: Member) -> None:
    organization.check_policy_adopted(member)
    # The new log may have lost the request, so its author cannot be expected to repeat it.
    organization.model.unfinished_request = None


def _follow_to_new_machine(organization: RecoveryScenario, member: Member) -> None:
    if member.join_line is not None:
        organization.run(member, f"join {member.join_line} --yes")
        member.join_line = None


def _choose_consulted_members(organization: RecoveryScenario) -> list[Member]:
    """Return two members in random order. One has just read the log, and the other may be far behind."""
    consulted = organization.story.sample(organization.model.available, 2)
    organization.run(organization.story.choice(consulted), "list")
    return consulted


def collect_copies(organization: RecoveryScenario, members: list[Member]) -> str:
    """Have members copy their logs while the coordinator is down, and return the files' names."""
    for member in members:
        organization.run(member.laptop, f"fetch --log {member.laptop}.transfer --to ../{OPERATOR}")
    return " ".join(f"{member.laptop}.transfer" for member in members)
