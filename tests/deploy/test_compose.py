# SPDX-License-Identifier: Apache-2.0
"""Follows the guides for Docker Compose with the real Docker Engine, from the installation to an upgrade."""

import re
import textwrap
from collections.abc import Iterator

import pytest

from quorumseal.version import VERSION
from tests.deploy.lab import CHECKOUT, HOST, Lab, open_lab
from tests.deploy.lab.signers import SIGNERS, TEAM, Signers
from tests.docs.guide import DOCS

pytestmark = [pytest.mark.deep("compose"), pytest.mark.timeout(1800)]

DEPLOY = "how-to/deploy.md"
BACKUP = "how-to/backup.md"
OPERATIONS = "how-to/operations.md"
DATA = "/var/lib/docker/volumes/quorumseal_state/_data/coordinator"
LATER_VERSION = "1.99.0"
TMP_BYTES = 64 << 20
"""The size of a container's ``/tmp``, which a restore must not depend on."""
TARGET = """
[targets.downloads]
product = "widget"
files = ["widget-{version}.txt"]
publisher = "publisher"
"""
TARGET_COMMAND = """
[publish.downloads]
command = ["/opt/client/bin/quorumseal-target", "directory", "/srv/downloads"]
"""


def find_commands(page: str, text: str) -> str:
    """Return the first ``sh`` block of a page that contains ``text``, or else such an inline command."""
    source = (DOCS / page).read_text()
    candidates = [*re.findall(r"(?s)```sh\n(.*?)```", source), *re.findall(r"`([^`\n]+)`", source)]
    return textwrap.dedent(next(commands for commands in candidates if text in commands))


