# SPDX-License-Identifier: Apache-2.0
"""A release becomes an emergency, and is then ratified or called off, before or after its commit entry.

A policy change or a restore may come in between. The veto window is too long to pass during a history, so it
ends only when every member with a veto has answered.
"""

from collections.abc import Callable
from enum import StrEnum
from itertools import product
from typing import Final

from quorumseal.errors import ExitCode
from tests.harness.process_org import CommandResult
from tests.recovery import consumers, deliveries, events, forgeries, restores
from tests.recovery.invariants import Invariant
from tests.recovery.model import Commit, Member, list_names
from tests.recovery.organization import CONSUMER, RecoveryScenario, download_site, has_succeeded


class _Ending(StrEnum):
    """What happens to the regular request."""

    APPROVAL = "regular approval"
    VETO = "veto"
    CANCELLATION = "cancellation"
    BLOCK = "block of the requester"


_PLANS: Final = [*product(_Ending, ("before", "after"))]
_INTERRUPTIONS: Final[dict[str, Callable[[RecoveryScenario], None]]] = {
    "policy change": events.change_roles,
    "restore": restores.lose_database,
    "lost coordinator": restores.lose_coordinator,
}


def can_escalate(organization: RecoveryScenario) -> bool:
    """Return whether an emergency would have a veto window, which the available members could end."""
    model = organization.model
    has_every_veto = model.absent is None or model.absent.role != "security"
    is_calm = model.theft is None and model.can_release and model.can_change_policy
    return is_calm and has_every_veto and len(model.available_in("security")) > 1


def escalate(organization: RecoveryScenario) -> None:
    """Play one emergency to its end. Consecutive emergencies and seeds take the endings in turn."""
    model = organization.model
    story = organization.story
    ending, when = _PLANS[(story.number + len(model.emergency_versions)) % len(_PLANS)]
    escalation = _Escalation(organization)
    escalation.open(takes_over=story.chance(0.5))
    if when == "before" or story.chance(0.3):
        escalation.interrupt("during the veto window")
    if when == "after":
        escalation.commit()
        # Otherwise, the publisher is offline until the end, when the delivery has not started.
        if model.publisher and story.chance(0.7 if ending is _Ending.APPROVAL else 0.2):
            escalation.deliver()
        escalation.interrupt("after an emergency's commit")
    organization.tell(
        f"The emergency ends with a {ending}, {when} its commit.", f"{ending} {when} an emergency's commit"
    )
    if ending is _Ending.APPROVAL:
        escalation.approve_regularly()
    else:
        escalation.call_off(ending)


