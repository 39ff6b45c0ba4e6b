# SPDX-License-Identifier: Apache-2.0
"""The members of the organization acme, who use the installed client inside a lab."""

import json
import re
from typing import Final

from tests.deploy.lab import CLIENT, Lab

SIGNERS: Final = ("alice", "bob", "carol")
TEAM: Final = "/root/team"
"""The members work in this directory, and each has an agent home in it."""


class Signers:
    """Runs the members' commands. Call ``Lab.install_client`` first."""

    def __init__(self, lab: Lab) -> None:
        self.lab = lab
        lab.run(f"mkdir -p {TEAM}")

    def command(self, name: str, arguments: str) -> str:
        """Return the shell command with which a member runs ``quorumseal ARGUMENTS``."""
        return f"env --chdir={TEAM} QUORUMSEAL_HOME={TEAM}/{name} {CLIENT} {arguments}"

    def run(self, name: str, arguments: str, *, exit_code: int = 0) -> str:
        """Run ``quorumseal ARGUMENTS`` as a member, and return the output."""
        return self.lab.run(self.command(name, arguments), exit_code=exit_code)

    def join(self, init_output: str, names: tuple[str, ...] = SIGNERS) -> str:
        """Let members join and sign the first policy, and return the verification code for later members."""
        for name in names:
            invitation = re.findall(rf"{name}@acme@\S+", init_output)[0]
            self.run(name, f"join {invitation} --new-key --no-passphrase --yes --no-wait")
        status = self.command(names[0], "join --yes --no-wait --json")
        line = self.lab.wait_for(f"""{status} 2>/dev/null | grep '"code": "'""")
        code = str(re.findall(r'"code": "([^"]+)"', line)[0]).replace(" ", "")
        # Each command waits until the others have signed.
        joins = [f"{self.command(name, f'join --yes --code {code}')} & jobs+=($!)" for name in names]
        self.lab.run("\n".join([*joins, 'for job in "${jobs[@]}"; do wait "$job"; done']))
        policy = self.run(names[0], "policy show --json 2>/dev/null")
        return str(json.loads(policy)["code"]).replace(" ", "")

    def release(self, version: str) -> None:
        """Request and approve ``widget@VERSION``, which consists of the file ``widget-VERSION.txt``."""
        self.lab.run(f"echo 'widget {version}' >{TEAM}/widget-{version}.txt")
        self.run("alice", f"request widget@{version} widget-{version}.txt --yes")
        for name in ("bob", "carol"):
            self.run(name, f"approve widget@{version} --yes")
