# SPDX-License-Identifier: Apache-2.0
"""Sets up a threshold release key in a ``ProcessOrg``, with one server for each role as its holders."""

import subprocess
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import load_pem_public_key

from tests.harness.process_org import NEW_KEY, OPERATOR, CommandResult, ProcessOrg
from tests.harness.waiting import eventually
from tests.signer_agent.inspection.archives import widget_archive

HOLDERS: Final = ("eng-1", "sec-1", "rel-1")
PASSPHRASE: Final = "--passphrase-file passphrase"
BACKUP: Final = f"--backup widget.share {PASSPHRASE}"


class ThresholdOrg:
    """Runs the commands of the holders' operators and of the administrators alice and bob."""

    def __init__(self, team: ProcessOrg, holders: Sequence[str] = HOLDERS) -> None:
        self.team = team
        self.holders = holders
        self.agents: dict[str, subprocess.Popen[str]] = {}

    def enroll(self, name: str, change: str) -> None:
        """Have a computer join with new keys, and have the administrators make a change that lists them."""
        team = self.team
        invitation = team.invite(change.removeprefix("team "))
        reply = team.join(name, invitation, f"{NEW_KEY} --json").json["reply"]
        self.change_policy(f"{change} --key {reply}")

    def change_policy(self, line: str) -> CommandResult:
        """Propose a policy with ``quorumseal LINE``, and return the second administrator's screen."""
        self.team.run("alice", f"{line} --yes")
        return self.team.sign_proposal("bob")

    def add_holder(self, name: str) -> None:
        """Have a server join as a machine signer with the role ``holders``."""
        team = self.team
        self.enroll(name, f"team add {name} holders --machine")
        (team.computer(name) / "passphrase").write_text(f"the passphrase of {name}\n")

    def share(self, name: str, product: str = "widget") -> str:
        """Create a holder's share and its backup, and return the line for the administrator."""
        line = f"release-key share --product {product} --backup {product}.share {PASSPHRASE} --json"
        return str(self.team.run(name, line).json["share"])

    def create_key(self, lines: Sequence[str], product: str = "widget") -> CommandResult:
        """Propose and sign the policy that lists the key, and return the second administrator's screen."""
        shares = " ".join(f"--share {line}" for line in lines)
        return self.change_policy(f"release-key create --product {product} {shares}")

    def accept(self, name: str, options: str = "") -> CommandResult:
        return self.team.run(name, f"release-key accept {self.team.code_option()} --yes {options}")

    def start(self, name: str) -> None:
        """Start a holder's agent, whose output is appended to ``output_of(name)``."""
        with self.output_of(name).open("a") as output:
            self.agents[name] = self.team.spawn(name, "agent run", stdout=output, stderr=output)

    def stop(self, name: str) -> None:
        self.agents[name].terminate()
        self.team.finish(self.agents.pop(name), exit_code=None)

    def output_of(self, name: str) -> Path:
        return self.team.computer(name) / "agent.out"

    def public_keys(self, product: str = "widget") -> Path:
        """Wait until the holders have tested the key, and return the directory with the public key files."""
        files = eventually(
            lambda: self.accept(self.holders[0], f"--product {product} --json").json["public_files"][product],
            pause=0.5,
        )
        return Path(files[0]).parent

    def set_up(self) -> Path:
        """Create and accept the key, leave the holders running, and return the public key's directory."""
        for name in self.holders:
            self.add_holder(name)
        for name in self.holders:
            self.start(name)
        self.create_key([self.share(name) for name in self.holders])
        for name in self.holders:
            self.accept(name)
        return self.public_keys()

    def signatures(self, version: str) -> Path:
        """Wait for a release's signatures, and fetch them into a directory on the consumer's computer."""
        directory = self.team.computer("consumer") / f"widget@{version}.signatures"

        def fetch() -> bool:
            self.team.publish(f"widget@{version}")
            return directory.exists()

        eventually(fetch, pause=0.5)
        return directory

    def published(self, name: str) -> Path:
        """Return a path in the directory of a coordinator that was created with ``--publish-to web``."""
        return self.team.computer(OPERATOR) / "web" / name

    def check_signed(self, release: str, key_pem: bytes) -> None:
        """Wait until the signatures of ``PRODUCT@VERSION`` are published, and verify one with this key."""
        directory = self.published(f"{release}.signatures")
        key = load_pem_public_key(key_pem)
        assert isinstance(key, Ed25519PublicKey)

        def read() -> tuple[bytes, bytes] | None:
            with suppress(FileNotFoundError):  # The coordinator may be replacing the directory.
                return (directory / "SHA256SUMS.sig").read_bytes(), (directory / "SHA256SUMS").read_bytes()
            return None

        signature, checksums = eventually(read, f"the signatures of {release}", pause=0.05)
        key.verify(signature, checksums)
        assert checksums.endswith(f"{self.file_of(release).name}\n".encode())

    def file_of(self, release: str) -> Path:
        """Return the only file of ``PRODUCT@VERSION``, as the method ``release`` writes it."""
        return self.team.computer("alice") / f"{release.replace('@', '-')}.tar.gz"

    def release(self, release: str, approvers: str = "bob carol", *, options: str = "") -> None:
        """Have alice request ``PRODUCT@VERSION`` with one file, and have the approvers approve it."""
        file = self.file_of(release)
        file.write_bytes(widget_archive(f"{release}\n"))
        self.team.run("alice", f"request {release} {file} --yes {options}")
        for name in approvers.split():
            self.team.run(name, f"approve {release} {file} --yes {options}")

    def wait_for_notice(self, release: str, notice: str) -> None:
        """Wait until ``fetch`` explains a release's missing signatures with this text."""
        eventually(lambda: notice in self.team.run("alice", f"fetch {release}").text, notice, pause=0.5)
