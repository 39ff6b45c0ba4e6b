# SPDX-License-Identifier: Apache-2.0
"""Checks what consumers are told about every release against what the model expects."""

from typing import Final

from quorumseal.errors import ExitCode
from tests.harness.process_org import CommandResult
from tests.recovery.invariants import Invariant
from tests.recovery.model import Expectation
from tests.recovery.organization import CONSUMER, RecoveryScenario, artifact_name, download_site

_PROMISES: Final = {
    Expectation.VALID: (ExitCode.DONE, Invariant.HONEST_RELEASES_SURVIVE),
    Expectation.VOID: (ExitCode.REVOKED, Invariant.STOLEN_KEYS_COUNT_FOR_NOTHING),
    Expectation.HELD: (ExitCode.REVOKED, Invariant.RESTORES_KEEP_ONE_HISTORY),
    Expectation.REVOKED: (ExitCode.REVOKED, Invariant.RESTORES_KEEP_ONE_HISTORY),
}


def check_consumers(organization: RecoveryScenario) -> None:
    """Verify all releases with the founding trust file, and with one that is issued now."""
    model = organization.model
    # The member who is most up to date learns the least from these commands, so lagging laptops still lag.
    member = max(model.available, key=lambda member: member.stored_commits)
    organization.run(member, f"fetch --status --to ../{CONSUMER}")
    organization.issue_trust_file(member, "new-trust.json")

    for release in model.releases:
        if release.expectation not in _PROMISES:
            continue
        expected_exit, invariant = _PROMISES[release.expectation]
        for trust_file in ("founding-trust.json", "new-trust.json"):
            answer = verify(organization, release.version, f"--trust {trust_file} --status status.json")
            invariant.check(
                answer.exit == expected_exit,
                f"Version {release.version} must be {release.expectation.name.lower()}, but with {trust_file}"
                f" `verify` exits with {answer.exit}: {answer.text}",
            )

    # A mirror serves a bundle with the status file of its time. If that were enough, the keys of a superseded
    # policy could forge both files for every new consumer.
    for release in [release for release in model.releases if release.policy_number < model.policy_number][
        -2:
    ]:
        answer = verify(organization, release.version, "--trust new-trust.json")
        Invariant.NEW_TRUST_FILES_REJECT_OLD_POLICIES.check(
            answer.exit in (ExitCode.REFUSED, ExitCode.CANNOT_TELL),
            f"With only the files of policy {release.policy_number}, `verify` exits with {answer.exit} for"
            f" version {release.version}: {answer.text}",
        )


def verify(organization: RecoveryScenario, version: str, options: str) -> CommandResult:
    artifact = f"../{download_site(version)}/{artifact_name(version)}"
    return organization.attempt(CONSUMER, f"verify {artifact} --version {version} {options}")
