# SPDX-License-Identifier: Apache-2.0
"""Runs the guides' commands against the shipped units, under a real systemd.

One server runs the coordinator, and another runs the machine signers. Where a guide leaves a command to be
adapted to the deployment, the tests adapt it as docs/how-to/operations.md describes.
"""

import re
import shlex
from collections.abc import Iterator
from typing import Final

import pytest

from tests.deploy.lab import HOST, Lab, open_lab
from tests.deploy.lab.signers import SIGNERS, TEAM, Signers
from tests.deploy.systemd_guides import CADDY_AUTHORITY, PRODUCTION, block, command, find, start_services
from tests.deploy.systemd_server import OFFSITE, SystemdServer

pytestmark = [pytest.mark.deep("systemd"), pytest.mark.slow, pytest.mark.timeout(1800)]

DEPLOY: Final = "how-to/deploy.md"
BACKUP: Final = "how-to/backup.md"
OPERATIONS: Final = "how-to/operations.md"
THRESHOLD: Final = "how-to/threshold-key.md"
DIRECTORY: Final = "how-to/publish-targets.md"
PUBLISHER_HOME: Final = "/var/lib/private/quorumseal-agent/publisher"
LATER_VERSION: Final = "1.0.99"


class Deployment:
    """A team of three, whose servers were installed as in the production guide."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.signers = Signers(lab)
        self.server = SystemdServer(lab, "coordinator")
        self.agents = SystemdServer(lab, "agents")
        self.server.run(block(PRODUCTION, "requirements/coordinator.txt"))
        self.agents.run(block(PRODUCTION, "requirements/publisher.txt"))
        lab.install_client()
        invitations = self.operate(
            "quorumseal coordinator init acme --product widget "
            "--signer alice=engineering --signer bob=security --signer carol=release "
            f"--url https://{HOST} --publish-to /srv/quorumseal --metrics 127.0.0.1:7444"
        )
        start_services(self.server)
        self.signers.join(invitations)
        self.signers.run("alice", "policy show --trust trust.json")

    def operate(self, line: str) -> str:
        """Run a command in the coordinator's sandbox."""
        return self.server.run(f"as-coordinator {line}")

    def check_health(self) -> None:
        doctor = command(DEPLOY, "as-coordinator quorumseal doctor")
        self.server.wait_for(f"{doctor} | tee /dev/stderr | grep 'has 1 warning'")

    def code(self) -> str:
        return find(r"--code (\S+)", self.signers.run("alice", "policy show"))

    def change_policy(self, arguments: str, key: str = "") -> None:
        proposed = self.signers.run("alice", f"{arguments} {key} --yes")
        proposal = find(r"policy sign (\S+)", proposed)
        # Exit code 5 means that a machine signer has not confirmed the change yet.
        self.lab.run(self.signers.command("bob", f"policy sign {proposal} {key} --yes || [ $? = 5 ]"))

    def add_machine(self, name: str, role: str, join: str) -> None:
        """Run a ``join`` command on the agents' server, and add the new machine signer to the policy."""
        invited = self.signers.run("alice", f"team add {name} {role} --machine --yes", exit_code=5)
        invitation = find(rf"{name}@acme@\S+", invited)
        joined = self.agents.run(f"{join} {invitation} --code {self.code()} --yes")
        self.change_policy(f"team add {name} {role} --machine", "--key " + find(rf"{name}/\d\S+", joined))

    def release_and_deliver(self, version: str) -> None:
        self.signers.release(version)
        delivered = f"/srv/downloads/widget/{version}"
        content = self.agents.wait_for(f"runuser -u nobody -- cat {delivered}/widget-{version}.txt")
        assert content.strip() == f"widget {version}"
        self.agents.run(f"cp -r {delivered} {OFFSITE}")
        self.lab.wait_for(self.download_status(f"{OFFSITE}/{version}"))
        verify = f"verify {OFFSITE}/{version}/widget-{version}.txt --trust trust.json --version {version}"
        self.signers.run("alice", f"{verify} --offline --status {OFFSITE}/{version}/status.json")

    def download_status(self, directory: str) -> str:
        """Return the backup guide's download command. The lab does not trust Caddy's certificate."""
        download = command(BACKUP, "curl").replace("releases.acme.example", HOST)
        return f"cd {directory}; {download} --silent --insecure"


