# SPDX-License-Identifier: Apache-2.0
"""Follows the production guide on two servers with a real systemd, Caddy, a mail server, and pypiserver.

Options answer the prompts here. tests/docs/test_production.py types the answers at a terminal instead.
"""

from pathlib import Path
from typing import Final

import pytest

from tests.deploy.lab import CHECKOUT, HOST, Lab, open_lab
from tests.deploy.lab.signers import TEAM, Signers
from tests.deploy.systemd_guides import CADDY_AUTHORITY, PRODUCTION, block, command, find, start_services
from tests.deploy.systemd_server import OFFSITE, SystemdServer
from tests.docs.guide import check_output, read_examples
from tests.signer_agent.publisher.harness import build_sdist, build_wheel

pytestmark = [pytest.mark.deep("systemd"), pytest.mark.slow, pytest.mark.timeout(1800)]

SEVEN: Final = ("alice", "bob", "carol", "dan", "erin", "frank", "grace")


def localize(text: str) -> str:
    """Replace the page's index and mail server with the lab's."""
    text = text.replace("https://pypi.acme.example", "http://127.0.0.1:8080")
    return text.replace("smtp.acme.example", HOST)


def on_computer(name: str, beginning: str, options: str = "") -> str:
    """Return a script that runs one of the page's commands for a person."""
    variables = f"PATH=/opt/client/bin:$PATH QUORUMSEAL_HOME={TEAM}/{name} SSL_CERT_FILE={OFFSITE}/root.crt"
    return f"cd {TEAM}; {variables} {localize(command(PRODUCTION, beginning))} {options}"


def start_index_and_mail_server(lab: Lab) -> None:
    """Start both services. Servers that boot afterward trust the mail server's certificate."""
    certificate = "/usr/local/share/ca-certificates/mail.crt"
    lab.run(f"""
        PYTHONPATH=$(echo /usr/share/python-wheels/pip-*.whl) /opt/client/bin/python -m pip install \
            --quiet --no-compile --ignore-installed pip pypiserver aiosmtpd
        openssl req -x509 -newkey ed25519 -noenc -subj /CN=mail -addext subjectAltName=DNS:{HOST} \
            -keyout mail.key -out {certificate}
        update-ca-certificates
        mkdir packages
    """)
    lab.daemon("index", "/opt/client/bin/pypi-server run -i 127.0.0.1 -a . -P . --disable-fallback packages")
    mail_server = f"{CHECKOUT}/tests/deploy/mail_server.py"
    lab.daemon("mail", f"/opt/client/bin/python -u {mail_server} {HOST} {certificate} mail.key")


def create_coordinator(server: SystemdServer) -> str:
    """Follow steps 1 to 3, and return the screen with the invitations."""
    server.run(block(PRODUCTION, "requirements/coordinator.txt"))
    # The servers' checkout is read-only, so new files go into root's home directory.
    server.write("~/acme.toml", block(PRODUCTION, "[people]"))
    server.write("~/smtp.password", "hunter2\n")
    server.run(f"cd; {block(PRODUCTION, 'tar -c acme.toml')}")
    (init,) = read_examples(f"```console\n{block(PRODUCTION, '--smtp-password-file')}```")
    created = server.run(localize(init.command))
    check_output(init.output, created)
    return created


def join_and_start_publisher(publisher: SystemdServer, signers: Signers, invitations: str) -> None:
    """Install the publisher, and follow steps 6 and 7."""
    publisher.run(block(PRODUCTION, "requirements/publisher.txt"))
    join = command(PRODUCTION, "as-agent publisher quorumseal join")
    invitation = find(r"publisher@acme@\S+", invitations)
    publisher.run(f"{join} {invitation} --yes --no-wait")
    code = signers.join(invitations, SEVEN)
    publisher.run(f"{join} --yes --code {code}")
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


def verify_and_revoke(lab: Lab) -> None:
    lab.run(on_computer("frank", "quorumseal policy show"))
    lab.run(f"install -D -t ~/keys/acme {TEAM}/trust*.json")
    # The lab's settings for pip turn off every index.
    lab.run(f"export PIP_CONFIG_FILE=/dev/null; {on_computer('user', 'pip download')}")
    verify = on_computer("user", "quorumseal verify")
    assert "Not revoked as of" in lab.run(verify)
    for name in "alice", "dan":
        lab.run(on_computer(name, "quorumseal revoke", "--yes"))
    assert "release.revoked" in lab.wait_for(f"! ({verify})")


def test_the_team_of_seven_publishes_revokes_and_audits_after_both_servers_reboot() -> None:
    with open_lab() as lab:
        lab.install_client()
        start_index_and_mail_server(lab)
        coordinator = SystemdServer(lab, "coordinator")
        invitations = create_coordinator(coordinator)
        password = start_services(coordinator)
        publisher = SystemdServer(lab, "publisher")
        join_and_start_publisher(publisher, Signers(lab), invitations)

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
