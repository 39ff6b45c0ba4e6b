# SPDX-License-Identifier: Apache-2.0
"""Follows one threshold key, with real processes, through every place that names an awaited holder."""

import json
import re
from html import unescape
from urllib.request import urlopen

import pytest

from tests.harness.ports import free_address
from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, ProcessOrg
from tests.harness.threshold_org import ThresholdOrg
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow


def read(address: str, path: str) -> str:
    with urlopen(f"http://{address}{path}") as response:
        return unescape(response.read().decode())


@pytest.mark.deep("extended")
def test_every_screen_names_the_awaited_holder_until_it_signs(team: ProcessOrg) -> None:
    metrics = free_address()
    pages = free_address()
    team.create_organization(options=f"--metrics {metrics}")
    team.stop()
    with (team.computer(OPERATOR) / "quorumseal-coordinator/coordinator.toml").open("a") as settings:
        settings.write(f'\n[dashboard]\nlisten = "{pages}"\n')
    team.serve()
    acme = ThresholdOrg(team, ("eng-1", "sec-1"))
    for name in acme.holders:
        acme.add_holder(name)
    acme.create_key([acme.share(name) for name in acme.holders])
    assert "This key share holder is not running" in team.run("sec-1", "doctor", exit_code=3).text
    for name in acme.holders:
        acme.start(name)
    acme.accept("eng-1")
    team.release("1.0")

    cause = "is waiting for the key share holder sec-1 (key not accepted yet)"
    command = "On sec-1, run: quorumseal release-key accept"
    eventually(lambda: cause in team.run("alice", "show widget@1.0").text, pause=0.5)
    fetched = team.run("alice", "fetch widget@1.0").text
    assert f"The coordinator reports that the signing of widget 1.0 {cause}" in fetched
    assert command in fetched
    awaited = team.run("alice", "fetch widget@1.0 --json").json["awaited_holders"]
    assert awaited == [{"name": "sec-1", "reason": "key-not-accepted"}]
    for machine, doctor in ("alice", "doctor"), (OPERATOR, OPERATOR_DOCTOR):
        assert f"{cause} {command}" in team.run(machine, doctor).text
    assert team.run("sec-1", "list").text.endswith(command)
    assert "sec-1 to contribute to the signature" in " ".join(
        re.sub("<[^>]*>", " ", read(pages, "/releases")).split()
    )
    assert "You have not accepted the key for widget" in team.run("sec-1", "doctor").text
    assert f"the signing of widget 1.0 {cause}" in read(pages, "/releases/widget/1.0")
    assert 'quorumseal_awaited_holder{holder="sec-1",reason="key-not-accepted"} 1' in read(
        metrics, "/metrics"
    )
    assert json.loads(read(metrics, "/health?strict"))["faults"] == []

    acme.accept("sec-1")
    eventually(lambda: "quorumseal_awaited_holder{" not in read(metrics, "/metrics"))
    assert "key share holder" not in read(pages, "/releases/widget/1.0")
    assert "key share holder" not in team.run("alice", "show widget@1.0").text
    assert "there is nothing to accept" in team.run("sec-1", "doctor").text

    acme.change_policy("team roles alice engineering,security")
    assert "You have not accepted a policy change for widget" in team.run("sec-1", "doctor").text
    [share] = team.computer("sec-1").glob(".quorumseal/key-shares/*.share")
    share.write_text("{}")
    assert "is damaged" in team.run("sec-1", "doctor", exit_code=3).text
    share.unlink()
    assert "that this computer does not have" in team.run("sec-1", "doctor", exit_code=3).text
