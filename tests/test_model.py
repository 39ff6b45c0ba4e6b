# SPDX-License-Identifier: Apache-2.0
"""Checks the model of ADRs 60 and 64 with Spin, which searches every state of each configuration.

The model describes the design, and shares no code with the product. Its first comment explains the macros.
"""

import re
import shutil
import subprocess
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Final

import pytest

pytestmark = [
    pytest.mark.deep("model"),
    pytest.mark.skipif(not (shutil.which("spin") and shutil.which("gcc")), reason="for lack of spin and gcc"),
]

type Search = Callable[[str], str | None]

MODEL: Final = Path(__file__).resolve().parents[1] / "docs/adr/0060-model.pml"
RULES: Final = "CONFIRM", "GATES", "EVERY", "MARGIN", "WAIT", "HOLDERS", "VERSION", "RECHECK", "NAMES", "SEAL"
DEFAULTS: Final = {
    **dict.fromkeys(RULES, "1"),
    **dict.fromkeys(("STOP", "ACTOR", "TWIN", "RECOVER", "CHANGE", "ROOT", "EARLY", "AT_ONCE"), "0"),
    **dict.fromkeys(("ABORT", "ASLEEP", "THIEF", "GOAL"), "0"),
}
VETO = "STOP=2"
REVOCATION = "STOP=5"
POLICY = "STOP=7"
# The default actor is a publisher.
HOST = "ACTOR=1"
USER = "ACTOR=2"
HOLDER = "ACTOR=3"
WHILE_OPEN: Final = "VERSION=0"
"""Logs the veto only while the first request is open, which keeps the largest searches within minutes."""
FIND_RELEASE = "GOAL=1"
FIND_CONFIRMATION = "GOAL=2"
ALICE, BOB, CAROL, PUBLISHER, SERVER, SECOND_SERVER = (1 << reader for reader in range(6))
PEOPLE: Final = ALICE | BOB | CAROL


def witnesses(threshold: int, *, old: int, new: int) -> str:
    """Return the macros for the witnesses of the first policy, and of the policy that may replace it."""
    readers = max(PUBLISHER, old | new).bit_length()
    return f"READERS={readers} WITNESSES={old} THRESHOLD={threshold} WITNESSES2={new} THRESHOLD2={threshold}"


LAPTOPS: Final = witnesses(1, old=PEOPLE, new=CAROL)
LAPTOPS_AND_PUBLISHER: Final = witnesses(1, old=PEOPLE | PUBLISHER, new=CAROL | PUBLISHER)
ONE_SERVER: Final = witnesses(1, old=SERVER, new=SERVER)
TWO_LAPTOPS: Final = witnesses(2, old=PEOPLE, new=PEOPLE)
TWO_OF_THREE: Final = witnesses(2, old=CAROL | SERVER | SECOND_SERVER, new=CAROL | SERVER | SECOND_SERVER)
SERVER_REPLACED: Final = witnesses(1, old=SERVER, new=SECOND_SERVER)
SERVER_ADDED: Final = witnesses(1, old=SERVER, new=SERVER | SECOND_SERVER)
ONE_OF_THREE_REPLACED: Final = witnesses(2, old=BOB | CAROL | SERVER, new=BOB | CAROL | SECOND_SERVER)
# These add no reader, which keeps their searches small.
SECOND_LAPTOP_ADDED: Final = witnesses(1, old=CAROL, new=BOB | CAROL)
THIRD_LAPTOP_ADDED: Final = witnesses(2, old=ALICE | CAROL, new=PEOPLE)
STOLEN_KEY: Final = f"THIEF={ALICE}"

KNOWN_CHANGE: Final = f"CHANGE=1 {WHILE_OPEN}"
ANY_CHANGE: Final = f"CHANGE=2 {WHILE_OPEN}"

