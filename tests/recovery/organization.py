# SPDX-License-Identifier: Apache-2.0
"""Runs commands for the members of an organization, and carries out its everyday procedures."""

import re
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from itertools import count
from pathlib import Path
from typing import Final

from coordinator.log.log_import import read_database
from quorumseal.errors import ExitCode
from quorumseal.kernel.status_file import open_status
from quorumseal.replay.log_state import revocations_of
from signer_agent.agent import Agent
from signer_agent.home.home import AgentHome
from tests.harness.clean_audit import check_audit_is_clean
from tests.harness.process_org import CommandResult
from tests.harness.signed_elsewhere import check_no_alarm
from tests.recovery.invariants import Invariant
from tests.recovery.machines import OPERATOR, Machines
from tests.recovery.model import ROLES, ROOT_THRESHOLD, Member, Model
from tests.simulation.scenario import RandomScenario

_NEW_LAPTOP_OPTIONS: Final = "--new-key --no-passphrase"
CONSUMER: Final = "consumer"
_ROOT_MEMBERS: Final = ("alice", "bob", "carol")
_OTHER_MEMBERS: Final = ("dave", "erin", "frank")
_POLICY: Final = """\
organization = "acme"
[people]
{people}
[root]
members = {root}
threshold = {threshold}
[settings]
break_glass_per_quarter = 10
[witnesses]
threshold = 1
[[rule]]
action = "release"
products = ["widget"]
quorum = {{ engineering = 1, security = 1, release = 1 }}
requester_counts = true
veto = ["security"]
[[rule]]
action = "break-glass"
products = ["widget"]
quorum = {{ everyone = 2 }}
requester_counts = true
veto = ["security"]
[[rule]]
action = "hold"
products = ["widget"]
quorum = {{ everyone = 2 }}
requester_counts = true
[[rule]]
action = "revoke"
products = ["widget"]
quorum = {{ engineering = 1, security = 1, release = 1 }}
requester_counts = true
"""


def artifact_name(version: str) -> str:
    """Name a plain file, because an archive gets a warning whenever a restore has lost the previous one."""
    return f"widget-{version}.txt"


def bundle_name(version: str) -> str:
    return f"widget@{version}.quorumseal.json"


def has_succeeded(answer: CommandResult) -> bool:
    """Return whether a command did its work, even if it logged a stop that a machine has yet to confirm."""
    if answer.exit != ExitCode.WAITING:
        return answer.exit == ExitCode.DONE
    return answer.code_and_cause == "stop.unconfirmed" or "shut them down until they have" in answer.text


def download_site(version: str) -> str:
    """Return the machine that keeps a release, its bundle, and the status file from the time of release."""
    return f"downloads-{version}"


