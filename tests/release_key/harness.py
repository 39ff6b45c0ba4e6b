# SPDX-License-Identifier: Apache-2.0
"""An ``InMemoryOrg`` with a release key for widget, and the signing host that holds the key."""

from datetime import datetime
from pathlib import Path
from typing import Any

from quorumseal.frozen import replace
from quorumseal.kernel.policy import ReleaseKey
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.release_key.signatures import files_of, messages_of
from quorumseal.release_key.signing_protocol import SignRequest
from quorumseal.replay.policy_lookup import load_policy
from signer_agent.release_key.signing_host import create_host_state, handle_sign_request
from tests.harness.documents import START, names, subject
from tests.harness.in_memory_org import POLICY, InMemoryOrg
from tests.harness.keys import key, secret
from tests.harness.process_org import OPERATOR, ProcessOrg

IMAGE = replace(subject("widget-image", b"manifest"), uri="oci://registry.acme.example/widget:1.0")
RULES = tuple(replace(rule, products=names("widget gadget")) for rule in POLICY.rules)


def listing(label: str = "release", products: str = "widget") -> tuple[ReleaseKey, ...]:
    return (ReleaseKey(key=key(label), products=names(products)),)


class ReleaseKeyHarness:
    def __init__(
        self, directory: Path, label: str = "release", *, at: datetime = START, **changes: Any
    ) -> None:
        self.org = InMemoryOrg(at=at, release_keys=listing(label), rules=RULES, **changes)
        self.directory = directory
        self.key: PrivateKey = secret(label)
        create_host_state(directory, self.org.trust)

    def question(self, asked: Request) -> SignRequest:
        return SignRequest(bundle=self.org.bundle(asked), status=self.org.status_file())

    def sign(self, question: SignRequest) -> tuple[bytes, ...]:
        return handle_sign_request(question, self.directory, self.key, at=self.org.now).signatures

    def files(self, asked: Request) -> dict[str, bytes]:
        policy = load_policy(self.org.store, asked.policy).policy
        made = zip(
            messages_of("acme", asked, policy, self.key.public), self.sign(self.question(asked)), strict=True
        )
        return files_of("acme", asked, policy, self.key.public, dict(made))


def set_up_release_key(team: ProcessOrg) -> tuple[list[str], list[str]]:
    """Follow the instructions of ``release-key create``, and return its two sets of consumer commands."""
    team.create_organization(options="--publish-to web")
    team.copy_to("keeper", team.computer("consumer") / "trust.json")
    shown = team.run("keeper", "release-key create --product widget --trust trust.json").out
    _, settings, policy, checks, compare = (part.splitlines() for part in shown.split("\n\n"))
    with (team.computer(OPERATOR) / "quorumseal-coordinator" / "coordinator.toml").open("a") as file:
        file.write("\n".join(["", *settings[-2:]]))
    present = team.run("alice", "policy show --toml").out
    (team.computer("alice") / "policy.toml").write_text("\n".join([present, *policy[-3:]]))
    team.run("alice", "policy edit policy.toml --yes")
    assert "signs widget for other tools" in team.sign_proposal("bob").text
    return checks, compare
