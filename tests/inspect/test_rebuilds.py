# SPDX-License-Identifier: Apache-2.0
"""A machine approves what its own build gives, and nothing else."""

import threading
from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, datetime
from functools import partial
from io import StringIO
from pathlib import Path

import pytest

from quorumseal.cli.refusals import ExplainedError
from quorumseal.kernel.documents import Sha256, Subject
from quorumseal.rules.notes import Evidence, RequestNotes
from quorumseal.rules.terms import Source, terms_of
from quorumseal.terminal.screen import Screen
from quorumseal.value import replace
from quorumseal_addons.inspect.rebuilds.build import build
from quorumseal_addons.inspect.rebuilds.rebuilder import Rebuilder
from quorumseal_addons.inspect.rebuilds.service import serve
from signer_agent.host import HostingAgent
from signer_agent.service.machine import MatchingMachine
from signer_agent.signing.statements import attach
from tests.inspect.releases import package
from tests.inspect.test_provenance import DIGEST, GITHUB, SOURCE
from tests.stage.agents import Laptops, open_laptops
from tests.stage.documents import ARTIFACT, DAY, need, rule, signer, subject
from tests.stage.office import POLICY, Office

SCRIPTED = package("1.0", postinstall="node setup.js")


@pytest.fixture
def laptops(tmp_path: Path) -> Iterator[Laptops]:
    rules = (rule("release", (need("engineering"), need("builders")), "engineering"),)
    signers = (*POLICY.signers[:-1], signer("ci", "builders", machine=True))
    terms = replace(terms_of(POLICY), sources=(Source(product="widget", repository=SOURCE),))
    with open_laptops(tmp_path, rules=rules, signers=signers, notes=terms.to_json()) as opened:
        home = opened.home("ci")
        home.write_settings(
            replace(home.read_settings(), artifacts=tmp_path / "built", approve_matching=True)
        )
        yield opened


def rebuilder(laptops: Laptops, folder: Path, script: str) -> Rebuilder:
    return Rebuilder(
        HostingAgent(partial(laptops.synced, "ci")), ["sh", "-c", script], folder / "built", threading.Event()
    )


@pytest.mark.inspected
@pytest.mark.parametrize(
    ("script", "is_approved"),
    [pytest.param("cp {} w.tgz", True, marks=pytest.mark.slow), ("echo evil >w.tgz", False)],
)
def test_a_machine_approves_only_what_its_build_gives_whatever_is_inside(
    laptops: Laptops, tmp_path: Path, script: str, is_approved: bool
) -> None:
    (tmp_path / "source").write_bytes(SCRIPTED)
    asked = laptops.office.ask("bob", artifacts=(subject("w.tgz", SCRIPTED),))
    builder = rebuilder(laptops, tmp_path, f"echo >>{tmp_path}/runs; {script.format(tmp_path / 'source')}")
    builder.look()
    builder.look()
    laptops.office.now = datetime.now(UTC)
    MatchingMachine(Screen(StringIO())).approve_matching(laptops.synced("ci"))
    assert bool(laptops.office.case(asked).ceremony.decisions) == is_approved
    assert (tmp_path / "runs").read_text() == "\n"
    if is_approved:
        laptops.office.approve(asked, "alice")
        builder.look()
        assert not [*(tmp_path / "built").iterdir()]


@pytest.mark.slow
def test_a_build_gets_the_commit_that_is_proved_and_no_variable_of_the_agent(
    laptops: Laptops, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("QUORUMSEAL_PASSPHRASE", "secret")
    attached = attach(GITHUB)
    monkeypatch.setattr(HostingAgent, "attachments", lambda *_: {attached.digest: attached})
    notes = RequestNotes(
        deadline=laptops.office.now + DAY, evidence=(Evidence(name="build.json", attachment=attached.digest),)
    )
    artifact = Subject(name="w", digest=Sha256(sha256=bytes.fromhex(DIGEST[-64:])))
    laptops.office.ask("bob", artifacts=(artifact,), notes=notes.to_json())
    rebuilder(laptops, tmp_path, "env | grep QUORUMSEAL | sort >w").look()
    assert (tmp_path / "built/widget@1.0/w").read_text().split() == [
        "QUORUMSEAL_COMMIT=95baf27389e83e6a5c48f42e190d48d7abcea19e",
        "QUORUMSEAL_PRODUCT=widget",
        "QUORUMSEAL_VERSION=1.0",
    ]


@pytest.mark.parametrize(
    ("script", "reason"),
    [
        ("echo no compiler; exit 3", "ended with 3: 'no compiler'"),
        ("true", "left no"),
        (f"ln -s /etc/passwd {ARTIFACT}", ARTIFACT),
        ("sleep 60", "was stopped"),
    ],
)
def test_a_build_that_fails_says_why_and_leaves_nothing(tmp_path: Path, script: str, reason: str) -> None:
    stop = threading.Event()
    if "sleep" in script:
        stop.set()
    with pytest.raises(ExplainedError, match=reason):
        build(["sh", "-c", script], Office().draft("rita", "release", "1.0"), "", tmp_path / "into", stop)
    assert not [*tmp_path.iterdir()]


def test_the_service_needs_its_table_and_a_machine_that_approves(laptops: Laptops) -> None:
    stop, home = threading.Event(), laptops.home("bob")
    with closing(HostingAgent(partial(laptops.synced, "bob"))) as host:
        serve(host, stop)
        home.settings_file.write_text(home.settings_file.read_text() + '[rebuild]\ncommand = ["true"]\n')
        with pytest.raises(ExplainedError, match="approve_matching"):
            serve(host, stop)