class RecoveryScenario:
    """The state of one history: the real machines, the model, and the source of random choices."""

    def __init__(self, machines: Machines, story: RandomScenario, trace: Callable[[str], None]) -> None:
        self.machines = machines
        self.story = story
        self._trace = trace
        self.model = Model(
            members=[
                Member(name, role, laptop=name, is_in_root=names is _ROOT_MEMBERS)
                for names in (_ROOT_MEMBERS, _OTHER_MEMBERS)
                for name, role in zip(names, ROLES, strict=True)
            ]
        )
        self.numbers = count(1)
        """Makes the names of versions, laptops, and files unique."""
        self.newest_backup = ""
        self.laptops_sharing_keys: set[str] = set()
        """The laptops of thieves and their victims. No other key ever signs on two computers."""

    def tell(self, sentence: str, *situations: str) -> None:
        """Add a sentence to the history, and note which situations the history has now covered."""
        self.story.tell(sentence)
        self.story.reach(*situations)
        self._trace(sentence)

    # Commands.

    def attempt(
        self, who: Member | str, command: str, *, types_yes: bool = False, piped: bytes = b""
    ) -> CommandResult:
        """Run a command that may fail, on a member's laptop or on a named machine."""
        machine = who.laptop if isinstance(who, Member) else who
        status_file = self._status_file_of(machine, command)
        earlier_status = status_file.stat() if status_file.exists() else None
        answer = self.machines.run(machine, command, types_yes=types_yes, piped=piped)
        outcome = f"  (exit {answer.exit}, {answer.code})" if answer.exit else ""
        self._trace(f"    {machine}$ quorumseal {command}{outcome}")
        if machine not in self.laptops_sharing_keys:
            check_no_alarm(answer.text)
        if status_file.exists() and (
            not earlier_status or status_file.stat().st_ino != earlier_status.st_ino
        ):
            self._check_saved_status(machine, status_file)
        if isinstance(who, Member) and has_succeeded(answer):
            who.stored_commits = len(self.model.commits)
        return answer

    def _status_file_of(self, machine: str, command: str) -> Path:
        """Return where a command would save a status file. Each save replaces the file with a new one."""
        directory = ".quorumseal"
        if command.startswith("fetch "):
            directory = command.partition("--to ")[2].partition(" ")[0]
        return self.machines.directory(machine) / directory / "status.json"

    def _check_saved_status(self, machine: str, file: Path) -> None:
        with Agent(AgentHome(self.machines.directory(machine) / ".quorumseal")) as agent:
            saved = open_status(file.read_bytes(), agent.require_trust()).revocations
            known = revocations_of(agent.state, agent.history)

        for outcome in known:
            is_in_effect = outcome.revocation is not None and outcome.revocation.is_active_at(
                datetime.now(UTC)
            )
            Invariant.SAVED_STATUS_FILES_ARE_COMPLETE.check(
                outcome in saved or not is_in_effect, f"{machine} saved {file} without {outcome}."
            )

    def run(
        self,
        who: Member | str,
        command: str,
        *,
        types_yes: bool = False,
        promised_by: Invariant = Invariant.PROCEDURES_SUCCEED,
    ) -> CommandResult:
        """Run a command that must succeed."""
        answer = self.attempt(who, command, types_yes=types_yes)
        machine = who.laptop if isinstance(who, Member) else who
        promised_by.check(has_succeeded(answer), f"`quorumseal {command}` failed on {machine}: {answer.text}")
        return answer

    def run_publisher(self) -> str:
        """Let the publisher do everything that is due, and return what it printed."""
        assert self.model.publisher is not None
        output = " ".join(self.machines.run_publisher(self.model.publisher.laptop).split())
        self._trace(
            f"    {self.model.publisher.laptop}$ quorumseal agent run  ({output or 'nothing is due'})"
        )
        check_no_alarm(output)
        return output

    def audit_log(self) -> None:
        """Check that the audit finds no violation. This reads the database, so no agent learns anything."""
        export = list(read_database(self.machines.coordinator.writer.storage))
        check_audit_is_clean(export, at=datetime.now(UTC))
        self._trace("The audit finds no violation.")

    # Founding and backups.

    def found(self) -> None:
        members = self.model.members
        address = self.machines.address
        people = "\n".join(f'{member.name} = ["{member.role}"]' for member in members)
        policy = _POLICY.format(people=people, root=list(_ROOT_MEMBERS), threshold=ROOT_THRESHOLD)
        (self.machines.directory(OPERATOR) / "policy.toml").write_text(policy)
        command = f"coordinator init acme --policy policy.toml --address {address} --listen {address} --json"
        invitations = self.run(OPERATOR, command).json["invitations"]
        self.machines.start_coordinator()
        code = None
        for member in members:
            enrolling = f"join {invitations[member.name]} {_NEW_LAPTOP_OPTIONS} --yes --no-wait --json"
            code = self.run(member, enrolling).json["code"]
        # The others confirm the first policy before the root members sign it, and then everyone finishes.
        for member in (*reversed(members), *members):
            self.run(member, f"join --yes --no-wait --code '{code}'")
        self.issue_trust_file(members[0], "founding-trust.json")
        self.back_up()

    def join(self, member: Member, command: str, inviter: Member) -> str:
        """Have a member join with the invitation from a ``team`` command, and return the fingerprint.

        Inviting updates the inviter's replica, so the inviter should also draft the next policy.
        """
        invited = self.attempt(inviter, f"{command} --yes --json")
        invitation = invited.json.get("invitation")
        Invariant.PROCEDURES_SUCCEED.check(
            invitation is not None, f"`quorumseal {command}` gave no invitation: {invited.text}"
        )

        # The member confirms at the prompt. Asking a colleague for the code would update their replica.
        joined = self.run(member, f"join {invitation} {_NEW_LAPTOP_OPTIONS} --json", types_yes=True)
        return str(joined.json["reply"]).split("/")[1]

    def issue_trust_file(self, member: Member, name: str) -> None:
        (self.machines.directory(CONSUMER) / name).write_text(self.run(member, "policy show --trust").out)

    def back_up(self) -> None:
        self.newest_backup = f"{next(self.numbers)}.backup"
        self.run(OPERATOR, f"coordinator backup {self.newest_backup}")

    # Releases.

    def choose_quorum(self, *, including: Sequence[Member] = ()) -> list[Member]:
        """Return one member of each role. The given members come first, and the others in random order."""
        roles = [role for role in ROLES if role not in [member.role for member in including]]
        self.story.shuffle(roles)
        return [*including, *(self.story.choice(self.model.available_in(role)) for role in roles)]

    def build(self) -> str:
        """Build the next version, and return its name."""
        # Names without an order avoid the warning about a repeated request that a later version overtook.
        version = f"build-{next(self.numbers)}"
        (self.machines.directory(download_site(version)) / artifact_name(version)).write_text(version)
        return version

    @contextmanager
    def lending_artifact(self, who: Member | str, version: str) -> Iterator[str]:
        """Put an artifact on a laptop for one command only, so that no later command can rely on it."""
        laptop = self.machines.directory(who.laptop if isinstance(who, Member) else who)
        name = artifact_name(version)
        shutil.copy(self.machines.directory(download_site(version)) / name, laptop)
        yield name
        (laptop / name).unlink()

    def request(self, requester: Member | str) -> str:
        """Request the release of a new version, which also approves it for the requester's role."""
        version = self.build()
        with self.lending_artifact(requester, version) as artifact:
            self.run(requester, f"request widget@{version} {artifact} --yes")
        return version

    def approve(self, approver: Member | str, version: str, options: str = "") -> None:
        with self.lending_artifact(approver, version) as artifact:
            self.run(approver, f"approve widget@{version} {artifact} --yes {options}")

    def publish(self, version: str, signers: list[Member], *, by: Member | str | None = None) -> None:
        """Record a release that has just reached its quorum, and fetch its bundle on the last laptop."""
        self.model.record_commit(version, signers)
        for witness in self.model.witnesses:
            self.run(witness, "agent run --once")
        self.run(by or signers[-1], f"fetch widget@{version} --to ../{download_site(version)}")

    def release(self, signers: list[Member]) -> str:
        version = self.request(signers[0])
        for approver in signers[1:]:
            self.approve(approver, version)
        self.publish(version, signers)
        return version

    def open_approvers(self, member: Member, version: str) -> set[str]:
        """Return the names of everyone who has approved an open request for a version."""
        requests = self.attempt(member, f"show widget@{version} --json").json["record"]["requests"]
        seats = [seat for request in requests if request["is_open"] for seat in request["roles"]]
        approvals = (approval for seat in seats for approval in seat["approvals"])
        return {approval["signer"] for approval in approvals}

    # Policies.

    def choose_root_quorum(self) -> list[Member]:
        return self.story.sample(self.model.available_root, ROOT_THRESHOLD)

    def change_policy(self, command: str, root_quorum: Sequence[Member] = ()) -> CommandResult:
        """Have one root member draft a policy with a command, and a second one sign it by name.

        Returns:
            The result of the second member's command.
        """
        drafter, second = root_quorum or self.choose_root_quorum()
        proposal = self.proposal_in(self.run(drafter, f"{command} --yes --json"))
        replies = " ".join(re.findall(r"--key \S+", command))
        signed = self.run(second, f"policy sign {proposal} {replies} --yes")
        self.check_policy_adopted(second)
        return signed

    def proposal_in(self, answer: CommandResult) -> str:
        """Return the name of the proposal that an honest member has signed without naming it."""
        proposal = str(answer.json["proposal"])
        is_own = proposal not in self.model.thief_proposals
        Invariant.YES_SIGNS_ONLY_KNOWN_PROPOSALS.check(
            is_own, "An honest member signed the thief's proposal."
        )
        return proposal

    def edit_policy_file(
        self, who: Member | str, old: str, new: str, *, machine: Member | None = None
    ) -> str:
        """Write a changed copy of the policy on a laptop, and return the file's name.

        If ``old`` is empty, ``new`` is appended. ``machine`` is added as a machine signer.
        """
        text = self.run(who, "policy show --toml").out
        assert old in text, text
        if machine:
            text = text.replace("\n[machines]\n", f'\n[machines]\n{machine.name} = ["{machine.role}"]\n')
        laptop = self.machines.directory(who.laptop if isinstance(who, Member) else who)
        (laptop / "policy.toml").write_text(text.replace(old, new, 1) if old else f"{text}\n{new}")
        return "policy.toml"

    def check_policy_adopted(self, member: Member) -> None:
        """Record that a policy got its last signature, and check that it is now the active policy."""
        self.model.policy_number += 1
        active = len(self.run(member, "policy show --json").json["policy"]["history"]) + 1
        Invariant.SIGNED_POLICIES_ARE_ACTIVE.check(
            active == self.model.policy_number,
            f"The root has signed policy {self.model.policy_number}, but policy {active} is active.",
        )