STOPPED_RELEASES: Final = {
    "a veto and a publisher": VETO,
    "a veto and a signing host": f"{VETO} {HOST}",
    "a veto, a second request, and a user": f"{VETO} {USER} TWIN=1 {WHILE_OPEN}",
    "a veto, a recovery, and a user": f"{VETO} {USER} RECOVER=1 {WHILE_OPEN}",
    "a revocation and a publisher": REVOCATION,
    "a revocation and a user": f"{REVOCATION} {USER}",
}
STOLEN_ROOTS: Final = {
    "a stolen root and a publisher": f"{POLICY} ROOT=1 EARLY=1",
    "a stolen root and a signing host": f"{POLICY} ROOT=1 EARLY=1 {HOST}",
}
ATTACKS: Final = STOPPED_RELEASES | STOLEN_ROOTS


def under(name: str, setup: str, attacks: Mapping[str, str]) -> dict[str, str]:
    return {f"{name}: {attack}": f"{setup} {macros}" for attack, macros in attacks.items()}


def for_each(configurations: Mapping[str, str]) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("macros", configurations.values(), ids=[*configurations])


def find_trace(directory: Path, macros: str) -> str | None:
    """Return the steps that lead to a failed assertion, or None if a complete search finds no such steps."""

    def run(*command: str) -> str:
        return subprocess.run(command, cwd=directory, capture_output=True, text=True, check=True).stdout

    values = DEFAULTS | dict(macro.split("=") for macro in macros.split())
    spin = ["spin", *(f"-D{name}={value}" for name, value in values.items())]
    shutil.copy(MODEL, directory)
    run(*spin, "-a", MODEL.name)
    run("gcc", "-O0", "-w", "-DSAFETY", "-DNOREDUCE", "-o", "pan", "pan.c")
    report = run("./pan", "-w22", "-m100000")
    if "assertion violated" in report:
        return run(*spin, "-t", "-g", MODEL.name)
    # Spin also reports no errors if it gave up, for example because the search became too deep.
    assert "errors: 0" in report, report
    assert not re.search("not completed|too small", report), report
    return None


@pytest.fixture
def search(tmp_path: Path) -> Search:
    return partial(find_trace, tmp_path)


@for_each(
    {
        **under("laptops", LAPTOPS, ATTACKS),
        **under("one server", ONE_SERVER, ATTACKS),
        **under("two of three laptops", TWO_LAPTOPS, STOPPED_RELEASES),
        **under("two of a laptop and two servers", TWO_OF_THREE, STOLEN_ROOTS),
        "laptops: a delayed veto and a second request": f"{LAPTOPS} {VETO} {USER} TWIN=1",
        "laptops: a delayed veto and a recovery": f"{LAPTOPS} {VETO} {USER} RECOVER=1",
        "a witnessing publisher: a second request": f"{LAPTOPS_AND_PUBLISHER} {VETO} TWIN=1",
        "a witnessing publisher: a recovery": f"{LAPTOPS_AND_PUBLISHER} {VETO} RECOVER=1",
        "one server: a veto and a holder": f"{ONE_SERVER} {VETO} {HOLDER}",
        "one server: a revocation and a holder": f"{ONE_SERVER} {REVOCATION} {HOLDER}",
        "laptops: an invented ending and a user": f"{LAPTOPS} {VETO} {USER} ABORT=1",
        "one server: former approvers and a user": f"{ONE_SERVER} {POLICY} {USER} EARLY=1",
        "a replaced server: a stolen root and a signing host": f"{SERVER_REPLACED} {POLICY} ROOT=1 {HOST}",
        "a replaced server: a veto and a publisher": f"{SERVER_REPLACED} {VETO} {ANY_CHANGE}",
        "an added server: a veto and a user": f"{SERVER_ADDED} {VETO} {USER} {ANY_CHANGE}",
        "an added laptop: a revocation": f"{SECOND_LAPTOP_ADDED} {REVOCATION} {USER} {ANY_CHANGE}",
        "a stolen witness key: a revocation": f"{TWO_LAPTOPS} {STOLEN_KEY} {REVOCATION} {USER}",
        "one of three replaced: a veto and a user": f"{ONE_OF_THREE_REPLACED} {VETO} {USER} {KNOWN_CHANGE}",
    }
)
def test_a_stop_can_be_confirmed_and_nobody_acts_against_it_afterward(search: Search, macros: str) -> None:
    trace = search(macros)
    assert trace is None, trace
    assert search(f"{macros} {FIND_CONFIRMATION}")


