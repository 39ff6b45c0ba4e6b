# SPDX-License-Identifier: Apache-2.0
"""Limits the code that is loaded into a process that opens a signing key."""

import re
import subprocess
import sys

import pytest

from tests.harness.process_org import ProcessOrg

UNWANTED = {"coordinator", "jwt", "auditor", "sqlalchemy", "tarfile", "tomlkit", "xml", "zipfile"}
UNRELATED_FEATURES = {
    "quorumseal.channels",
    "quorumseal.interop",
    "quorumseal.oci.image_parser",
    "quorumseal.oci.registry",
    "quorumseal.pages",
    "quorumseal.release_key",
    "quorumseal.system.http_client",
    "signer_agent.release_key",
}


@pytest.mark.slow
def test_approve_loads_no_reader_of_archives_or_reports(team: ProcessOrg) -> None:
    team.create_organization().release("1.0", approvers="bob")
    team.environment["PYTHONVERBOSE"] = "1"
    loaded = set(re.findall(r"(?m)^import '([\w.]+)'", team.run("carol", "approve widget@1.0 --yes").err))
    assert "signer_agent.replica.witness" in loaded
    # These modules only start and limit the child processes that read untrusted files, or hold their results.
    starters = {"child_process", "diff_display", "inspector_runner", "time_limits"}
    starters |= {"images", "images.download", "images.lookup", "images.model", "images.settings"}
    prefix = "signer_agent.inspection."
    assert {name.removeprefix(prefix) for name in loaded if name.startswith(prefix)} <= starters
    assert not loaded & UNWANTED
    assert not loaded & UNRELATED_FEATURES
    assert not loaded & {"quorumseal.kernel.verifier", "quorumseal.rules.proposals"}
    # gRPC itself imports the empty top-level packages of its extensions, if they are installed.
    assert not [
        name for name in loaded if name.startswith(("google.rpc", "grpc_health.", "grpc_reflection."))
    ]
    assert not [name for name in loaded if "monitor" in name.split(".")]


@pytest.mark.slow
def test_commands_of_an_air_gapped_agent_load_without_the_network_libraries() -> None:
    program = """
import sys
sys.modules.update(dict.fromkeys(["google", "grpc", "jwt", "sqlalchemy"]))
from quorumseal.cli.command_table import load_command
for name in ("approve", "join", "key offline", "policy edit", "policy show", "policy sign"):
    load_command(name)
"""
    subprocess.run([sys.executable, "-c", program], check=True, timeout=60)
