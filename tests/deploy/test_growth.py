# SPDX-License-Identifier: Apache-2.0
"""Moves the coordinator of a team of three under systemd and under Compose, as the guide for growth says."""

import re
from collections.abc import Callable, Iterator
from typing import Final

import pytest

from tests.deploy.lab import CHECKOUT, CLIENT, HOST, Lab, open_lab
from tests.deploy.lab.signers import TEAM, Signers
from tests.deploy.systemd_guides import PRODUCTION, block, command, find, start_services
from tests.deploy.systemd_server import OFFSITE, SystemdServer
from tests.docs.guide import read_page

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]

GROW: Final = "how-to/grow.md"
OPERATIONS: Final = "how-to/operations.md"
OLD_DIRECTORY: Final = f"{OFFSITE}/quorumseal-coordinator"


@pytest.fixture
def lab() -> Iterator[Lab]:
    with open_lab() as opened:
        yield opened


@pytest.fixture
def signers(lab: Lab) -> Signers:
    """Return the tutorial's team after its first release, with its coordinator stopped."""
    lab.install_client()
    init = command("tutorials/team-of-three.md", "quorumseal coordinator init")
    init = init.replace("quorumseal", CLIENT).replace("coordinator.acme.example", HOST)
    invitations = lab.run(f"mkdir -p {OFFSITE}; cd {OFFSITE}; {init}")
    lab.daemon("first", f"cd {OFFSITE}; echo $$ >pid; exec {CLIENT} coordinator run")
    lab.wait_for("grep 'can now join' /var/log/first.log")

    team = Signers(lab)
    team.join(invitations)
    team.release("1.0")
    team.run("alice", "fetch widget@1.0")
    team.run("alice", "policy show --trust old.json")

    lab.run(f"kill $(cat {OFFSITE}/pid)")
    lab.wait_for(f"! kill -0 $(cat {OFFSITE}/pid)")
    return team


def hand_over(lab: Lab, run_on_server: Callable[[str], str], *, column: int) -> None:
    """Copy the data directory, and give it the settings from one column of the guide's table."""
    rows = re.findall(r"(?m)^ *\| `(\w+)`.*? \| (.*) \| (.*) \|$", read_page(GROW))
    values = {row[0]: row[column].strip("`") for row in rows}

    copy = command(GROW, "tar -c").replace("/home/alice/quorumseal-coordinator", OLD_DIRECTORY)
    run_on_server(copy)

    settings = lab.run(f"cat {OLD_DIRECTORY}/coordinator.toml")
    settings = re.sub(r"(?m)^publish_to = .*", f"publish_to = {values['publish_to']}", settings)
    settings += f"metrics = {values['metrics']}\n{block(GROW, '[dashboard]')}"
    if values["listen"].startswith('"'):
        settings += f"listen = {values['listen']}\n"
    run_on_server(f"cat >/root/coordinator.toml <<'END'\n{settings}END")
    run_on_server(block(OPERATIONS, "coordinator run --check"))


def check_team_continues(lab: Lab, signers: Signers) -> None:
    """Add the status URL, and verify the first release and a new one with what the web server serves."""
    for name in "alice", "bob", "carol":
        lab.wait_for(signers.command(name, "list"))

    policy = signers.run("alice", "policy show --toml")
    policy = policy.replace("[settings]\n", f"[settings]\n{block(GROW, 'status_url')}")
    lab.run(f"cat >{TEAM}/policy.toml <<'END'\n{policy}END")
    proposal = find(r"policy sign (\S+)", signers.run("alice", "policy edit policy.toml --yes"))
    signers.run("bob", f"policy sign {proposal} --yes")
    signers.release("1.1")

    lab.run(f"rm {TEAM}/widget@1.0.quorumseal.json {TEAM}/status.json")
    for version in "1.0", "1.1":
        urls = f"https://{HOST}/bundles/{{widget@{version}.quorumseal.json,status.json}}"
        download = f"cd {TEAM}; curl --fail --silent --insecure --remote-name-all {urls}"
        verify = signers.command("user", f"verify widget-{version}.txt --trust old.json --version {version}")
        lab.wait_for(f"{download}; {verify}")
    assert "2 approved" in signers.run("bob", "audit check")


@pytest.mark.deep("systemd")
def test_a_team_of_three_moves_to_systemd_and_keeps_its_releases(lab: Lab, signers: Signers) -> None:
    server = SystemdServer(lab, "coordinator")
    server.run(block(PRODUCTION, "requirements/coordinator.txt"))
    hand_over(lab, server.run, column=1)
    start_services(server)

    check_team_continues(lab, signers)


@pytest.mark.deep("compose")
def test_a_team_of_three_moves_to_compose_and_keeps_its_releases(lab: Lab, signers: Signers) -> None:
    def run_on_server(script: str) -> str:
        return lab.run(f"cd {CHECKOUT}/deploy/container\n{script}")

    lab.start_docker()
    password_hash = run_on_server("openssl rand -hex 16 | caddy hash-password --bcrypt-cost 4").strip()
    environment = block("how-to/deploy.md", "PASSWORD_HASH=").replace("$2a$04$...", password_hash)
    run_on_server(f"cat >.env <<'END'\n{environment}END")
    run_on_server(find(r"`(ln -sf .*?)`", read_page(GROW)))
    hand_over(lab, run_on_server, column=2)
    run_on_server("docker compose up --detach")

    check_team_continues(lab, signers)