@pytest.fixture(scope="module")
def acme() -> Iterator[Deployment]:
    with open_lab() as lab:
        yield Deployment(lab)


def add_publisher(acme: Deployment) -> None:
    """Start the publisher, and then give it access to its directory."""
    join, enable = block(DEPLOY, "as-agent publisher quorumseal join").splitlines()
    acme.add_machine("publisher", "publishers", join)
    commands = block(DIRECTORY, "[publish.widget-downloads]")
    acme.agents.run("as-agent publisher cat agent.toml >/root/agent.toml")
    acme.agents.run(f"cat >>/root/agent.toml <<'END'\n{commands}END")
    acme.agents.run("tar -c -C /root agent.toml | as-agent publisher tar -x")
    acme.agents.run(enable)
    target = block(DIRECTORY, "[targets.widget-downloads]").replace(".tar.gz", ".txt")
    acme.signers.run("alice", f"policy show --toml >{TEAM}/policy.toml")
    acme.lab.run(f"cat >>{TEAM}/policy.toml <<'END'\n{target}END")
    acme.change_policy("policy edit policy.toml")

    # Every user may write to this directory, so only the unit's sandbox stops the publisher.
    acme.agents.run("install -d -m 1777 /srv/downloads; systemctl restart quorumseal-agent@publisher")
    doctor = command(DEPLOY, "as-agent publisher quorumseal doctor")
    acme.agents.wait_for("journalctl -u quorumseal-agent@publisher -I | grep 'is following'")
    assert "The running publisher cannot write to /srv/downloads" in acme.agents.run(doctor, exit_code=3)

    acme.agents.run(block(DEPLOY, "useradd"))
    as_root = f"/opt/quorumseal/bin/quorumseal list --home {PUBLISHER_HOME}"
    assert "Another user can change" in acme.agents.run(as_root, exit_code=2)
    assert "The running publisher can write to /srv/downloads" in acme.agents.wait_for(doctor)


def check_that_a_deleted_bundle_is_published_again(acme: Deployment, version: str) -> None:
    bundle = f"widget@{version}.quorumseal.json"
    acme.operate(f"rm /srv/quorumseal/{bundle}")

    removal = block(BACKUP, ".quorumseal-published")
    acme.operate(removal.replace("quorumseal-coordinator/published", "/srv/quorumseal"))
    acme.server.run("systemctl stop quorumseal-coordinator")
    acme.server.run("systemctl start quorumseal-coordinator")

    acme.lab.wait_for(f"curl --fail --insecure https://{HOST}/bundles/{bundle} -o /dev/null")


def back_up_twice(acme: Deployment) -> None:
    """Run the timer's service on two "days", and copy the backups and the keys to another computer."""
    timer = acme.server.run("systemctl show quorumseal-daily.timer --property ActiveState,Unit")
    assert sorted(timer.split()) == ["ActiveState=active", "Unit=quorumseal-daily.service"]
    acme.server.run("mkdir -m 700 /srv/backups; touch --date '32 days ago' /srv/backups/expired.backup")
    for _ in range(2):
        acme.server.run("systemctl start quorumseal-daily || { journalctl -u quorumseal-daily; false; }")
    backups = acme.server.run("ls -A /srv/backups").split()
    assert len(backups) == 2
    assert "expired.backup" not in backups

    trial = block(BACKUP, "rm -r FILE.backup").replace("FILE.backup", backups[-1])
    assert "Proposed a new log" in acme.server.run(trial)

    acme.server.run(block(BACKUP, ">~/saved-keys/keys.tar"))
    acme.server.run(f"cp -r ~/saved-keys {OFFSITE}")
    acme.server.run(f"install -D -t {OFFSITE}/backups /srv/backups/{backups[-1]}")


