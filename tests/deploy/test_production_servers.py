# SPDX-License-Identifier: Apache-2.0
"""Follows the production guide on two servers with a real systemd, Caddy, a mail server, and a registry.

Options answer the prompts here. tests/docs/test_production.py types the answers at a terminal instead.
"""

import json
import re
from pathlib import Path
from typing import Final

import pytest

from tests.deploy.lab import CHECKOUT, HOST, Lab, open_lab
from tests.deploy.lab.signers import TEAM, Signers
from tests.deploy.systemd_guides import CADDY_AUTHORITY, PRODUCTION, block, command, find, start_services
from tests.deploy.systemd_server import OFFSITE, SystemdServer
from tests.docs.guide import check_output, read_examples, read_page
from tests.signer_agent.publisher.harness import build_sdist, build_tarball, build_wheel

pytestmark = [pytest.mark.deep("systemd"), pytest.mark.slow, pytest.mark.timeout(1800)]

BACKUP: Final = "how-to/backup.md"
TARGETS: Final = "how-to/publish-targets.md"
VERDACCIO: Final = "127.0.0.1:4873"
SEVEN: Final = ("alice", "bob", "carol", "dan", "erin", "frank", "grace")
PRESENT: Final = tuple(name for name in SEVEN if name != "carol")


def localize(text: str) -> str:
    """Replace the page's registries and mail server with the lab's."""
    text = text.replace("https://pypi.acme.example", "http://127.0.0.1:8080")
    text = text.replace("https://npm.acme.example", f"http://{VERDACCIO}")
    return text.replace("smtp.acme.example", HOST)


def on_computer(name: str, beginning: str, options: str = "") -> str:
    """Return a script that runs one of the page's commands for a person."""
    variables = f"PATH=/opt/client/bin:$PATH QUORUMSEAL_HOME={TEAM}/{name} SSL_CERT_FILE={OFFSITE}/root.crt"
    return f"cd {TEAM}; {variables} {localize(command(PRODUCTION, beginning))} {options}"


def start_index_and_mail_server(lab: Lab) -> None:
    """Start both services. Servers that boot afterward trust the mail server's certificate."""
    certificate = "/usr/local/share/ca-certificates/mail.crt"
    lab.run(f"""
        python3 -m pip --python /opt/client/bin/python install \
            --quiet --no-compile --ignore-installed pip pypiserver aiosmtpd
        openssl req -x509 -newkey ed25519 -noenc -subj /CN=mail -addext subjectAltName=DNS:{HOST} \
            -keyout mail.key -out {certificate}
        update-ca-certificates
        mkdir packages
    """)
    lab.daemon("index", "/opt/client/bin/pypi-server run -i 127.0.0.1 -a . -P . --disable-fallback packages")
    mail_server = f"{CHECKOUT}/tests/deploy/mail_server.py"
    lab.daemon("mail", f"/opt/client/bin/python -u {mail_server} {HOST} {certificate} mail.key")


def create_coordinator(server: SystemdServer, registry: str = "pypi") -> str:
    """Follow steps 1 to 3, and return the screen with the invitations."""
    server.run(block(PRODUCTION, "requirements/coordinator.txt"))
    # The servers' checkout is read-only, so new files go into root's home directory.
    server.write("~/acme.toml", block(PRODUCTION, "[people]"))
    server.write("~/smtp.password", "hunter2\n")
    server.run(f"cd; {block(PRODUCTION, 'tar -c acme.toml')}")
    (init,) = read_examples(f"```console\n{block(PRODUCTION, '--smtp-password-file')}```")
    option = find(rf"--publisher '{registry}:.*?'", read_page(PRODUCTION))
    created = server.run(localize(re.sub(r"--publisher '.*?'", option, init.command)))
    check_output(init.output, created)
    return created


def join_team(publisher: SystemdServer, signers: Signers, invitations: str) -> None:
    """Install the publisher, and follow step 6."""
    publisher.run(block(PRODUCTION, "requirements/publisher.txt"))
    join = command(PRODUCTION, "as-agent publisher quorumseal join")
    invitation = find(r"publisher@acme@\S+", invitations)
    publisher.run(f"{join} {invitation} --yes --no-wait")
    code = signers.join(invitations, SEVEN)
    publisher.run(f"{join} --yes --code {code}")