class _Escalation:
    """The steps of ``escalate``, in order."""

    def __init__(self, organization: RecoveryScenario) -> None:
        self._organization = organization
        self._model = organization.model
        self._version = organization.build()
        self._release = f"widget@{self._version}"
        self._model.emergency_versions.append(self._version)
        security, *self._watchers = organization.story.sample(
            members := self._model.available_in("security"), len(members)
        )
        # The watchers are the members for whom the veto window waits.
        self._colleague, self._requester, self._ratifier = organization.choose_quorum(including=[security])
        self._commit: Commit | None = None

    def open(self, *, takes_over: bool) -> None:
        """Complete the emergency's quorum. Each of the two members also approves the regular request."""
        requester = self._requester
        colleague = self._colleague
        how = "of an open request" if takes_over else "that also opens the regular request"
        self._organization.tell(
            f"{requester.name} and {colleague.name} approve version {self._version} as an emergency {how}.",
            f"escalation {how}",
        )
        if takes_over:
            self._run_with_files(requester, "request", "--yes")
            self._take_over()
        else:
            self._run_with_files(requester, "break-glass", "--reason outage")
            self._run_with_files(colleague, "approve")
        self._check_waits()

    def _take_over(self) -> None:
        self._organization.run(
            self._colleague, f"break-glass {self._release} --reason outage", types_yes=True
        )
        self._run_with_files(self._requester, "approve")

    def interrupt(self, when: str) -> None:
        """Usually change the policy or restore the coordinator, and then have the members continue."""
        organization = self._organization
        model = self._model
        if organization.story.chance(0.3):
            return
        (name,) = organization.story.choices([*_INTERRUPTIONS], [3, 2, 1])
        policy_number = model.policy_number
        organization.story.reach(f"{name} {when}")
        _INTERRUPTIONS[name](organization)
        if model.policy_number > policy_number:
            self._request_again()
            if name == "policy change":
                model.unfinished_request = None  # The chosen seeds rely on nobody repeating that request.
        if self._commit is None:
            self._check_waits()

    def _request_again(self) -> None:
        """A new policy has ended both requests, so the members repeat them, and review the files again."""
        self._run_with_files(self._requester, "request")
        self._run_with_files(self._colleague, "approve")
        if self._commit is None:
            self._take_over()

    def _check_waits(self) -> None:
        answer = self._fetch(self._colleague)
        delivered = self._find_new_deliveries()
        Invariant.EMERGENCIES_ARE_LIMITED.check(
            answer.code == "release.waiting" and not delivered,
            f"{list_names(self._watchers)} could still veto, but it reached {delivered}: {answer.text}",
        )

    def commit(self) -> None:
        organization = self._organization
        model = self._model
        organization.tell(f"The veto window ends, because {list_names(self._watchers)} also approved.")
        for watcher in self._watchers:
            self._run_with_files(watcher, "approve")
        signers = [self._requester, self._colleague, *self._watchers]
        self._commit = Commit(self._version, signers, model.policy_number, is_release=False)
        model.commits.append(self._commit)
        organization.run(signers[-1], f"fetch {self._release} --to ../{download_site(self._version)}")
        organization.issue_trust_file(signers[-1], "new-trust.json")
        refused, allowed = (
            consumers.verify(organization, self._version, f"--trust new-trust.json {option}")
            for option in ("", "--allow-break-glass")
        )
        Invariant.EMERGENCIES_ARE_LIMITED.check(
            (refused.exit, allowed.exit) == (ExitCode.PROVISIONAL, ExitCode.DONE),
            f"It must verify only with --allow-break-glass, but: {refused.text} {allowed.text}",
        )

    def deliver(self) -> None:
        self._organization.tell("The publisher delivers the emergency.", "delivery of an emergency")
        delivered = self._find_new_deliveries()
        targets = self._model.targets
        Invariant.PROCEDURES_SUCCEED.check(delivered == targets, f"The emergency reached only {delivered}.")
        self._model.delivered_emergencies[self._version] = targets

    def approve_regularly(self) -> None:
        """The one missing role approves, which ratifies the emergency or makes it unnecessary."""
        self._run_with_files(self._ratifier, "approve")
        self._organization.publish(self._version, [self._requester, self._colleague, self._ratifier])

    def call_off(self, ending: _Ending) -> None:
        """Stop only the regular request, and then try to get the emergency approved and delivered."""
        if ending is _Ending.BLOCK:
            self._block_requester()
        elif ending is _Ending.VETO:
            self._stop(self._watchers[0], f"reject {self._release} --reason suspicious", "You vetoed")
        else:
            # After the commit, ``cancel`` refuses to guess that someone means only the ratification.
            option = f"--request {self._find_request('release')}" if self._commit else ""
            self._stop(self._requester, f"cancel {self._release} {option}", "You canceled")

    def _stop(self, member: Member, command: str, result: str) -> None:
        organization = self._organization
        answer = organization.attempt(member, f"{command} --yes")
        is_too_late = answer.exit == ExitCode.REFUSED and f"revoke {self._release}" in answer.text
        Invariant.PROCEDURES_SUCCEED.check(
            result in answer.text and (is_too_late if self._commit else has_succeeded(answer)),
            f"The command must suggest a revocation if, and only if, the bundle stays valid: {answer.text}",
        )
        self._check_called_off()
        if self._commit:
            # Until this revocation, ``wait --confirmed`` tells the member that the stop came too late.
            events.revoke(organization, self._commit, [self._colleague, self._requester, self._ratifier])
            self._model.delivered_emergencies.pop(self._version, None)

    def _block_requester(self) -> None:
        organization = self._organization
        requester = self._requester
        root_quorum = organization.choose_root_quorum()  # The requester can sign even while blocked.
        for blocker in self._colleague, self._ratifier:
            organization.run(blocker, f"key block {requester.name} --yes")
        self._model.record_block(requester)
        self._check_called_off()
        organization.change_policy(f"policy edit --unblock {requester.name}", root_quorum)
        requester.is_blocked = False

    def _check_called_off(self) -> None:
        organization = self._organization
        promise = Invariant.CALLED_OFF_EMERGENCIES_STOP
        if self._commit is None:
            emergency = self._find_request("break-glass")
            for watcher in self._watchers:
                self._attempt_with_files(watcher, "approve", f"--request {emergency} --yes")
            answer = self._fetch(self._watchers[-1])
            promise.check(answer.exit == ExitCode.REFUSED, f"It has not ended: {answer.text}")
        elif self._model.publisher:
            # Without a go-ahead, a policy change would be enough to prevent the delivery.
            with organization.lending_artifact(self._ratifier, self._version) as artifact:
                laptop = organization.machines.directory(self._ratifier.laptop)
                forgeries.send_go_ahead(laptop, self._version, artifact)
        delivered = self._find_new_deliveries()
        promise.check(not delivered, f"The publisher has delivered it to {delivered}.")

    def _find_new_deliveries(self) -> tuple[str, ...]:
        """Run the publisher, and return the targets that have the version although the model lacks that."""
        organization = self._organization
        model = self._model
        if model.publisher:
            organization.run_publisher()
        known = model.delivered_emergencies.get(self._version, ())
        others = (target for target in model.targets if target not in known)
        return tuple(
            target for target in others if deliveries.is_delivered(organization, self._version, target)
        )

    def _find_request(self, action: str) -> str:
        record = self._organization.attempt(self._colleague, f"show {self._release} --json").json["record"]
        return str([request["digest"] for request in record["requests"] if request["action"] == action][-1])

    def _fetch(self, member: Member) -> CommandResult:
        return self._organization.attempt(member, f"fetch {self._release} --to ../{CONSUMER}")

    def _run_with_files(self, member: Member, command: str, options: str = "") -> None:
        with self._organization.lending_artifact(member, self._version) as artifact:
            self._organization.run(member, f"{command} {self._release} {artifact} {options}", types_yes=True)

    def _attempt_with_files(self, member: Member, command: str, options: str) -> None:
        with self._organization.lending_artifact(member, self._version) as artifact:
            self._organization.attempt(member, f"{command} {self._release} {artifact} {options}")