def restore_on_a_new_server(acme: Deployment) -> None:
    acme.server = SystemdServer(acme.lab, "replacement")
    acme.server.run(block(PRODUCTION, "requirements/coordinator.txt"))
    acme.signers.run("carol", command(BACKUP, "quorumseal fetch --log").removeprefix("quorumseal "))
    acme.lab.run(f"cp {TEAM}/carol.transfer {OFFSITE}/1.1/status.json {OFFSITE}/backups")
    # The publisher acted last, because it logged a receipt after Carol's approval.
    acme.agents.run("as-agent publisher quorumseal fetch --log publisher.transfer")
    acme.agents.run(f"as-agent publisher cat publisher.transfer >{OFFSITE}/backups/publisher.transfer")
    acme.server.run(f"cp -r {OFFSITE}/saved-keys ~; cp -r {OFFSITE}/backups ~/restore")
    acme.server.run(block(BACKUP, "<~/saved-keys/keys.tar"))
    acme.server.run(block(BACKUP, "restore restore/*"))
    start_services(acme.server)
    for name in SIGNERS:
        acme.signers.run(name, "list")
    acme.check_health()


def upgrade(acme: Deployment) -> None:
    acme.lab.change_version(LATER_VERSION)
    acme.server.run("systemctl stop quorumseal-coordinator")
    acme.server.run("quorumseal-backup")
    acme.server.run(
        "\n".join(re.findall(r".*pip install.*", block(PRODUCTION, "requirements/coordinator.txt")))
    )
    acme.server.run("systemctl start quorumseal-coordinator")
    assert LATER_VERSION in acme.operate("quorumseal --version")
    acme.check_health()


def test_published_links_reveal_no_file_of_the_web_server_or_the_coordinator(acme: Deployment) -> None:
    download = f"curl --silent --insecure https://{HOST}/bundles"
    acme.server.run("echo public >/srv/quorumseal/file; echo 'a password hash' >/etc/world-readable")
    acme.lab.wait_for(f"{download}/file | grep public")

    acme.operate("ln -s / /srv/quorumseal/link")
    caddy_key = f"{CADDY_AUTHORITY}/root.key"
    for secret in (caddy_key, "/var/lib/quorumseal/tls.key", "/etc/world-readable"):
        acme.server.run(f"test -s {secret}")
        assert acme.lab.run(f"{download}/link{secret}") == ""


def test_a_link_in_place_of_the_settings_does_not_make_root_plant_a_file(acme: Deployment) -> None:
    acme.server.run(block(OPERATIONS, ">/root/coordinator.toml"))
    acme.operate("ln -sf /etc/planted coordinator.toml")
    acme.server.run(block(OPERATIONS, "run --check"))
    acme.server.run("test ! -e /etc/planted")


def test_the_operators_commands_get_the_sandbox_of_the_service_and_no_terminal(acme: Deployment) -> None:
    assert acme.operate("id --user --name").strip() == "quorumseal"
    assert acme.operate("echo '${HOME}' '$HOME' %h").strip() == "${HOME} $HOME %h"

    acme.server.run("install -d -m 777 /var/open")
    assert "Read-only file system" in acme.server.run("as-coordinator touch /var/open/file", exit_code=1)

    streams = acme.server.run("script -qec 'as-coordinator readlink /dev/fd/0 /dev/fd/1 /dev/fd/2' /dev/null")
    assert re.findall(r"/dev/\w+|pipe", streams) == ["/dev/null", "pipe", "pipe"]