def start_pypi_publisher(publisher: SystemdServer) -> None:
    """Follow step 7."""
    publisher.write("~/.pypirc", localize(block(PRODUCTION, "__token__")))
    publisher.write("~/publish.toml", block(PRODUCTION, "[publish.widget-pypi]"))
    publisher.run(f"cd; {block(PRODUCTION, 'tar -c .pypirc')}")


def release(lab: Lab) -> None:
    dist = lab.root / Path(TEAM).relative_to("/") / "dist"
    dist.mkdir()
    build_wheel(dist, "1.0")
    build_sdist(dist, "1.0")
    lab.run(on_computer("frank", "quorumseal request", "--yes"))
    lab.wait_for("grep 'quorumseal approve widget@1.0' /var/log/mail.log")
    for name in "alice", "bob", "dan", "grace":
        assert lab.run("ls packages") == ""
        lab.run(on_computer(name, "quorumseal approve", "--yes"))
    lab.wait_for(on_computer("frank", "quorumseal show", "| tee /dev/stderr | grep 'reported its delivery'"))
    lab.run(f"diff -r packages {TEAM}/dist")


def hand_out_trust_file(lab: Lab) -> None:
    lab.run(on_computer("frank", "quorumseal policy show"))
    lab.run(f"install -D -t ~/keys/acme {TEAM}/trust*.json")


def verify_and_revoke(lab: Lab) -> None:
    hand_out_trust_file(lab)
    # The lab's settings for pip turn off every index.
    lab.run(f"export PIP_CONFIG_FILE=/dev/null; {on_computer('user', 'pip download')}")
    verify = on_computer("user", "quorumseal verify")
    assert "Not revoked as of" in lab.run(verify)
    for name in "alice", "dan":
        lab.run(on_computer(name, "quorumseal revoke", "--yes"))
    assert "release.revoked" in lab.wait_for(f"! ({verify})")


def find_suggestion(screen: str, ending: str) -> str:
    """Return the command with this ending that a screen suggests, as someone would copy it."""
    return find(rf"(?m)  (\S+(?: \S+)*? {re.escape(ending)})$", screen)


def lose_and_restore_server(lost: SystemdServer, publisher: SystemdServer, signers: Signers) -> SystemdServer:
    """Follow "Replace a lost server" while Carol is away. The status file is lost with the server."""
    lab = signers.lab
    lost.run("as-coordinator quorumseal coordinator email bob=robert@acme.example")
    lost.run(f"quorumseal-backup; cp -r ~/saved-keys {OFFSITE}; cp -r /srv/backups {OFFSITE}/restore")
    lost.destroy()

    for name in PRESENT:
        signers.run(name, f"fetch --log {OFFSITE}/restore/{name}.transfer")
    publisher.run(f"cd {OFFSITE}/restore; {block(BACKUP, 'cat publisher.transfer')}")

    server = SystemdServer(lab, "replacement")
    server.run(block(PRODUCTION, "requirements/coordinator.txt"))
    server.run(f"cp -r {OFFSITE}/saved-keys {OFFSITE}/restore ~")
    server.run(block(BACKUP, "<~/saved-keys/keys.tar"))
    restored = server.run(block(BACKUP, "restore restore/*"))
    assert re.search(r"publisher +ops@acme.example", restored)
    start_services(server)
    server.wait_for(f"cp {CADDY_AUTHORITY}/root.crt {OFFSITE}")
    for name in PRESENT:
        signers.run(name, "list")
    return server


def start_new_log_without_carol(server: SystemdServer, publisher: SystemdServer, signers: Signers) -> None:
    """Follow "If a witness is away", with the operator's commands from the screens."""
    waiting = server.wait_for("as-coordinator quorumseal coordinator restore | grep -B99 -A99 ': carol[.]'")
    assert "Do not use" in signers.lab.run(f"! ({on_computer('user', 'quorumseal verify')})")
    server.run(block(BACKUP, "systemctl stop quorumseal-coordinator"))

    # An operator's shell has neither of the lab's options.
    with_status = f"set +e +o pipefail; cd ~/restore; {find_suggestion(waiting, 'status.json --new-log')}"
    missing = server.run(with_status, exit_code=2)
    assert "does not exist" in " ".join(missing.split())
    assert "omit that file and add --no-status" in " ".join(missing.split())
    server.run("echo '<html>Not found</html>' >~/restore/status.json")
    assert "is not a status file" in " ".join(server.run(with_status, exit_code=3).split())

    proposed = server.run(find_suggestion(waiting, "--new-log --no-status"))
    assert "Save the keys and settings again" in proposed
    assert re.search(r"log-\S+\.key", server.run(block(BACKUP, ">~/saved-keys/keys.tar")))
    server.run(find_suggestion(proposed, "start quorumseal-coordinator"))

    for name in PRESENT:
        invitation = find(rf"{name}@acme@\S+", proposed)
        # Exit code 5 means that not everyone has confirmed the new policy yet.
        signers.run(name, f"join {invitation} --yes || [ $? = 5 ]")
    invitation = find(r"publisher@acme@\S+", proposed)
    join = block(BACKUP, "as-agent publisher quorumseal join -")
    joined = publisher.run(join.replace("as-agent", f"echo {invitation} | as-agent"))
    assert "To publish, add" not in joined


