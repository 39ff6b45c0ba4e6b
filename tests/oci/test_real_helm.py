# SPDX-License-Identifier: Apache-2.0
"""Checks that Helm renders only the templates that the review of a chart shows, unless the review warns.

Helm pulls each chart from the registry in which the approver reviews it.
"""

import gzip
import os
import re
import shutil
import subprocess
import tarfile
from pathlib import Path

import pytest

from tests.harness.cli_org import CliOrg
from tests.harness.waiting import MAX_WAIT_SECONDS
from tests.oci.fake_registry import FakeRegistry
from tests.oci.polyglot_layers import hide_in_gzip
from tests.oci.review_team import Team, push_chart
from tests.signer_agent.inspection.archives import entry, tar, tgz

pytestmark = [
    pytest.mark.deep("builders"),
    pytest.mark.inspected,
    pytest.mark.skipif(not shutil.which("helm"), reason="for lack of helm"),
]


def metadata(name: str, version: str) -> str:
    return f"apiVersion: v2\nname: {name}\nversion: {version}\n"


def template(name: str) -> str:
    return f"apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n"


def honest_entries(version: str = "1.1.0") -> bytes:
    chart = entry("widget/Chart.yaml", metadata("widget", version))
    return chart + entry("widget/templates/shown.yaml", template("shown"))


def run_helm(*words: str) -> str:
    homes = {f"HELM_{kind}_HOME": str(Path("helm", kind).absolute()) for kind in ("CACHE", "CONFIG", "DATA")}
    ended = subprocess.run(
        ["helm", *words],
        env=os.environ | homes,
        capture_output=True,
        text=True,
        check=False,
        timeout=MAX_WAIT_SECONDS,
    )
    assert ended.returncode == 0, ended.stderr
    return ended.stdout


@pytest.fixture
def team(people: CliOrg, registry: FakeRegistry) -> Team:
    """Return a team that has released an honest chart as 1.0."""
    team = Team(people, registry)
    chart = tgz(honest_entries("1.0.0"))
    people.org.release(**push_chart(team, "1.0", [chart], chart=chart))
    return team


def request_and_render(team: Team, chart: bytes) -> dict[str, str]:
    """Request a chart as 1.1, and return the text that Helm renders, by the path of each template."""
    team.people.org.submit_request(**push_chart(team, "1.1", [chart], chart=chart))
    manifests = team.registry.manifests
    manifests["widget", "1.1.0"] = manifests["widget", "1.1"]  # Helm requires a semantic version.

    output = run_helm("template", f"oci://{team.registry.host}/widget", "--version=1.1.0", "--plain-http")
    _, *parts = re.split(r"---\n# Source: widget/(.+)\n", output)
    return {path: text.strip() for path, text in zip(parts[::2], parts[1::2], strict=True)}


def test_helm_renders_the_templates_that_the_review_lists_for_a_packaged_chart(team: Team) -> None:
    added = {"templates/added.yaml": "added", "charts/part/templates/dependency.yaml": "dependency"}
    sources = {path: template(name) for path, name in added.items()}
    sources["templates/shown.yaml"] = template("changed")
    charts = {"Chart.yaml": metadata("widget", "1.1.0"), "charts/part/Chart.yaml": metadata("part", "1.0.0")}
    for path, text in (sources | charts).items():
        Path("widget", path).parent.mkdir(parents=True, exist_ok=True)
        Path("widget", path).write_text(text)
    run_helm("package", "widget")

    rendered = request_and_render(team, Path("widget-1.1.0.tgz").read_bytes())
    assert rendered == {path: text.strip() for path, text in sources.items()}

    assert team.warnings() == {}
    listed = team.people.run("alice", "review widget@1.1 --diff --json").json["diff"]["files"]
    paths = {file["name"].removeprefix("chart-1.1.tgz: ") for file in listed if not file["about"]}
    assert paths == rendered.keys() | charts.keys()

    diff = team.diff()
    for name in "added", "dependency", "changed":
        assert f"+ │   name: {name}" in diff


HIDDEN = template("hidden")
DEPENDENCY = tgz(entry("part/Chart.yaml", metadata("part", "1.0.0")), entry("part/templates/a.yaml", HIDDEN))
HIDDEN_ENTRY = entry("widget/templates/a.yaml", HIDDEN)
UNREADABLE = {"unreadable": "critical", "oci-artifact": "warning"}


def chart_with(name: str, data: bytes | str = HIDDEN, kind: bytes = tarfile.REGTYPE) -> bytes:
    return tgz(honest_entries(), entry(name, data, kind=kind))


HOSTILE_CHARTS = {
    "a nested archive": (chart_with("widget/charts/part-1.0.0.tgz", DEPENDENCY), {"cannot-show": "warning"}),
    "backslashes": (chart_with("widget\\templates\\a.yaml"), UNREADABLE),
    "a parent directory": (chart_with("widget/docs/../templates/a.yaml"), {"writes-outside": "critical"}),
    "a second top-level directory": (
        chart_with("docs/templates/a.yaml"),
        {"top-directory": "warning", "oci-artifact": "warning"},
    ),
    "a second gzip member": (gzip.compress(honest_entries()) + tgz(HIDDEN_ENTRY), UNREADABLE),
    "an unknown entry type": (chart_with("widget/templates/a.yaml", kind=b"Z"), UNREADABLE),
    "a second entry for one path": (
        chart_with("widget/templates/shown.yaml"),
        {"duplicate-names": "critical"},
    ),
}


@pytest.mark.parametrize("trick", HOSTILE_CHARTS)
def test_the_review_warns_about_a_chart_in_which_helm_finds_a_hidden_template(team: Team, trick: str) -> None:
    chart, warnings = HOSTILE_CHARTS[trick]
    assert HIDDEN.strip() in request_and_render(team, chart).values()
    assert team.warnings() == warnings


@pytest.mark.parametrize(
    "chart",
    [
        hide_in_gzip(tar(honest_entries()), tar(honest_entries(), HIDDEN_ENTRY)),
        gzip.compress(tar(honest_entries()) + tar(HIDDEN_ENTRY)),
    ],
    ids=["in the gzip header", "after the end"],
)
def test_helm_ignores_a_second_archive_and_the_review_refuses_it(team: Team, chart: bytes) -> None:
    assert request_and_render(team, chart) == {"templates/shown.yaml": template("shown").strip()}
    assert team.warnings() == UNREADABLE
