# SPDX-License-Identifier: Apache-2.0
"""Finds the fixtures that ``freeze.py`` has saved for each version, and recreates their private keys.

The keys protect nothing. The seed of each key is the SHA-256 digest of a public label, such as ``carol``.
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
from quorumseal.rpc.invitations import SERVER_NAME
from tests.harness.operator_cli import mark_database_as_unmoved
from tests.harness.process_org import OPERATOR, ProcessOrg

FROZEN: Final = sorted(Path(__file__).parent.glob("[0-9]*"))
"""The directory of each version. Every later version must verify the files in its ``consumer`` directory."""
UPGRADABLE: Final = [directory for directory in FROZEN if "rc" not in directory.name]
"""The versions whose database, agent home, and API must also work. That excludes release candidates."""


def write_test_key(file: Path, label: str) -> None:
    first, second = (hashlib.sha256(text.encode()).digest() for text in (label, f"second key of {label}"))
    write_key_file(str(file), Ed25519PrivateKey(first), None, MlDsaPrivateKey(second))


def write_agent_keys(home: Path, name: str) -> None:
    home.mkdir(mode=0o700, exist_ok=True)
    write_test_key(home / "signing.key", name)
    write_test_key(home / "agent.key", f"{name}/witness")


def soon_after(frozen: Path) -> datetime:
    """Return the instant at which tests read these files, whatever day it is."""
    bundle = json.loads((frozen / "consumer/widget@1.1.quorumseal.json").read_bytes())
    return datetime.fromisoformat(bundle["entries"][-1]["at"]) + timedelta(minutes=10)


def thaw(frozen: Path, team: ProcessOrg) -> tuple[Path, Path]:
    """Return a copy of the coordinator's directory and of carol's home, with keys, and the team's address."""
    directory = shutil.copytree(frozen / "coordinator", team.computer(OPERATOR) / "quorumseal-coordinator")
    home = shutil.copytree(frozen / "home", team.computer("carol") / ".quorumseal")
    mark_database_as_unmoved(directory / "coordinator.db")
    write_test_key(directory / "log.key", "log")
    write_agent_keys(home, "carol")
    tls = make_self_signed([SERVER_NAME])
    (directory / "tls.key").touch(mode=0o600)
    (directory / "tls.key").write_bytes(tls.key)
    for file in (directory / "certificate.pem", home / "coordinator.pem"):
        file.write_bytes(tls.certificate)
    for file in (directory / "coordinator.toml", home / "agent.toml"):
        file.write_text(re.sub(r'(?m)^(\w+ = ")127\.0\.0\.1:\d+', rf"\g<1>{team.address}", file.read_text()))
    return directory, home