def check_recovery(server: SystemdServer, signers: Signers) -> None:
    """Check that the revocation still holds, and that a new release is announced and delivered."""
    lab = signers.lab
    lab.wait_for(f"({on_computer('user', 'quorumseal verify')} || true) 2>&1 | grep -F release.revoked")

    dist = lab.root / Path(TEAM).relative_to("/") / "next"
    dist.mkdir()
    build_wheel(dist, "1.1")
    build_sdist(dist, "1.1")
    lab.run(": >/var/log/mail.log")
    signers.run("frank", f"request widget@1.1 {TEAM}/next/* --yes")
    lab.wait_for("grep 'quorumseal approve widget@1.1' /var/log/mail.log")
    lab.wait_for("grep 'To: robert@acme.example' /var/log/mail.log")
    for name in "alice", "bob", "dan", "grace":
        # The only earlier release is revoked, so every file counts as new.
        signers.run(name, "approve widget@1.1 --yes --accept-warnings controlling-file,new-module")
    lab.wait_for(f"cd {TEAM}/next; for file in *; do cmp $file ~/packages/$file; done")
    server.wait_for("as-coordinator quorumseal doctor")


def test_the_team_of_seven_publishes_revokes_and_audits_after_a_reboot_and_replaces_a_lost_server() -> None:
    with open_lab() as lab:
        lab.install_client()
        start_index_and_mail_server(lab)
        coordinator = SystemdServer(lab, "coordinator")
        invitations = create_coordinator(coordinator)
        password = start_services(coordinator)
        publisher = SystemdServer(lab, "publisher")
        signers = Signers(lab)
        join_team(publisher, signers, invitations)
        start_pypi_publisher(publisher)

        coordinator.reboot()
        publisher.reboot()
        coordinator.run(
            f"systemctl is-active quorumseal-daily.timer; cp {CADDY_AUTHORITY}/root.crt {OFFSITE}"
        )
        lab.wait_for(f"curl -fsS --cacert {OFFSITE}/root.crt -u team:{password} -o /dev/null https://{HOST}")
        release(lab)
        verify_and_revoke(lab)

        assert "Stored the backup" in coordinator.run(block(PRODUCTION, "saved-keys"))
        audit = lab.run(on_computer("erin", "quorumseal audit check"), exit_code=3)
        assert "had the required approvals" in audit

        replacement = lose_and_restore_server(coordinator, publisher, signers)
        start_new_log_without_carol(replacement, publisher, signers)
        check_recovery(replacement, signers)


def start_verdaccio(lab: Lab) -> str:
    """Start an empty npm registry, and return a token that can publish."""
    settings = {
        "storage": "storage",
        "auth": {"htpasswd": {"file": "htpasswd"}},
        "packages": {"**": {"access": "$all", "publish": "publisher", "unpublish": "publisher"}},
        "web": {"enable": False},
        "listen": VERDACCIO,
    }
    (lab.root / "root/verdaccio.yaml").write_text(json.dumps(settings))
    program = "/lab/node/bin/node /lab/node/verdaccio/node_modules/.bin/verdaccio"
    # Verdaccio 9 crashes if it reads a tarball before it learns the size. One thread keeps those in order.
    lab.daemon("verdaccio", f"UV_THREADPOOL_SIZE=1 {program} --config ~/verdaccio.yaml")
    lab.wait_for(f"cat /var/log/verdaccio.log; curl -fsS {VERDACCIO}/-/ping")
    login = json.dumps({"name": "publisher", "password": "correct-horse"})
    account = lab.run(f"curl -fsS -X PUT --json '{login}' {VERDACCIO}/-/user/org.couchdb.user:publisher")
    return str(json.loads(account)["token"])


