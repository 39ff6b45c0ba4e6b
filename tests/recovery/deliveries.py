# SPDX-License-Identifier: Apache-2.0
"""The events that involve the publisher and the signing host, and the check of what the targets contain."""

import json
from typing import Final

from tests.recovery import events, forgeries, signing_host
from tests.recovery.invariants import Invariant
from tests.recovery.model import Commit, Expectation, Member
from tests.recovery.organization import RecoveryScenario, artifact_name

_TARGET: Final = """
[targets.{name}]
product = "widget"
files = ["widget-{{version}}.txt"]
publisher = "publisher"
"""


def add_publisher_and_signing_host(organization: RecoveryScenario) -> None:
    organization.tell("The root adds a publisher with one target, and a signing host.")
    publisher = organization.model.publisher = Member("publisher", "publishers", laptop="publisher")
    _adopt_target(organization, publisher, other_tables=signing_host.create_release_key(organization))


def add_target(organization: RecoveryScenario) -> None:
    organization.tell("The root adds a target.", "additional target")
    _adopt_target(organization)


def _adopt_target(
    organization: RecoveryScenario, publisher: Member | None = None, other_tables: str = ""
) -> None:
    """Add a target to the policy, and then try to get an earlier release delivered to it."""
    model = organization.model
    machines = organization.machines
    name = f"site{next(organization.numbers)}"
    drafter, _ = root_quorum = organization.choose_root_quorum()
    options = ""
    if publisher:
        key = organization.join(publisher, "team add publisher publishers --machine", drafter)
        options = f"--key publisher/{key}"

    policy_file = organization.edit_policy_file(
        drafter, "", other_tables + _TARGET.format(name=name), machine=publisher
    )
    organization.change_policy(f"policy edit {policy_file} {options}", root_quorum)
    model.targets += (name,)

    # The shell starts much faster than ``quorumseal-target directory``, which has its own tests.
    deliver, withdraw = (
        json.dumps(["sh", "-c", script, str(machines.directory(name))])
        for script in ('cp "$@" "$0"', f'rm -f "$0/{artifact_name("$QUORUMSEAL_VERSION")}"')
    )
    with (machines.directory("publisher") / ".quorumseal/agent.toml").open("a") as settings:
        settings.write(f"\n[publish.{name}]\ncommand = {deliver}\nwithdraw = {withdraw}\n")

    for release in model.valid_releases[-1:]:
        organization.tell(
            f"{drafter.name} signs a go-ahead for version {release.version}.", "go-ahead for a later target"
        )
        with organization.lending_artifact(drafter, release.version) as artifact:
            error = forgeries.send_go_ahead(machines.directory(drafter.laptop), release.version, artifact)
        assert error is None, f"The coordinator refused the go-ahead with {error}, so this tests nothing."


def delivered_releases(organization: RecoveryScenario) -> list[Commit]:
    return [release for release in organization.model.valid_releases if release.targets]


def revoke_delivered_release(organization: RecoveryScenario) -> None:
    revoked = organization.story.choice(delivered_releases(organization))
    organization.story.reach("revocation of a delivered release")
    events.revoke(organization, revoked, organization.choose_quorum())


def release_with_signature(organization: RecoveryScenario) -> None:
    events.release(organization)
    answer = signing_host.ask_to_sign(organization, organization.model.releases[-1].version)
    Invariant.PROCEDURES_SUCCEED.check(answer.exit == 0, f"The signing host refuses a release: {answer.text}")


def is_delivered(organization: RecoveryScenario, version: str, target: str) -> bool:
    return (organization.machines.directory(target) / artifact_name(version)).exists()


def _versions_allowed_at(organization: RecoveryScenario, target: str) -> list[str]:
    model = organization.model
    approved = [release for release in model.releases if target in release.targets]
    versions = [release.version for release in approved if release.expectation is not Expectation.REVOKED]

    approved_versions = {release.version for release in approved}
    for version, targets in model.delivered_emergencies.items():
        if target in targets and version not in approved_versions:
            versions.append(version)

    # Whoever approved a contested version saw the target, even if the recovery has discarded that.
    if model.contested_version not in [None, *(release.version for release in model.releases)]:
        versions.append(str(model.contested_version))
    return versions


def check_targets(organization: RecoveryScenario) -> None:
    """Run the publisher, and compare every target with the model."""
    model = organization.model
    output = organization.run_publisher()
    for target in model.targets:
        versions = _versions_allowed_at(organization, target)
        files = {file.name for file in organization.machines.directory(target).iterdir()}
        unexpected = sorted(files - {*map(artifact_name, versions)})
        Invariant.DELIVERIES_FOLLOW_APPROVALS.check(not unexpected, f"{target} has {unexpected}: {output}")

    for commit in model.commits[model.checked_commits :]:
        if not commit.is_release:
            continue
        for target in commit.targets:
            Invariant.PROCEDURES_SUCCEED.check(
                is_delivered(organization, commit.version, target),
                f"Version {commit.version} has not reached {target}: {output}",
            )
    model.checked_commits = len(model.commits)
