# SPDX-License-Identifier: Apache-2.0
"""Kills holders and the coordinator with SIGKILL while shares are created, accepted, used, and restored.

Run pytest with ``-rP`` to see where the kills landed.
"""

import shutil
from collections import Counter
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import pytest

from quorumseal.rpc.v1 import coordinator_pb2 as wire
from tests.harness.crashing_org import AGENT, COMMAND, COORDINATOR, OF_COORDINATOR, CrashingOrg
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.threshold_org import HOLDERS, PASSPHRASE
from tests.harness.waiting import eventually

PRODUCTS: Final = ("widget", "gadget", "gizmo")
WHILE_SIGNING: Final = (
    *((AGENT, event) for event in ("receive round 1", "send commitments", "receive round 2", "send shares")),
    *((COORDINATOR, event) for event in (*OF_COORDINATOR, "receive round 2")),
)
"""The process to kill, and the event to wait for."""


def check_nonces(records: Sequence[dict[str, Any]]) -> tuple[int, int]:
    """Assert that no nonce was reused, and return the numbers of commitments and of signature shares."""
    committed = list[bytes]()
    answered = list[bytes]()
    for record in records:
        if record["event"] == "send commitments":
            committed.append(bytes.fromhex(record["value"]))
        elif record["event"] == "send shares":
            task = wire.SigningTask.FromString(bytes.fromhex(record["task"]))
            answered.append(task.commitments[sorted(HOLDERS).index(record["computer"])])
    points = [point for commitment in committed for point in (commitment[:32], commitment[32:])]
    assert len(points) == len(set(points)), "A nonce commitment appeared twice."
    assert len(answered) == len(set(answered)), "A nonce commitment was answered twice."
    assert set(answered) <= set(committed), "The probe missed a nonce commitment."
    return len(committed), len(answered)


def create_key(acme: CrashingOrg, product: str, bystander: str, while_testing: tuple[str, str]) -> bytes:
    """Create and accept a key with seven kills, and return the public key.

    Two holders' commands are killed in each step. The third holder's command kills the bystander instead.
    """
    lines = []
    names = acme.random.sample(HOLDERS, 3)
    moments = (COMMAND, "write backup"), (COMMAND, "write share"), (bystander, "write share")
    for name, moment in zip(names, moments, strict=True):
        line = f"release-key share --product {product} --backup {product}.share"
        lines.append(
            acme.follow(name, product, acme.crash_command(name, f"{line} {PASSPHRASE}", *moment), line)
        )
    acme.create_key(lines, product)
    acme.stop(names[0])  # This postpones the key's first signature until the test is ready for it.
    for name, victim in zip(names, (COMMAND, COMMAND, bystander), strict=True):
        crash_acceptance(acme, name, product, victim)
    with acme.crashing_signature(names[0], *while_testing):
        acme.start(names[0])
    if names[0] not in acme.agents:
        acme.start(names[0])
    return (acme.public_keys(product) / "acme.pem").read_bytes()


def crash_acceptance(acme: CrashingOrg, name: str, product: str, victim: str) -> None:
    line = f"release-key accept --product {product} {acme.team.code_option()} --yes"
    acme.crash_command(name, line, victim, "write acceptance")
    acme.team.run(name, line)


def crash_release(acme: CrashingOrg, release: str, victim: str, event: str) -> None:
    """Kill a process while it signs a release, and restart it."""
    team = acme.team
    name = acme.random.choice(HOLDERS)
    is_supervised = acme.random.random() < 0.5
    acme.release(release, "bob")
    with acme.crashing_signature(name, victim, event):
        approving = team.spawn("carol", f"approve {release} {acme.file_of(release)} --yes")
    if team.finish(approving, exit_code=None).exit:  # On a slow computer, the restart can take too long.
        team.run("carol", "list")
    eventually(acme.published(f"{release}.quorumseal.json").exists)
    if victim == AGENT:
        # A supervisor restarts the agent at once. A person first has to learn which holder is down.
        if acme.last_event_on(name) != "send shares" and not is_supervised:
            acme.wait_for_notice(release, f"{name} (not running)")
        acme.start(name)


def lose_and_restore_shares(acme: CrashingOrg) -> None:
    """Delete every share, and check that the backups give back the only lines that were ever printed."""
    team = acme.team
    for name in HOLDERS:
        shutil.rmtree(team.computer(name) / ".quorumseal/key-shares")
    for name in HOLDERS[:2]:
        acme.crash_command(
            name, f"release-key share --restore widget.share {PASSPHRASE}", COMMAND, "write share"
        )

    for (name, product), printed in acme.printed.items():
        restored = team.run(name, f"release-key share --restore {product}.share {PASSPHRASE} --json")
        assert printed == {restored.json["share"]}
    for name in HOLDERS:
        acme.accept(name)


@pytest.mark.slow
@pytest.mark.deep("recovery")
def test_fifty_kills_lose_no_share_and_reuse_no_nonce(team: ProcessOrg, tmp_path: Path) -> None:
    acme = CrashingOrg(team.create_organization(options="--publish-to web"), tmp_path)
    for product in PRODUCTS[1:]:
        acme.change_policy(f"policy edit {team.write_policy_with_product('alice', product)}")
    for name in HOLDERS:
        acme.add_holder(name)
        acme.start(name)
    keys = {
        "widget": create_key(acme, "widget", COORDINATOR, (AGENT, "receive round 2")),
        "gadget": create_key(acme, "gadget", AGENT, (COORDINATOR, "collect shares")),
        "gizmo": create_key(acme, "gizmo", COORDINATOR, (COORDINATOR, "collect commitments")),
    }

    # A kill must also not damage the acceptance that a new one replaces.
    acme.enroll("dave", "team add dave release")
    for name in HOLDERS:
        crash_acceptance(acme, name, "widget", COMMAND)

    releases = {f"{product}@1.{number}": keys[product] for number in range(8) for product in PRODUCTS}
    moments = acme.random.sample(WHILE_SIGNING * 3, len(releases))
    for (release, key), moment in zip(releases.items(), moments, strict=True):
        crash_release(acme, release, *moment)
        acme.check_signed(release, key)

    lose_and_restore_shares(acme)
    for product, key in keys.items():
        acme.release(f"{product}@2.0", "bob dave")
        releases[f"{product}@2.0"] = key
        assert (acme.public_keys(product) / "acme.pem").read_bytes() == key
    for release, key in releases.items():
        acme.check_signed(release, key)

    events = Counter(record["event"] for record in acme.records)
    committed, answered = check_nonces(acme.records)
    figures = {"commitments": committed, "signature shares": answered, "replayed tasks": events["replay"]}
    for label, number in *sorted(acme.landings.items()), *figures.items():
        print(f"{number:4} {label}")  # noqa: T201 - the figures, which -rP shows
    assert events["kill"] == acme.landings.total() == 50
    assert committed > answered > len(releases) * len(HOLDERS)
    assert events["replay"] >= 10
    assert {
        *(f"command: inside write {file}" for file in ("backup", "share", "acceptance")),
        *(f"{victim}: between the rounds" for victim in (AGENT, COORDINATOR)),
        "coordinator: inside write signatures",
    } <= acme.landings.keys()
    for name in HOLDERS:
        assert "Traceback" not in acme.output_of(name).read_text()
    assert "Traceback" not in (team.computer(OPERATOR) / "coordinator.log").read_text()
