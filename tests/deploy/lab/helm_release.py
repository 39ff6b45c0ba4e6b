# SPDX-License-Identifier: Apache-2.0
"""Installs and operates the Helm chart in a lab's cluster, with the commands from the guides."""

import json
import re
import shlex
from typing import Any, Final

from tests.deploy.lab import CHECKOUT, Lab
from tests.deploy.lab.kubernetes import DATABASE, PASSWORD, REGISTRY, S3
from tests.deploy.lab.signers import Signers
from tests.docs.guide import DOCS, read_examples

BUNDLES: Final = "https://releases.acme.example/bundles"
COORDINATORS: Final = "-l app.kubernetes.io/component=coordinator"
DOCTOR: Final = "kubectl -n acme exec deployment/acme-coordinator -c coordinator -- quorumseal doctor"
_OPERATOR: Final = f"""cd {CHECKOUT}
export PATH=/opt/client/bin:$PATH PGPASSWORD={PASSWORD} CURL_CA_BUNDLE=/root/web.crt
"""


def read_section(page: str, heading: str) -> str:
    """Return the text of a how-to guide from the heading that starts with ``heading`` to the next heading."""
    text = (DOCS / "how-to" / page).read_text()
    return str(re.findall(rf"(?ms)^##+ {re.escape(heading)}.*?(?=^##|\Z)", text)[0])


def read_commands(page: str, heading: str) -> str:
    """Return the commands in one section of a how-to guide, as a script."""
    return "\n".join(example.command for example in read_examples(read_section(page, heading)))


def read_table(page: str, heading: str, index: int = 0) -> str:
    """Return a TOML example in one section of a how-to guide, after an empty line."""
    return str(re.findall(r"(?s)```toml(\n.*?)```", read_section(page, heading))[index])


class HelmRelease:
    """The release ``acme`` in the namespace ``acme``, as its operator sees it."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        self.signers = Signers(lab)
        self.values = lab.root / "root/acme-values.yaml"

    def run(self, script: str, *, exit_code: int = 0) -> str:
        """Run a script on the operator's computer, in the top directory of the repository."""
        return self.lab.run(_OPERATOR + script, exit_code=exit_code)

    def wait_for(self, script: str) -> str:
        """Repeat a script on the operator's computer until it succeeds."""
        return self.lab.wait_for(_OPERATOR + script)

    def wait_for_rows(self, query: str) -> None:
        """Wait until an SQL query returns a row."""
        self.wait_for(f"psql {DATABASE} --tuples-only --no-align --command {shlex.quote(query)} | grep .")

    def install(self) -> None:
        """Follow the guide from the first step until the signers have joined."""
        self.lab.run(f"""
            printf 'AWS_ACCESS_KEY_ID=acme\\nAWS_SECRET_ACCESS_KEY={PASSWORD}\\n' >s3.env
            echo 10.77.0.1 releases.acme.example >>/etc/hosts
            openssl req -x509 -newkey rsa -nodes -keyout web.key -out web.crt -subj /CN=web -quiet \
                -addext subjectAltName=DNS:releases.acme.example
        """)
        self.push_image()
        invitations = self.run(read_commands("kubernetes.md", "2."))
        self.create_namespace()
        self.deploy()
        self.set_up_dns()
        self.signers.join(invitations)
        self.wait_for(read_commands("kubernetes.md", "7."))

    def push_image(self) -> None:
        """Build and push the image, and put both digests into the values."""
        script = read_commands("kubernetes.md", "1.").replace("registry.acme.example", REGISTRY)
        output = self.run(script.replace("caddy:2", f"{REGISTRY}/caddy:2"))
        digests = re.findall(r"(?m)^Digest: +(\S+)", output)
        if not self.values.exists():
            text = (DOCS.parent / "deploy/helm/quorumseal/example-values.yaml").read_text()
            text = text.replace("registry.acme.example", REGISTRY).replace("https://s3.acme.example", S3)
            text = text.replace("  image:\n", f"  image:\n    repository: {REGISTRY}/caddy\n")
            self.values.write_text(text.replace("eu-1", "us-east-1"))
        self.values.write_text(re.sub(r"sha256:\w+", lambda _: digests.pop(0), self.values.read_text()))

    def create_namespace(self) -> None:
        """Create the namespace with its Secrets, and with exactly the quota that the guide asks for."""
        self.run(read_commands("kubernetes.md", "3."))
        stated = r"requests of (\w+) CPU and (\d+) MiB of memory, and limits of (\S+) CPUs and (\S+) MiB"
        needs = " ".join(read_section("kubernetes.md", "Before you begin").split())
        totals = (total.replace(",", "") for total in re.findall(stated, needs)[0])
        quota = "requests.cpu={},requests.memory={}Mi,limits.cpu={},limits.memory={}Mi".format(*totals)
        self.run(f"""
            kubectl -n acme create quota documented --hard={quota}
            kubectl -n acme create secret tls releases-tls --cert ~/web.crt --key ~/web.key
        """)

    def deploy(self, *, exit_code: int = 0) -> str:
        """Install or upgrade the chart, and wait for the active coordinator."""
        return self.run(read_commands("kubernetes.md", "5."), exit_code=exit_code)

    def set_up_dns(self) -> None:
        """Point the coordinator's host name to the cluster address of its Service."""
        self.run("""
            address=$(kubectl -n acme get service acme-coordinator -o jsonpath='{.spec.clusterIP}')
            echo "$(grep -v coordinator.acme /etc/hosts)"$'\\n'"$address coordinator.acme.example" >/etc/hosts
            kill -HUP "$(cat /run/dnsmasq.pid)"
        """)
        self.lab.wait_for("timeout 1 bash -c '</dev/tcp/coordinator.acme.example/7443'")

    def wait_for_pods(self) -> tuple[Any, Any]:
        """Wait until one coordinator is active and the other is a standby, and return their pods."""
        query = "SELECT DISTINCT application_name FROM pg_stat_activity"
        pods = json.loads(
            self.wait_for(f"""
                names=$(kubectl -n acme get pods {COORDINATORS} -o name | sed 's,pod/,quorumseal on ,' | sort)
                connected=$(psql {DATABASE} -Atc "{query}" | grep 'quorumseal on' | sort)
                [[ $names = "$connected" && $(wc -l <<<"$names") = 2 ]]
                pods=$(kubectl -n acme get pods {COORDINATORS} -o json)
                [ "$(grep -B 1 '"type": "Ready"' <<<"$pods" | grep -c True)" = 1 ]
                echo "$pods"
            """)
        )["items"]
        standby, active = sorted(pods, key=lambda pod: pod["status"]["containerStatuses"][0]["ready"])
        return active, standby

    def invite_auditor(self, name: str) -> str:
        """Invite an auditor, and return the arguments with which the auditor joins."""
        invited = json.loads(
            self.run(f"quorumseal coordinator invite {name} --auditor --data-dir ~/acme --json")
        )
        return f"join {invited['invitation']} {self.confirmation()}"

    def confirmation(self) -> str:
        """Return the options that confirm a ``join`` with Alice's verification code."""
        code = re.findall(r"--code (\S+)", self.signers.run("alice", "policy show"))[0]
        return f"--yes --code {code}"