class Server:
    """The operator's view of the server on which Compose runs."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.signers = Signers(lab)
        self.password = ""

    def run(self, script: str, *, exit_code: int = 0) -> str:
        """Run a script next to the compose file, and return its output without line wrapping."""
        output = self.lab.run(f"cd {CHECKOUT}/deploy/container\n{script}", exit_code=exit_code)
        return " ".join(output.split())

    def follow(self, page: str, text: str, *, exit_code: int = 0) -> str:
        """Run the commands that ``find_commands`` finds."""
        return self.run(find_commands(page, text), exit_code=exit_code)

    def inspect(self, field: str) -> str:
        return self.run(f"docker inspect --format '{{{{.{field}}}}}' quorumseal-coordinator-1")

    def wait_until_listening(self) -> None:
        self.lab.wait_for("openssl s_client -alpn h2 -connect lab:7443 >/dev/null")

    def check_healthy(self) -> None:
        self.lab.wait_for("docker ps --filter health=healthy | grep quorumseal-coordinator-1", seconds=90)
        assert "has 1 warning" in self.follow(DEPLOY, "quorumseal doctor")

    def read_version(self) -> str:
        return self.run("docker compose exec coordinator quorumseal --version")

    def download(self, path: str, options: str = "") -> str:
        """Download from Caddy as soon as that succeeds, and verify its certificate."""
        return self.lab.wait_for(f"""
            cd {TEAM}
            docker cp --quiet quorumseal-caddy-1:/data/caddy/pki/authorities/local/root.crt .
            curl --silent --show-error --cacert root.crt {options} https://{HOST}{path}
        """)

    def check_published(self, version: str) -> None:
        """Check that the publisher has delivered a release, and that a user can verify it through Caddy."""
        self.lab.wait_for(f"find /srv/downloads -name widget-{version}.txt -not -path '*/.*' | grep .")
        self.download(f"/bundles/widget@{version}.quorumseal.json", "--fail --output bundle.json")
        file = self.run(f"find /srv/downloads -name widget-{version}.txt")
        verify = f"verify {file} --bundle bundle.json --trust trust.json"
        self.lab.wait_for(f"SSL_CERT_FILE={TEAM}/root.crt {self.signers.command('user', verify)}", seconds=60)


def start_services(server: Server) -> str:
    """Create and start the coordinator, and return the invitations."""
    hashing = find_commands(DEPLOY, "hash-password").strip()
    server.password, password_hash = server.run(f"script -qec '{hashing}' /dev/null").split()
    settings = find_commands(DEPLOY, "PASSWORD_HASH=").replace("$2a$04$...", password_hash)
    server.run(f"cat >.env <<'END'\n{settings.replace('releases.acme.example', HOST)}END")
    invitations = server.follow(DEPLOY, "run --rm init")
    server.follow(DEPLOY, "docker compose up")
    server.wait_until_listening()
    return invitations


def install(server: Server) -> None:
    invitations = start_services(server)
    code = server.signers.join(invitations)
    server.check_healthy()
    server.signers.run("alice", "policy show --trust trust.json")
    add_publisher(server, code)


def add_publisher(server: Server, code: str) -> None:
    signers = server.signers
    invited = signers.run("alice", "team add publisher publishers --machine --yes", exit_code=5)
    (invitation,) = re.findall(r"publisher@acme@\S+", invited)
    options = f"--new-key --no-passphrase --yes --code {code}"
    reply = re.findall(r"publisher/\d{5}-\S+", signers.run("publisher", f"join {invitation} {options}"))[0]
    policy = signers.run("alice", "policy show --toml")
    policy = policy.replace("[machines]\n", '[machines]\npublisher = ["publishers"]\n')
    server.run(f"cat >{TEAM}/policy.toml <<'END'\n{policy}{TARGET}END")
    proposed = signers.run("alice", f"policy edit policy.toml --key {reply} --yes")
    signers.run("bob", f"{re.findall(r'policy sign .*', proposed)[-1]} --key {reply} --yes")
    server.run(f"mkdir /srv/downloads; cat >>{TEAM}/publisher/agent.toml <<'END'{TARGET_COMMAND}END")
    server.lab.daemon("publisher", signers.command("publisher", "agent run"))


def check_that_the_dashboard_needs_its_password(server: Server) -> None:
    assert "widget" in server.download("/releases", f"--fail --user team:{server.password}")
    assert server.download("/releases", "--write-out '%{http_code}'").strip() == "401"
    # Every user of the server can connect to a container's ports, so none of them may serve the dashboard.
    process = server.inspect("State.Pid")
    address = server.inspect("NetworkSettings.Networks.quorumseal_default.IPAddress")
    sockets = server.run(f"nsenter --target {process} --net ss --tcp --listening --numeric")
    assert set(re.findall(r"(?:0\.0\.0\.0|\*|\[::\]):(\d+)", sockets)) == {"7443", "7444"}
    request = f"runuser -u nobody -- curl --silent --header 'Host: {HOST}'"
    assert server.run(f"{request} --write-out '%{{http_code}}' {address}:7444/releases") == "Not Found404"
    server.run(
        f"{request} --unix-socket {DATA}/../../../quorumseal_dashboard/_data/socket lab/releases", exit_code=7
    )


def check_that_a_typo_does_not_stop_the_coordinator(server: Server) -> None:
    started = server.inspect("State.StartedAt")
    server.follow(OPERATIONS, ">/root/coordinator.toml")
    server.run("sed -i '1i log_fromat = \"json\"' /root/coordinator.toml")
    assert "log_fromat" in server.follow(OPERATIONS, "run --check", exit_code=2)
    assert server.inspect("State.StartedAt") == started
    assert server.inspect("State.Running") == "true"

    server.run("sed -i s/log_fromat/log_format/ /root/coordinator.toml")
    server.follow(OPERATIONS, "run --check")
    server.follow(OPERATIONS, "docker compose stop")
    server.follow(OPERATIONS, "docker compose up")
    assert '"level": "info"' in server.follow(OPERATIONS, "docker compose logs")
    server.wait_until_listening()


def check_that_a_deleted_bundle_is_published_again(server: Server, version: str) -> None:
    server.run(f"as-coordinator rm /published/widget@{version}.quorumseal.json")

    removal = find_commands(BACKUP, ".quorumseal-published")
    server.run("as-coordinator " + removal.replace("quorumseal-coordinator/published", "/published"))
    server.follow(OPERATIONS, "docker compose stop")
    server.follow(OPERATIONS, "docker compose up")
    server.wait_until_listening()

    server.check_published(version)


def request_with_evidence(server: Server, version: str) -> None:
    """Add 14 MB to the database."""
    file = f"widget-{version}.txt"
    server.run(f"cd {TEAM}; date >{file}; mkdir -p reports; head -c 14000000 /dev/urandom >reports/scan.bin")
    server.signers.run("alice", f"request widget@{version} {file} --evidence reports --no-approve --yes")


def back_up_twice(server: Server) -> str:
    """Make a first backup and a large nightly one, save them elsewhere, and return the second one's name."""
    server.run("mkdir -p /etc/cron.d")
    server.follow(BACKUP, "/etc/cron.d")
    for number in range(5):
        request_with_evidence(server, f"0.{number}")
    server.run('cd /; env -i PATH=/usr/bin:/bin sh -c "$(cut -d " " -f 7- /etc/cron.d/quorumseal)"')
    server.follow(BACKUP, ">~/saved-keys/keys.tar")
    server.follow(BACKUP, "cp .env")
    _, newest = server.run("cp -R /srv/backups /root/elsewhere; ls /root/elsewhere").split()
    assert int(server.run(f"stat --format=%s /root/elsewhere/{newest}")) > TMP_BYTES

    trial = find_commands(BACKUP, "rm -r FILE.backup").replace("FILE.backup", newest)
    assert "Proposed a new log" in server.run(trial)
    return newest


