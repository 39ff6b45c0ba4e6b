# SPDX-License-Identifier: Apache-2.0
"""Export an audit pack, and verify it where only cryptography and PyNaCl are installed.

A coordinator writes the log, a ceremony every four hours.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
import time
from datetime import datetime, timedelta
from pathlib import Path

from coordinator.log.policies import write_first_policy
from coordinator.writer.commands import MoveCeremony
from quorumseal.audit.pack.maker import make_pack
from quorumseal.audit.replay.examination import require_population
from quorumseal.audit.replay.population import Period
from quorumseal.published.single_file import make_single_file, program_version
from quorumseal.rules.ceremony.ceremony import State
from quorumseal.rules.statements.statements import Choice
from signer_agent.audit.export_command import write_folder
from tests.stage.copying import copy_of, trust_in
from tests.stage.organisation import NOW, Organisation
from tests.stage.workshop import Desk, Workshop

ROOT = Path(__file__).parents[2]
APPROVING = ("alice", "erin", "carol", "dan")
_STEP = timedelta(hours=4)
_MEASURED = (
    "import json, resource, subprocess, sys; "
    "ran = subprocess.run(sys.argv[1:], capture_output=True, text=True); "
    "print(json.dumps([ran.returncode, ran.stdout, ran.stderr, "
    "resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss // 1024]))"
)


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0] if __doc__ else None)
    parser.add_argument("--deep", action="store_true", help="2,000 ceremonies instead of 200")
    parser.add_argument("--keep", type=Path, help="where the pack stays (default: nowhere)")
    arguments = parser.parse_args(words)
    with tempfile.TemporaryDirectory() as scratch:
        folder = arguments.keep or Path(scratch)
        folder.mkdir(parents=True, exist_ok=True)
        policy = _export(folder, 2000 if arguments.deep else 200)
        return _verify(folder, policy)


def _export(folder: Path, ceremonies: int) -> str:
    organisation = Organisation()
    database = f"sqlite:///{folder / 'log.sqlite'}"
    write_first_policy(database, organisation.log_key, organisation.policy, at=NOW)
    workshop = Workshop(database, organisation, folder / "published")
    began = time.monotonic()
    desk = workshop.desk()
    try:
        for number in range(1, ceremonies + 1):
            _hold(workshop, desk, number)
            workshop.time.pass_by(_STEP)
        end = workshop.time.now
        workshop.time.pass_by(_STEP)
        _hold(workshop, desk, ceremonies + 1)  # only a later entry shows that the pack has the whole period
        _say(f"a log with {ceremonies:,} ceremonies written", began)
        _pack(folder, desk, organisation, end)
    finally:
        workshop.close()
    return organisation.policy.digest


def _hold(workshop: Workshop, desk: Desk, number: int) -> None:
    """Ask for a release; of ten, one is rejected and one cancelled by its requester."""
    at = workshop.time.now
    organisation = workshop.organisation
    start = workshop.start(organisation.request(number=number, version=f"{number}.0", at=at))
    desk.written(start)
    if number % 10 == 3:
        desk.written(workshop.decide("alice", start, Choice.REJECTION))
        return
    if number % 10 == 7:
        chain = desk.chain(start.request.statement.ceremony)
        signed = organisation.sign_cancellation(organisation.cancellation("mallory", chain, at=at))
        desk.written(MoveCeremony(ceremony=chain.id, command=signed))
        return
    for person in APPROVING:
        desk.written(workshop.decide(person, start))


def _pack(folder: Path, desk: Desk, organisation: Organisation, end: datetime) -> None:
    began = time.monotonic()
    trust, copy = trust_in(organisation), copy_of(desk.storage)
    population = require_population(copy, trust)
    concluded = {each.id for each in population.ceremonies if each.state is State.APPROVED}
    files = make_pack(
        copy,
        trust,
        Period(begin=NOW, end=end),
        bundles=lambda ceremony: desk.reader.bundle(ceremony) if ceremony in concluded else None,
        verifier=make_single_file(program_version()),
        program=program_version(),
    )
    write_folder(folder / "pack", files)
    sizes = [path.stat().st_size for path in (folder / "pack").rglob("*") if path.is_file()]
    _say(f"a pack of {len(sizes):,} files and {sum(sizes) >> 20} MiB written ({copy.size:,} entries)", began)


def _verify(folder: Path, policy: str) -> int:
    python = _bare_environment(folder / "bare")
    pack = folder / "pack"
    command = [str(python), "-I", str(pack / "verify.pyz"), str(pack), "--policy", policy]
    began = time.monotonic()
    measured = subprocess.run(
        [sys.executable, "-c", _MEASURED, *command], capture_output=True, text=True, check=True
    )
    code, said, talk, mebibytes = json.loads(measured.stdout)
    _say(f"verify.pyz ended with {code}, {mebibytes} MiB at most", began)
    print(said, talk, sep="", end="", flush=True)
    return int(code)


def _bare_environment(folder: Path) -> Path:
    """Make an environment with nothing but cryptography, PyNaCl and what they need; return its Python."""
    pins = re.split(r"\n(?=\S)", (ROOT / "requirements" / "verifier.txt").read_text())
    wanted = [pin for pin in pins if re.match(r"(?:cryptography|pynacl|cffi|pycparser)==", pin)]
    requirements = folder.with_suffix(".txt")
    requirements.write_text("\n".join(wanted) + "\n")
    subprocess.run([sys.executable, "-m", "venv", str(folder)], check=True)
    python = folder / "bin" / "python"
    install = ["-m", "pip", "install", "--quiet", "--require-hashes", "--requirement", str(requirements)]
    subprocess.run([str(python), *install], check=True)
    return python


def _say(what: str, began: float) -> None:
    print(f"{what}, in {time.monotonic() - began:.1f} s", flush=True)
