# SPDX-License-Identifier: Apache-2.0
"""Replays the stored corpus without a fuzzer, and checks that the oracles detect deliberately added bugs."""

import pytest

from quorumseal.proofs.signatures.dsse import Envelope
from signer_agent.inspection.contents import image_file_system
from signer_agent.inspection.formats import tar_archive
from tests.fuzz.attacker import CompromiseLevel, honest_drafts
from tests.fuzz.target import CORPUS, NAMES, FalseAcceptanceError, load_target, name_of, read_corpus
from tests.fuzz.targets import layers, phone
from tests.fuzz.targets.verifier import judge
from tests.signer_agent.inspection.archives import entry

REFUSED = {
    "release,hold,status,policy,status": "release.held",
    "release,recent-hold,status": "release.held",
    "release,revoke,status": "release.revoked",
    "release,theft,status": "release.revoked_key",
}


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
def test_each_fuzz_target_accepts_its_seeds_and_does_not_crash_on_its_corpus(name: str) -> None:
    target = load_target(name)
    if name not in ("bundle", "status"):  # their drafts have a test of their own
        assert [seed[:200] for seed in target.seeds() if not target.read(seed)] == []
    for data in read_corpus(name):
        try:
            target.read(data)
        except Exception as defect:
            defect.add_note(f"It is {name_of(data)} in corpus/{name}.tar.gz")
            raise


def test_each_target_has_a_corpus() -> None:
    assert {path.name for path in CORPUS.iterdir()} == {f"{name}.tar.gz" for name in NAMES}
    assert all(map(read_corpus, NAMES))


@pytest.mark.slow
def test_each_unmodified_fuzz_seed_gets_its_expected_verdict_once_signed() -> None:
    codes = {name: judge(b"0" + draft) for name, draft in honest_drafts().items()}
    assert {name: code for name, code in codes.items() if code} == REFUSED


@pytest.mark.slow
def test_the_oracle_detects_a_verifier_that_accepts_any_signature(monkeypatch: pytest.MonkeyPatch) -> None:
    forged = honest_drafts()["release"].replace(b'"version":"1.0"', b'"version":"6.6"')
    codes = [judge(b"%d%b" % (theft, forged)) for theft in CompromiseLevel]
    assert codes == ["statement.signature"] * 3 + [""]

    monkeypatch.setattr(Envelope, "is_signed_by", lambda *_: True)
    with pytest.raises(FalseAcceptanceError):
        judge(b"%d%b" % (CompromiseLevel.ALL_BUT_A_QUORUM, forged))


@pytest.mark.slow
def test_the_oracle_detects_a_holder_that_trusts_the_administrators(monkeypatch: pytest.MonkeyPatch) -> None:
    target = load_target("tasks")
    *_, with_refused_releases = target.seeds()
    monkeypatch.setattr("signer_agent.release_key.threshold.holder.check_accepted", lambda *_: None)
    with pytest.raises(FalseAcceptanceError):
        target.read(with_refused_releases)


def test_the_oracle_notices_a_reader_that_overlooks_a_file(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tar_archive, "add_entry", lambda *_, **__: None)
    with pytest.raises(FalseAcceptanceError):
        load_target("archives").read(b"\2" + entry("package/a.js", "1"))


def test_the_oracle_notices_a_whiteout_that_deletes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    stack = b"\0" + entry("a") + layers.NEXT_LAYER + entry(".wh.a")
    assert layers.read(stack)

    monkeypatch.setattr(image_file_system, "_remove_replaced", lambda *_: set())
    with pytest.raises(FalseAcceptanceError):
        layers.read(stack)


@pytest.mark.slow
def test_the_oracle_detects_an_approval_page_that_accepts_any_signature(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    forged = next(phone.drafts()).replace(b'"version":"1.0"', b'"version":"6.6"')
    assert phone.read_answer(forged)

    monkeypatch.setattr(phone, "SCRIPT", f"{phone.SCRIPT}\nhasSigned = async () => true")
    with pytest.raises(FalseAcceptanceError):
        phone.read_answer(forged)