@pytest.mark.parametrize(
    ("rule", "macros"),
    [
        pytest.param("CONFIRM", f"{LAPTOPS} {VETO} {USER}", id="the count of witnesses"),
        pytest.param("GATES", f"{ONE_SERVER} {REVOCATION}", id="the publisher's cosignature"),
        pytest.param("GATES", f"{ONE_SERVER} {POLICY} ROOT=1 {HOST}", id="the signing host's receipt"),
        pytest.param(
            "EVERY",
            f"{ONE_OF_THREE_REPLACED} {VETO} {USER} {KNOWN_CHANGE} MARGIN=0 WAIT=0",
            id="every new witness, without the two rules that overlap with it",
        ),
        pytest.param("MARGIN", f"{TWO_LAPTOPS} {STOLEN_KEY} {VETO} {USER}", id="allowing for a stolen key"),
        pytest.param("WAIT", f"{SECOND_LAPTOP_ADDED} {REVOCATION} {USER} {ANY_CHANGE}", id="waiting"),
        pytest.param(
            "WAIT",
            f"{THIRD_LAPTOP_ADDED} {STOLEN_KEY} {REVOCATION} {USER} {ANY_CHANGE}",
            id="waiting, with a stolen key",
        ),
        pytest.param("HOLDERS", f"{ONE_SERVER} {REVOCATION} {HOLDER}", id="every holder"),
        pytest.param("RECHECK", f"{ONE_SERVER} {VETO}", id="a veto after the commit"),
        pytest.param("NAMES", f"{LAPTOPS} {VETO} {USER} TWIN=1", id="the list of vetoes"),
        pytest.param("SEAL", f"{ONE_SERVER} {VETO} {USER} RECOVER=1 {WHILE_OPEN}", id="the seal"),
    ],
)
def test_removing_one_part_of_the_rules_breaks_the_guarantee(search: Search, rule: str, macros: str) -> None:
    assert search(macros) is None
    assert search(f"{macros} {rule}=0")


def test_an_invented_ending_prevents_a_veto_that_needs_an_open_request(search: Search) -> None:
    assert search(f"{LAPTOPS} {VETO} {USER} ABORT=1 {FIND_CONFIRMATION} VERSION=0") is None


@for_each(ATTACKS)
def test_every_attack_succeeds_without_the_rules(search: Search, macros: str) -> None:
    assert search(" ".join([LAPTOPS, macros, *(f"{rule}=0" for rule in RULES)]))


@for_each(
    {
        "an unconfirmed veto": f"{ONE_SERVER} {VETO} AT_ONCE=1",
        "an unconfirmed policy": f"{ONE_SERVER} {POLICY} AT_ONCE=1",
        "former witnesses and an old trust file": f"{LAPTOPS} {POLICY} {USER}",
        "a former root and an old trust file": f"{ONE_SERVER} {POLICY} {USER} ROOT=1",
        "a stolen witness key at a threshold of one": f"{LAPTOPS} {STOLEN_KEY} {VETO} {USER}",
        "two stolen witness keys": f"{TWO_LAPTOPS} THIEF={ALICE | BOB} {VETO} {USER}",
        "too few witnesses remain": f"{SERVER_REPLACED} {VETO} {USER} {KNOWN_CHANGE}",
    }
)
def test_the_documented_limits_of_the_guarantee_are_real(search: Search, macros: str) -> None:
    assert search(macros)


@for_each(
    {
        "a release, without two laptops": f"{LAPTOPS} {FIND_RELEASE} ASLEEP={ALICE | CAROL}",
        "a release, without one of three": f"{TWO_OF_THREE} {FIND_RELEASE} ASLEEP={SERVER}",
        "replacing a dead server": f"{SERVER_REPLACED} {POLICY} {HOST} {FIND_CONFIRMATION} ASLEEP={SERVER}",
    }
)
def test_work_completes_while_some_witnesses_are_offline(search: Search, macros: str) -> None:
    assert search(macros)


@for_each({"one of three": LAPTOPS, "two of three": TWO_LAPTOPS})
def test_a_veto_is_never_confirmed_while_a_witness_is_offline(search: Search, macros: str) -> None:
    assert search(f"{macros} {VETO} {FIND_CONFIRMATION} ASLEEP={BOB}") is None