def start_npm_publisher(publisher: SystemdServer, token: str) -> None:
    """Follow step 7 with the npm page's settings for direct uploads to a private registry."""
    publisher.run("ln -s /lab/node/bin/{node,npm} /usr/bin/")
    # The lab's Node.js would look for this file in its download directory, which a service cannot read.
    publisher.run("systemctl set-environment OPENSSL_CONF=/etc/ssl/openssl.cnf")
    publisher.write("~/.npmrc", f"registry=http://{VERDACCIO}\n//{VERDACCIO}/:_authToken={token}\n")
    publisher.write("~/publish.toml", block(TARGETS, "[publish.widget-npm]").replace('"--stage", ', ""))
    publisher.run("cd; " + block(PRODUCTION, "tar -c .pypirc").replace(".pypirc", ".npmrc"))


def release_tarball(signers: Signers, version: str) -> None:
    tarball = build_tarball(signers.lab.root / Path(TEAM).relative_to("/"), version)
    signers.run("frank", f"request widget@{version} {tarball.name} --yes")
    for name in "alice", "bob", "dan", "grace":
        signers.run(name, f"approve widget@{version} --yes")


def wait_for_tarball(signers: Signers, version: str) -> None:
    show = signers.command("frank", f"show widget@{version}")
    signers.lab.wait_for(f"{show} | tee /dev/stderr | grep 'reported its delivery'")
    url = f"{VERDACCIO}/@acme/widget/-/widget-{version}.tgz"
    signers.lab.run(f"curl -fsS {url} | cmp - {TEAM}/acme-widget-{version}.tgz")


def download_and_verify_tarball(version: str) -> str:
    """Return a script that runs the production guide's commands for an npm user in an empty directory."""
    variables = f"PATH=/opt/client/bin:$PATH SSL_CERT_FILE={OFFSITE}/root.crt"
    commands = localize(block(PRODUCTION, "verify acme-widget")).replace("1.0.0", version)
    return f"cd $(mktemp -d); export {variables}; {commands}"


def test_a_failed_npm_delivery_names_the_paragraph_after_which_the_publisher_delivers_and_withdraws() -> None:
    with open_lab() as lab:
        lab.install_client()
        start_index_and_mail_server(lab)
        token = start_verdaccio(lab)
        coordinator = SystemdServer(lab, "coordinator")
        invitations = create_coordinator(coordinator, "npm")
        start_services(coordinator)
        assert "smtp.password" in coordinator.run(block(BACKUP, ">~/saved-keys/keys.tar"))
        publisher = SystemdServer(lab, "publisher")
        signers = Signers(lab)
        join_team(publisher, signers, invitations)
        start_npm_publisher(publisher, token)

        release_tarball(signers, "1.0.0")
        journal = "journalctl -u quorumseal-agent@publisher --output cat"
        failure = publisher.wait_for(f"{journal} | tee /dev/stderr | grep -F docs/{PRODUCTION}")
        paragraph = find(r'follow "(.*?)" in step 1', " ".join(failure.replace("│", "").split()))
        assert f"**{paragraph}**" in read_page(f"{PRODUCTION}#Install")

        publisher.run(block(PRODUCTION, "npm.conf"))
        other_instance = "systemctl show --value --property MemoryDenyWriteExecute quorumseal-agent@witness"
        assert publisher.run(other_instance) == "yes\n"
        assert "publisher" in publisher.run("as-agent publisher npm whoami")
        signers.run("alice", find(r"`quorumseal (publish .*?)`", read_page(PRODUCTION)) + " --yes")
        wait_for_tarball(signers, "1.0.0")
        coordinator.run(f"cp {CADDY_AUTHORITY}/root.crt {OFFSITE}")
        hand_out_trust_file(lab)
        assert "Not revoked as of" in lab.run(download_and_verify_tarball("1.0.0"))

        release_tarball(signers, "1.1.0")
        wait_for_tarball(signers, "1.1.0")
        for name in "alice", "dan":
            lab.run(on_computer(name, "quorumseal revoke", "--yes").replace("@1.0", "@1.1.0"))
        publisher.wait_for(f"{journal} | tee /dev/stderr | grep 'is withdrawn'")
        package = json.loads(lab.run(f"curl -fsS {VERDACCIO}/@acme/widget"))
        assert "revoked" in package["versions"]["1.1.0"]["deprecated"]
        assert package["dist-tags"] == {"latest": "1.0.0"}
        assert "release.revoked" in lab.wait_for(f"! ({download_and_verify_tarball('1.1.0')})")
