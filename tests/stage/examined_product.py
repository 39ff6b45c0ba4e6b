# SPDX-License-Identifier: Apache-2.0
"""A product whose releases a signer looks into: npm packages with evidence, and a policy with checks."""

import gzip
import io
import json
import tarfile
from argparse import ArgumentParser, Namespace
from functools import partial
from itertools import count as count_up
from pathlib import Path

from quorumseal.artifacts.finder import Sources
from quorumseal.cli.inputs import Prompt
from quorumseal.cli.table import Verb, all_commands
from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.rules.ceremony.ceremony import State
from quorumseal.rules.statements.statements import Choice, Evidence, Subject
from quorumseal.value import replace
from signer_agent.decision.decision_commands import report_decision, review_and_decide
from signer_agent.decision.dialogue import Person
from signer_agent.review.examination import examine_release
from signer_agent.review.obstacles import review_ceremony
from signer_agent.review.review import Review
from tests.stage.desks import Desk
from tests.stage.organisation import Organisation
from tests.stage.simulated_coordinator import SimulatedCoordinator

CHECKING = Organisation(
    products=("axios",),
    role_checks={"engineering": frozenset({"tests"}), "release": frozenset({"documentation"})},
)

_RUNS = count_up()


def report_tests(*failed: str, count: int = 40) -> bytes:
    """Return a report of tests, as CI writes it: no two are the same."""
    names = [*failed, *(f"test{number}" for number in range(count - len(failed)))]
    cases = "".join(
        f'<testcase name="{name}">{"<failure/>" if name in failed else ""}</testcase>' for name in names
    )
    return f"<testsuites><testsuite id='{next(_RUNS)}'>{cases}</testsuite></testsuites>".encode()


def npm_package(version: str, postinstall: str = "", /, **dependencies: str) -> bytes:
    """Return a package as ``npm pack`` makes it."""
    needed = {"follow-redirects": "^1.15", **dependencies}
    described = {"name": "axios", "version": version, "dependencies": needed}
    described |= {"scripts": {"postinstall": postinstall}} if postinstall else {}
    files = {"package.json": json.dumps(described), "index.js": f"export const version = '{version}';\n"}
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, text in files.items():
            file = tarfile.TarInfo(f"package/{name}")
            file.size = len(text)
            archive.addfile(file, io.BytesIO(text.encode()))
    return gzip.compress(packed.getvalue(), mtime=0)


def approve_arguments(*words: str) -> Namespace:
    parser = ArgumentParser()
    parser.add_argument("--json", action="store_true")
    verb = all_commands()["approve"]
    assert isinstance(verb, Verb)
    verb.load().add_arguments(parser)
    return parser.parse_args(words)


class Product:
    """Requests and reviews of one product, whose artifacts are in a folder that all signers have."""

    def __init__(self, folder: Path, organisation: Organisation = CHECKING) -> None:
        self.folder, self.artifacts = folder, folder / "dist"
        self.artifacts.mkdir()
        self.coordinator = SimulatedCoordinator(organisation)
        self._desks: dict[str, Desk] = {}

    def open(self, version: str, artifact: bytes, **evidence: bytes) -> str:
        """Ask for a release; return its ceremony."""
        name = f"axios-{version}.tgz"
        (self.artifacts / name).write_bytes(artifact)
        self.coordinator.evidence |= {digest_of(data): data for data in evidence.values()}
        request = self.coordinator.organisation.request(
            number=len(self.coordinator.chains) + 1,
            product="axios",
            version=version,
            subjects=(Subject(name=name, digest=digest_of(artifact)),),
            at=self.coordinator.now,
        )
        attached = tuple(
            Evidence(kind=name, name=name, media_type="text/plain", digest=digest_of(data))
            for name, data in evidence.items()
        )
        return self.coordinator.open(replace(request, evidence=attached))

    def release(self, version: str, artifact: bytes, **evidence: bytes) -> str:
        """Ask for a release that all approve, alice by her agent; return its ceremony."""
        ceremony, acme = self.open(version, artifact, **evidence), self.coordinator.organisation
        self.approve("alice", ceremony)
        for signer in ("erin", "carol", "rita"):
            asked = self.coordinator.chains[ceremony].ceremony.request
            self.coordinator.decide(acme.seal(acme.decision(signer, asked, at=self.coordinator.now)), None)
        assert self.coordinator.state(ceremony) is State.APPROVED
        return ceremony

    def desk(self, signer: str) -> Desk:
        if signer not in self._desks:
            self._desks[signer] = Desk(self.folder / signer, self.coordinator, signer)
        return self._desks[signer]

    def review(self, signer: str, ceremony: str, *, before: tuple[Path, ...] = ()) -> Review:
        """Look into a release, as ``review`` does."""
        sources = Sources(directory=self.artifacts, before=before)
        review = review_ceremony(self.desk(signer).agent, ceremony, sources=sources)
        return examine_release(self.desk(signer).agent, review, sources)

    def approve(self, signer: str, ceremony: str, *words: str, ask: Prompt = lambda _: "yes") -> None:
        """Do what ``approve`` does at a terminal."""
        arguments, desk = approve_arguments(ceremony, *words), self.desk(signer)
        person = Person(
            prompt=None if arguments.json else ask,
            is_confirmed=arguments.yes,
            json=arguments.json,
            open_key=lambda _: desk.key,
        )
        look = partial(self.review, signer, ceremony)
        report_decision(review_and_decide(desk.agent, person, Choice.APPROVAL, look, arguments), arguments)