def check_that_a_backup_to_a_full_disk_names_the_cause(server: Server) -> None:
    server.run("mount -t tmpfs -o size=1m,mode=700 tmpfs /srv/backups")
    assert "a tenth of the disk must stay free" in server.run("quorumseal-backup", exit_code=1)

    # A new backup would reset the alert for a missing backup, although nothing was stored.
    describe_backup = "as-coordinator stat --format=%y outgoing.backup 2>/dev/null"
    unstored = server.run(describe_backup)
    server.run("quorumseal-backup", exit_code=1)
    assert server.run(describe_backup) == unstored
    assert server.run("ls -A /srv/backups; umount /srv/backups") == ""

    assert server.run("quorumseal-backup").count("Stored the backup") == 2


def destroy(server: Server) -> None:
    """Remove the containers, the volumes, the image, the settings, and the backups."""
    server.run("docker compose down --volumes; docker image rm quorumseal; rm -r .env /srv/backups")
    server.run("rm /usr/local/bin/{as-coordinator,quorumseal-backup}")
    assert server.run("docker volume ls --quiet") == ""


def restore(server: Server, backup: str) -> None:
    for name in ("carol", "publisher"):
        server.signers.run(name, f"fetch --log {name}.transfer")
    server.follow(BACKUP, "docker compose create")
    server.follow(BACKUP, "<~/saved-keys/keys.tar")
    server.run(f"mkdir ~/restore; cp /root/elsewhere/{backup} {TEAM}/*.transfer {TEAM}/status.json ~/restore")
    assert "have not connected since the restore" in server.follow(BACKUP, "restore restore/*")

    server.follow(BACKUP, "docker compose up")
    server.wait_until_listening()
    for name in SIGNERS:
        server.signers.run(name, "list")


def check_that_a_failed_restore_changes_nothing(server: Server, backup: str) -> None:
    """Restore over the stopped coordinator's database, without the log key and then without enough room."""
    server.run(f"tar -c -C /root/elsewhere {backup} | as-coordinator tar -x")
    command = f"as-coordinator quorumseal coordinator restore {backup}"
    listing = f"cd {DATA}; ls -A | grep -v -e -shm -e -wal; sha256sum *.db"
    before = server.run(listing)
    (key,) = server.run(f"cd {DATA}; ls log*.key").split()
    server.run(f"mv {DATA}/{key} /root/")
    assert key in server.run(command, exit_code=2)
    server.run(f"mv /root/{key} {DATA}/")
    assert server.run(listing) == before

    server.run(f"""
        cp -a {DATA} /root/data
        mount -t tmpfs -o size=$(($(du -sm /root/data | cut -f 1) + 8))m tmpfs {DATA}
        cp -a /root/data/. {DATA}
    """)
    assert "disk is full" in server.run(command, exit_code=3)
    assert server.run(listing) == before
    server.run(f"umount {DATA}")


