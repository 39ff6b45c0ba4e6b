# SPDX-License-Identifier: Apache-2.0
"""The recovery from a split view, in which the operator must discard one of the two histories."""

from typing import Final

from tests.recovery.invariants import Invariant
from tests.recovery.machines import OPERATOR
from tests.recovery.model import Expectation, Member
from tests.recovery.organization import CONSUMER, RecoveryScenario, artifact_name
from tests.recovery.restores import check_new_log_adopted, collect_copies
from tests.recovery.split_views import HOSTILE_BACKUP, VETO_REASON, SplitView, Stop, confirm_all_stops

_PROMISE: Final = Invariant.NOTHING_IS_DISCARDED_SILENTLY


def recover_from_split_view(organization: RecoveryScenario, view: SplitView) -> None:
    model = organization.model
    agents = [*model.members, *model.machine_signers]
    uninformed = [agent for agent in agents if agent not in view.informed]

    # An agent never discards a policy, so the administrators have no choice in that case.
    keeps_stop = view.stop is Stop.REMOVAL or organization.story.chance(0.5)
    lines = _start_new_log(organization, view, uninformed, keeps_stop=keeps_stop)

    root_quorum = organization.choose_root_quorum()
    for agent in dict.fromkeys((*root_quorum, *agents)):
        loses_entries = (agent in uninformed) == keeps_stop
        _follow(organization, agent, lines[agent.name], loses_entries, must_sign=agent in root_quorum)
    check_new_log_adopted(organization, root_quorum[-1])

    _check_outcome_of_stop(organization, view, keeps_stop=keeps_stop)

    # The branch without the stop always has padding. On a branch with a veto, the hostile coordinator has
    # either aborted the request falsely or left it open, because ``compromising`` disables ``check_version``.
    if keeps_stop and not view.stop.is_veto:
        organization.audit_log()


def _start_new_log(
    organization: RecoveryScenario, view: SplitView, uninformed: list[Member], *, keeps_stop: bool
) -> dict[str, str]:
    """Have the operator restore one of the two histories, and return each agent's line for ``join``."""
    if keeps_stop:
        organization.tell(
            "The operator starts a new log from the history with the stop.", "recovery that keeps a stop"
        )
    else:
        organization.tell(
            "The operator starts a new log from the history without the stop.",
            "recovery that discards a stop",
        )

    machines = organization.machines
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
    lines: dict[str, str] = organization.run(OPERATOR, f"{command} {options}").json["invitations"]
    machines.start_coordinator()
    return lines


def _check_outcome_of_stop(organization: RecoveryScenario, view: SplitView, *, keeps_stop: bool) -> None:
    # The signer's agent resends a discarded veto, unless the restored log has a bundle for the version.
    organization.run(view.informed[0], "list")
    is_resent = view.stop.is_veto and not keeps_stop and not view.is_witnessed
    # Even an approval without a bundle makes the veto late, because cosignatures may have been withheld.
    is_late = is_resent and view.is_approved
    is_effective = keeps_stop or (is_resent and not is_late)
    if is_resent:
        timing = "too late" if is_late else "in time"
        organization.tell(f"The discarded veto is resent {timing}.", f"veto that is resent {timing}")
    confirm_all_stops(organization, has_late_veto=is_late)

    model = organization.model
    model.checked_commits = len(model.commits)
    if not keeps_stop:
        _check_signer_is_told(organization, view.informed[0], is_effective=is_effective)
        _check_version_needs_review(organization, view.version)
    elif view.stop.follows_release:
        model.releases[-1].expectation = Expectation.HELD if view.stop is Stop.HOLD else Expectation.REVOKED

    if view.stop.is_veto and is_effective:
        _check_veto_is_shown(organization, view.version, view.informed[0])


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


def _check_signer_is_told(organization: RecoveryScenario, signer: Member, *, is_effective: bool) -> None:
    """Check that the signer of a discarded stop learns whether it has taken effect in the new log."""
    answer = organization.attempt(signer, "wait --confirmed --timeout 0")
    if is_effective:
        _PROMISE.check(answer.exit == 0, f"The veto must be confirmed, but its signer reads: {answer.text}")
    else:
        _PROMISE.check(
            answer.code == "log.withheld", f"The stop is lost, but its signer reads: {answer.text}"
        )


def _check_veto_is_shown(organization: RecoveryScenario, version: str, vetoer: Member) -> None:
    """Request a vetoed version with a changed file, which must not be enough for an unattended approval."""
    model = organization.model
    requester = model.dispensable[0]
    # This member has reviewed no earlier request for the version, which would be another reason to refuse.
    approver = next(member for member in model.available_root if member.role == "release")

    organization.tell(
        f"{requester.name} requests the vetoed version with a changed file.", "changed file after a veto"
    )
    artifact = artifact_name(version)
    for member in requester, approver:
        (organization.machines.directory(member.laptop) / artifact).write_text("changed")

    organization.run(requester, f"request widget@{version} {artifact} --no-approve", types_yes=True)
    answer = organization.attempt(approver, f"approve widget@{version} {artifact} --yes")

    is_shown = f"{vetoer.name} vetoed this version" in answer.text and VETO_REASON in answer.text
    Invariant.VETOES_APPLY_TO_VERSIONS.check(
        is_shown and not organization.open_approvers(approver, version),
        f"{vetoer.name} vetoed version {version}, but `approve --yes` says: {answer.text}",
    )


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
