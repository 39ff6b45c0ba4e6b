# SPDX-License-Identifier: Apache-2.0
"""The recovery from a split view, in which the operator must discard one of the two histories."""

from typing import Final

from tests.recovery.invariants import Invariant
from tests.recovery.machines import OPERATOR
from tests.recovery.model import Expectation, Member
from tests.recovery.organization import CONSUMER, RecoveryScenario
from tests.recovery.restores import check_new_log_adopted, collect_copies
from tests.recovery.split_views import HOSTILE_BACKUP, SplitView, Stop, confirm_all_stops

_PROMISE: Final = Invariant.NOTHING_IS_DISCARDED_SILENTLY


def recover_from_split_view(organization: RecoveryScenario, view: SplitView) -> None:
    model, machines = organization.model, organization.machines
    agents = [*model.members, *model.machine_signers]
    uninformed = [agent for agent in agents if agent not in view.informed]
    # An agent never discards a policy, so the administrators have no choice in that case.
    keeps_stop = view.stop is Stop.REMOVAL or organization.story.chance(0.5)
    organization.tell(
        f"The operator starts a new log from the history {'with' if keeps_stop else 'without'} the stop.",
        f"recovery that {'keeps' if keeps_stop else 'discards'} a stop",
    )
    with_stop = collect_copies(organization, view.informed[:1]).split()
    without_stop = [HOSTILE_BACKUP, *collect_copies(organization, uninformed[-1:]).split()]
    files = [*with_stop, *without_stop, f"../{CONSUMER}/status.json"]
    organization.story.shuffle(files)
    place = f"--address {machines.address} --listen {machines.address}"
    command = f"coordinator restore {' '.join(files)} --new-log {place} --json"

    answer = organization.attempt(OPERATOR, command)
    _PROMISE.check(
        answer.code_and_cause == "log.fork" and not machines.coordinator_directory.exists(),
        f"The sources conflict, but `restore` says: {answer.text}",
    )
    options = " ".join(f"--discard {file}" for file in (without_stop if keeps_stop else with_stop))
    lines = organization.run(OPERATOR, f"{command} {options}").json["invitations"]
    machines.start_coordinator()

    root_quorum = organization.choose_root_quorum()
    for agent in dict.fromkeys((*root_quorum, *agents)):
        loses_entries = (agent in uninformed) == keeps_stop
        _follow(organization, agent, lines[agent.name], loses_entries, must_sign=agent in root_quorum)
    check_new_log_adopted(organization, root_quorum[-1])
    confirm_all_stops(organization)

    model.checked_commits = len(model.commits)
    if not keeps_stop:
        answer = organization.attempt(view.informed[0], "wait --confirmed --timeout 0")
        _PROMISE.check(
            answer.code == "log.withheld", f"The stop is lost, but its signer reads: {answer.text}"
        )
        _check_version_needs_review(organization, view.version)
    elif view.stop.follows_release:
        model.releases[-1].expectation = Expectation.HELD if view.stop is Stop.HOLD else Expectation.REVOKED


def _follow(
    organization: RecoveryScenario, agent: Member, line: str, loses_entries: bool, *, must_sign: bool
) -> None:
    if loses_entries:
        answer = organization.attempt(agent, f"join {line} --yes")
        _PROMISE.check(
            answer.code == "log.seal",
            f"{agent.name} has not agreed to a loss, but `join` says: {answer.text}",
        )
    if loses_entries or must_sign:
        answer = organization.run(agent, f"join {line}", types_yes=True)
        _PROMISE.check(
            ("The recovery discards this part of your copy" in answer.text) == loses_entries,
            f"{agent.name} is not told the truth about what the recovery discards: {answer.text}",
        )
    else:
        organization.run(agent, f"join {line} --yes")


def _check_version_needs_review(organization: RecoveryScenario, version: str) -> None:
    """Request the version again, which a member who never saw its stop must not approve unattended."""
    requester, approver, *_ = organization.model.dispensable
    with organization.lending_artifact(requester, version) as artifact:
        organization.run(requester, f"request widget@{version} {artifact} --no-approve --yes")
    with organization.lending_artifact(approver, version) as artifact:
        answer = organization.attempt(approver, f"approve widget@{version} {artifact} --yes")
    _PROMISE.check(
        not organization.open_approvers(approver, version) and "A recovery discarded" in answer.text,
        f"Version {version} has lost a stop, but `approve --yes` says: {answer.text}",
    )