def test_compose_installs_releases_survives_the_loss_of_the_server_and_upgrades() -> None:
    with open_lab() as lab:
        lab.run("dnsmasq --no-resolv --local=/#/ --listen-address=10.77.0.1 --bind-interfaces --user=root")
        lab.start_docker()
        lab.install_client()
        server = Server(lab)
        install(server)
        server.signers.release("1.0")
        server.check_published("1.0")
        check_that_the_dashboard_needs_its_password(server)
        check_that_a_typo_does_not_stop_the_coordinator(server)
        check_that_a_deleted_bundle_is_published_again(server, "1.0")

        backup = back_up_twice(server)
        check_that_a_backup_to_a_full_disk_names_the_cause(server)
        server.signers.release("1.1")  # Only the members' copies of the log have this release.
        server.check_published("1.1")
        server.download("/bundles/status.json", "--fail --remote-name")
        destroy(server)
        restore(server, backup)
        server.follow(BACKUP, "/etc/cron.d")
        server.check_healthy()
        server.check_published("1.1")

        lab.change_version(LATER_VERSION)
        server.follow(OPERATIONS, "docker compose stop")
        check_that_a_failed_restore_changes_nothing(server, backup)
        server.follow(OPERATIONS, "docker compose up")
        assert VERSION in server.read_version()
        server.follow(OPERATIONS, "docker compose stop")
        server.follow("install/upgrade.md", "quorumseal-backup")
        server.follow("install/upgrade.md", "docker compose build")
        server.follow(OPERATIONS, "docker compose up")
        assert LATER_VERSION in server.read_version()
        server.check_healthy()
        server.signers.release("2.0")
        server.check_published("2.0")


@pytest.fixture(scope="module")
def compromised() -> Iterator[Server]:
    """A new installation with daily backups, whose coordinator the tests control."""
    with open_lab() as lab:
        lab.start_docker()
        server = Server(lab)
        start_services(server)
        server.run("mkdir -p /etc/cron.d")
        server.follow(BACKUP, "/etc/cron.d")
        yield server


def attack(server: Server, script: str) -> None:
    """Run a script in the operator's container, as a program in the coordinator's settings could."""
    server.run(f"docker compose run --rm -T --entrypoint sh operator -ec '{script}'")


def test_a_published_link_does_not_reveal_the_keys_of_the_web_server(compromised: Server) -> None:
    attack(compromised, "echo public >/published/file; ln -s / /published/link")
    assert compromised.download("/bundles/file", "--fail").strip() == "public"

    response = compromised.download("/bundles/link/data/caddy/pki/authorities/local/root.key")
    assert "PRIVATE KEY" not in response


def test_a_link_among_the_backups_does_not_make_root_copy_a_secret(compromised: Server) -> None:
    compromised.run("echo 'a secret of root' >/root/secret")
    attack(compromised, "ln -s /root/secret /srv/backups/link.backup || true")

    compromised.run("mkdir /root/copies; cp /srv/backups/*.backup /root/copies")
    assert compromised.run("grep -rl 'a secret of root' /root/copies || true") == ""


def test_a_link_in_place_of_the_settings_does_not_make_root_plant_a_file(compromised: Server) -> None:
    guide = (DOCS / OPERATIONS).read_text()
    edit = list(re.finditer(r"[Ee]dit `(/\S+/coordinator.toml)`", guide))[-1]
    for commands in re.findall(r"(?s)```sh\n(.*?)```", guide[: edit.start()]):
        compromised.run(commands)

    # The attacker replaces the file after root's editor has read it, and before the editor saves it.
    compromised.run(f"cat {edit[1]} >/root/editor-buffer")
    attack(compromised, "ln -sf /etc/cron.d/planted $QUORUMSEAL_DATA_DIR/coordinator.toml")
    compromised.run(f"cat /root/editor-buffer >{edit[1]}")

    for commands in re.findall(r"(?s)```sh\n(.*?)```", guide[edit.end() :]):
        compromised.run(commands)
    assert "planted" not in compromised.run("ls /etc/cron.d")
