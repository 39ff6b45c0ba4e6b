# SPDX-License-Identifier: Apache-2.0
"""People who do what ``list`` tells them, and nothing else."""

from random import Random
from typing import Final, NamedTuple

from quorumseal.errors import ExitCode
from quorumseal.kernel.policy import Action
from quorumseal.record.next_steps import PendingAction
from tests.harness.agents import code_of
from tests.harness.liveness_org import PHONE_USER, Organization
from tests.liveness.laptops import Laptops
from tests.liveness.oracle import Goal, Need, Oracle

_MAX_ROUNDS: Final = 20
_SUCCESSES: Final = (ExitCode.DONE, ExitCode.WAITING, ExitCode.PROVISIONAL)
_NOT_FOLLOWED: Final = (PendingAction.VETO, PendingAction.CANNOT_FINISH)
"""Once the history is over, nobody objects to an emergency or changes the policy."""
_NEEDS_OF_APPROVAL: Final = (Need.RELEASE, Need.RATIFICATION, Need.VALIDITY, Need.SIGNATURE)
_JUSTIFICATIONS: Final = {
    PendingAction.REPEAT: _NEEDS_OF_APPROVAL,
    PendingAction.RERUN_JOB: _NEEDS_OF_APPROVAL,
    PendingAction.RATIFY: _NEEDS_OF_APPROVAL,
    PendingAction.REQUEST_AGAIN: _NEEDS_OF_APPROVAL,
    PendingAction.ESCALATE_AGAIN: (Need.EMERGENCY,),
    PendingAction.HOLD: (Need.HOLD, Need.STOP),
    PendingAction.REVOKE: (Need.REVOCATION, Need.STOP),
}
"""The needs that justify each duty to sign a new request. Any other such duty revives work that has ended."""


class Duty(NamedTuple):
    """An item of ``duties`` in the output of ``list --json``."""

    version: str
    action: PendingAction
    command: str


