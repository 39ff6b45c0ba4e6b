# SPDX-License-Identifier: Apache-2.0
"""An ``Office`` with a release key for widget, and the machine that keeps it."""

from datetime import datetime
from pathlib import Path
from typing import Any

from quorumseal.kernel.policy import ReleaseKey
from quorumseal.kernel.statements import Request
from quorumseal.proofs.signatures.keys import PrivateKey
from quorumseal.value import replace
from quorumseal_addons.release_key.machine import answer, begin_memory
from quorumseal_addons.release_key.questions import MachineQuestion
from quorumseal_addons.release_key.signatures import files_of, messages_of
from tests.stage.documents import START, names, subject
from tests.stage.keys import key, secret
from tests.stage.office import POLICY, Office

IMAGE = replace(subject("widget-image", b"manifest"), uri="oci://registry.acme.example/widget:1.0")
RULES = tuple(replace(each, products=names("widget gadget")) for each in POLICY.rules)


def listing(label: str = "release", products: str = "widget") -> tuple[ReleaseKey, ...]:
    return (ReleaseKey(key=key(label), products=names(products)),)


class Keeper:
    def __init__(self, folder: Path, label: str = "release", *, at: datetime = START, **changes: Any) -> None:
        self.office = Office(at=at, release_keys=listing(label), rules=RULES, **changes)
        self.folder = folder
        self.key: PrivateKey = secret(label)
        begin_memory(folder, self.office.trust)

    def question(self, asked: Request) -> MachineQuestion:
        return MachineQuestion(bundle=self.office.bundle(asked), status=self.office.status_file())

    def sign(self, question: MachineQuestion) -> tuple[bytes, ...]:
        return answer(question, self.folder, self.key, at=self.office.now).signatures

    def files(self, asked: Request) -> dict[str, bytes]:
        made = zip(messages_of("acme", asked, self.key.public), self.sign(self.question(asked)), strict=True)
        return files_of("acme", asked, self.key.public, dict(made))
