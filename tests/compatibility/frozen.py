# SPDX-License-Identifier: Apache-2.0
"""The directories that ``scripts/freeze.py`` has written, one for each version, and the keys that they lack.

These are test keys: the seed of each is the SHA-256 of its label, such as ``carol``.  They protect nothing.
"""

import hashlib
import json
import re
import shutil
from datetime import datetime, timedelta
from pathlib import Path
from typing import Final

from coordinator.process.server_certificate import make_self_signed
from quorumseal.keys.key_files import write_key_file
from quorumseal.proofs.signatures.keys import Ed25519PrivateKey, MlDsaPrivateKey
from quorumseal.wire.invitations import SERVER_NAME
from tests.harness.operator_cli import mark_database_as_unmoved
from tests.harness.process_org import OPERATOR, ProcessOrg

FROZEN: Final = sorted(Path(__file__).parent.glob("[0-9]*"))


def write_test_key(file: Path, label: str, *, is_hybrid: bool = True) -> None:
    first, second = (hashlib.sha256(text.encode()).digest() for text in (label, f"second key of {label}"))
    write_key_file(str(file), Ed25519PrivateKey(first), None, MlDsaPrivateKey(second) if is_hybrid else None)


def write_agent_keys(home: Path, name: str, *, is_hybrid: bool = True) -> None:
    home.mkdir(mode=0o700, exist_ok=True)
    write_test_key(home / "signing.key", name, is_hybrid=is_hybrid)
    write_test_key(home / "agent.key", f"{name}/witness", is_hybrid=is_hybrid)


def soon_after(frozen: Path) -> datetime:
    """Return the instant at which tests read these files, whatever day it is."""
    as_of = json.loads((frozen / "record.json").read_bytes())["as_of"]
    return datetime.fromisoformat(as_of) + timedelta(minutes=10)


def thaw(frozen: Path, team: ProcessOrg) -> tuple[Path, Path]:
    """Return a copy of the coordinator's directory and of carol's home, with keys, and the team's address."""
    directory = shutil.copytree(frozen / "coordinator", team.computer(OPERATOR) / "quorumseal-coordinator")
    home = shutil.copytree(frozen / "home", team.computer("carol") / ".quorumseal")
    mark_database_as_unmoved(directory / "coordinator.db")
    # Fixtures from before hybrid keys existed list only classical keys.
    is_hybrid = b'"mldsa44"' in (frozen / "consumer/status.json").read_bytes()
    write_test_key(directory / "log.key", "log", is_hybrid=is_hybrid)
    write_agent_keys(home, "carol", is_hybrid=is_hybrid)
    tls = make_self_signed([SERVER_NAME])
    (directory / "tls.key").touch(mode=0o600)
    (directory / "tls.key").write_bytes(tls.key)
    for file in (directory / "certificate.pem", home / "coordinator.pem"):
        file.write_bytes(tls.certificate)
    for file in (directory / "coordinator.toml", home / "agent.toml"):
        file.write_text(re.sub(r'(?m)^(\w+ = ")127\.0\.0\.1:\d+', rf"\g<1>{team.address}", file.read_text()))
    return directory, home