class Team:
    """The people and the holders' operators, who take turns in a random order."""

    def __init__(
        self, org: Organization, oracle: Oracle, laptops: Laptops, seed: int, trace: list[str]
    ) -> None:
        self._org = org
        self._oracle = oracle
        self._laptops = laptops
        self._trace = trace
        self._random = Random(seed)
        self._reads_screens = seed % 5 == 0
        self.followed: set[str] = set()
        """The kinds of advice that somebody has followed."""
        self.waiting_witnesses: set[str] = set()
        """The people who ran a command while their agent had to wait for the earlier witnesses."""
        self.last_duties: dict[str, list[Duty]] = {}

    def check_repetitions(self) -> None:
        """Check the duties whose absence the end result would hide, because a rival can finish first."""
        for wish in self._oracle.repeatable(Action.RELEASE):
            commands = self._commands_for(wish.signer, wish.version, PendingAction.REPEAT)
            keeps_files = any("FILE" not in command and "IMAGE" not in command for command in commands)
            assert keeps_files, f"Forgotten request: {wish.signer}'s release of {wish.version}."

        for wish in self._oracle.repeatable(Action.BREAK_GLASS):
            if self._oracle.has_rival(wish):
                continue
            commands = self._commands_for(wish.signer, wish.version, PendingAction.ESCALATE_AGAIN)
            assert commands, f"Forgotten request: the emergency of {wish.version}."

    def follow_advice(self) -> None:
        """Continue until nobody has anything to do, even after the veto window of any emergency."""
        self._take_turns()
        if self._org.state.open_ceremonies:
            self._org.wait(self._org.settings.veto_window)
            self._trace.append("The veto window passes.")
            self._take_turns()

    def _take_turns(self) -> None:
        org = self._org
        members = [*org.roles, *org.holders]
        self._random.shuffle(members)
        self._run_machines()

        idle_turns = 0
        for name in members * _MAX_ROUNDS:
            # Even `list` can make progress, because a witness's agent cosigns the log.
            log_size = len(org.store.entries)
            has_acted = self._use_phone() if name == PHONE_USER else self._use_computer(name)
            if has_acted or len(org.store.entries) != log_size:
                self._run_machines()
                idle_turns = 0
            else:
                idle_turns += 1

            if idle_turns == len(members):
                return
        raise AssertionError("Endless advice: people keep following it, and it does not go away.")

    def _run_machines(self) -> None:
        self._org.sign_releases()
        self._oracle.check_deliveries(self._org.deliver_releases())

    def _use_phone(self) -> bool:
        """Approve one request for which the release record names the phone's user, if there is one."""
        org = self._org
        for version in sorted({ceremony.request.version for ceremony in org.state.open_ceremonies.values()}):
            for step in org.record(version).next_steps:
                if step.action is PendingAction.DECIDE and step.is_owed_by(PHONE_USER):
                    self._approve_by_phone(step.request or "")
                    return True
        return False

    def _approve_by_phone(self, digest: str) -> None:
        org = self._org
        request = org.state.open_ceremonies[digest].request
        self._trace.append(f"{PHONE_USER} approves the {request.action} of {request.version} by phone.")
        self.followed.add("phone")

        refusal = code_of(lambda: org.approve(request, org.label_of(PHONE_USER), org.roles[PHONE_USER]))
        assert refusal is None, f"Refused advice: {refusal}"

    def _use_computer(self, name: str) -> bool:
        """Follow the most urgent duty for each version, because that may make its other duties obsolete."""
        if name in self._org.holders and not self._org.awaited_holders:
            return False

        duties = self._list_duties(name)
        if duties and self._reads_screens:
            duties = self._read_screen(name, duties)

        most_urgent: dict[str, Duty] = {}
        for duty in duties:
            if duty.action not in _NOT_FOLLOWED and not self._awaits_signature_files(duty):
                most_urgent.setdefault(duty.version, duty)

        for duty in most_urgent.values():
            self._trace.append(f"{name} ({duty.action}): {duty.command}")
            self._check_justified(name, duty)
            self._follow(name, duty)
            self.followed.add(duty.action)
        return bool(most_urgent)

    def _awaits_signature_files(self, duty: Duty) -> bool:
        """Return whether the bundle is already replaced, and ``fetch`` has said to come back later."""
        if duty.action is not PendingAction.REPLACE_BUNDLE:
            return False

        is_replaced = self._org.delivered[duty.version].action is Action.RELEASE
        return is_replaced and duty.version not in self._org.signed

    def _list_duties(self, name: str) -> list[Duty]:
        must_wait = self._org.is_waiting_witness(name)
        listing = self._laptops.run(name, "quorumseal list --json")
        assert listing.exit == ExitCode.DONE, listing.text

        if must_wait:
            self._trace.append(f"{name}'s agent waits for the earlier witnesses.")
            self.waiting_witnesses.add(name)
            assert self._org.is_waiting_witness(name), f"Early cosignature: {name}'s agent did not wait."

        duties = [
            Duty(item["release"].removeprefix("widget@"), PendingAction(item["action"]), item["command"])
            for item in listing.json["duties"]
        ]
        self.last_duties[name] = duties
        return duties

    def _commands_for(self, name: str, version: str, action: PendingAction) -> list[str]:
        duties = self._list_duties(name)
        return [duty.command for duty in duties if duty.version == version and duty.action is action]

    def _read_screen(self, name: str, duties: list[Duty]) -> list[Duty]:
        """Check that the text screen has the most urgent command, and return the duties as it words them."""
        screen = self._laptops.run(name, "quorumseal list")
        most_urgent = duties[0]

        # Without a release, `approve` and `request` go through everything that is waiting.
        queue, has_release, _ = most_urgent.command.partition(" widget@")
        if has_release and f"{queue}\n" in screen.out:
            self.followed.add("queue")
            return [most_urgent._replace(command=queue)]

        assert most_urgent.command in screen.text, f"Hidden advice: {most_urgent.command}\n{screen.out}"
        self.followed.add("screen")
        return duties

    def _check_justified(self, name: str, duty: Duty) -> None:
        if duty.action is PendingAction.ESCALATE_AGAIN:
            assert name in self._oracle.declarers(duty.version), f"Unwanted work: {duty.command}"
        if needs := _JUSTIFICATIONS.get(duty.action):
            goals = {Goal(duty.version, need) for need in needs}
            assert goals & self._oracle.unfinished(), f"Unwanted work: {duty.command}"

    def _follow(self, name: str, duty: Duty) -> None:
        org = self._org
        if duty.command == "quorumseal release-key accept":
            org.accept_policy(name)
            return

        if duty.action is PendingAction.WITNESS:
            assert not org.is_waiting_witness(name), f"Refused advice: {name}'s agent may not cosign yet."

        if duty.action is PendingAction.REPLACE_BUNDLE:
            assert not org.target.is_image, "Unwanted work: the publisher replaces an image's bundle."

        if duty.action is PendingAction.RERUN_JOB:
            assert name == org.tag_pusher, f"Refused advice: {name} has no account with the CI provider."
            refusal = code_of(lambda: org.run_job(duty.version))
            assert refusal is None, f"Refused advice: {refusal}"

        command = duty.command
        if duty.action is PendingAction.FINISH_DELIVERY:
            # The publisher's operator reports that the cause of a refusal is fixed.
            command = f"quorumseal publish widget@{duty.version}"

        result = self._laptops.run(name, self._laptops.fill_in(command, duty.version))
        has_worked = result.exit in _SUCCESSES and not result.code
        assert has_worked, f"Refused advice:\n{result.out}{result.err}"

        if duty.action is PendingAction.REPLACE_BUNDLE:
            release = org.find_release(duty.version)
            assert release is not None
            org.delivered[duty.version] = release.request
