# SPDX-License-Identifier: Apache-2.0
"""Runs a real publisher with the settings that a guide shows."""

import re

from tests.docs.guide import read_page
from tests.harness.process_org import ProcessOrg
from tests.harness.waiting import eventually
from tests.signer_agent.publisher.harness import PASSWORD


def start_publisher(team: ProcessOrg, guide: str, replacements: dict[str, str]) -> None:
    """Give the organization a publisher with the two tables that a guide shows."""
    text = read_page(guide)
    for example, actual in replacements.items():
        text = text.replace(example, actual)
    target, commands = re.findall(r"(?s)```toml\n(.*?)```", text)[:2]
    team.add_publisher(target)
    with (team.computer("publisher") / ".quorumseal/agent.toml").open("a") as settings:
        settings.write(f"\n{commands}")
    with (team.computer("publisher") / "agent.log").open("w") as log:
        team.spawn("publisher", "agent run", stdout=log, stderr=log)


def wait_for(team: ProcessOrg, outcome: str, *, number: int = 0) -> None:
    """Wait until the publisher reports the result with this index, which must start with ``outcome``."""
    home = team.computer("publisher")
    results = "Delivered|is withdrawn|Removed what|Could not|Did not|may still be"
    found = eventually(lambda: re.findall(results, (home / "agent.log").read_text())[number:])
    logs = [path.read_text() for path in (home / "agent.log", *home.glob(".quorumseal/publish/*/output.log"))]
    assert found[0] == outcome, "\n".join(logs)
    assert PASSWORD not in "".join(logs)