def test_a_link_in_an_agents_home_does_not_make_root_read_or_plant_a_file(acme: Deployment) -> None:
    acme.agents.run("as-agent hostile ln -s /etc/shadow widget.share")
    assert "Permission denied" in acme.agents.run("as-agent hostile cat widget.share", exit_code=1)

    acme.agents.run("as-agent hostile ln -s /etc/planted README.md")
    acme.agents.run("tar -c README.md | as-agent hostile tar -x")
    acme.agents.run("test ! -e /etc/planted")


def test_an_agents_command_can_prompt_but_cannot_control_the_terminal_of_root(acme: Deployment) -> None:
    def at_terminal(script: str, exit_code: int = 0) -> str:
        line = shlex.quote(f"tty; as-agent hostile sh -c {shlex.quote(script)}")
        return acme.agents.run(f"echo y | script -qec {line} /dev/null", exit_code=exit_code)

    prompted = at_terminal('tty; read answer </dev/tty; echo "answer=$answer"')
    assert "answer=y" in prompted
    assert len(set(re.findall(r"/dev/pts/\d+", prompted))) == 2

    attacked = at_terminal(r"printf '\033]52;attack' >/dev/tty", exit_code=1)
    assert "?]52;attack" in attacked
    assert "\x1b" not in attacked


def test_releases_are_delivered_before_and_after_a_restore_and_an_upgrade(acme: Deployment) -> None:
    add_publisher(acme)
    acme.release_and_deliver("1.0")
    check_that_a_deleted_bundle_is_published_again(acme, "1.0")
    acme.check_health()
    back_up_twice(acme)
    acme.release_and_deliver("1.1")  # No backup contains this release.

    acme.server.destroy()
    restore_on_a_new_server(acme)
    for version in "1.0", "1.1":
        acme.lab.wait_for(
            f"curl --fail --insecure https://{HOST}/bundles/widget@{version}.quorumseal.json -o /dev/null"
        )

    upgrade(acme)
    acme.release_and_deliver("1.2")


def test_holders_under_the_agent_unit_create_a_threshold_key_and_sign(acme: Deployment) -> None:
    """The guide's questions are answered with options, because no terminal is attached."""

    def on_holder(name: str, line: str) -> str:
        return f"{block(THRESHOLD, 'quorumseal()')}{line}".replace("sec-1", name).strip()

    holders = ("eng-1", "sec-1", "rel-1")
    create = command(THRESHOLD, "quorumseal release-key create")
    join, *start = block(THRESHOLD, "quorumseal join").splitlines()
    for name in holders:
        acme.add_machine(name, "holders", on_holder(name, join))
        acme.agents.run(on_holder(name, "\n".join(start)))
        acme.agents.run(f"echo 'the passphrase of {name}' >/etc/passphrase")
        share = f"{command(THRESHOLD, 'quorumseal release-key share')} --passphrase-file /etc/passphrase"
        create = create.replace(f"{name}:...", find(rf"{name}:\S+", acme.agents.run(on_holder(name, share))))
    acme.change_policy(create.removeprefix("quorumseal "))
    accept = f"{command(THRESHOLD, 'quorumseal release-key accept')} --code {acme.code()} --yes"
    for name in holders:
        acme.agents.run(on_holder(name, accept))
    copy_key = f"as-agent sec-1 cat public-keys/widget/acme.pem >{OFFSITE}/acme.pem"
    acme.agents.wait_for(on_holder("sec-1", f"{accept}; {copy_key}"))
    acme.agents.run(f"cd /root; {block(THRESHOLD, 'cat widget.share')}test -s widget.share")

    acme.signers.release("2.0")
    signatures = f"{TEAM}/widget@2.0.signatures"
    acme.lab.wait_for(f"{acme.signers.command('alice', 'fetch widget@2.0')}; ls {signatures}/SHA256SUMS.sig")
    verify = command("how-to/verify-with-other-tools.md", "openssl pkeyutl")
    acme.lab.run(f"mkdir -p ~/keys/widget; cp {OFFSITE}/acme.pem ~/keys/widget")
    acme.lab.run(f"cd {signatures}; {verify}; grep widget-2.0.txt SHA256SUMS")
