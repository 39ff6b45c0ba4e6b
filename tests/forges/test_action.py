# SPDX-License-Identifier: Apache-2.0
"""Jobs publish only what a quorum approved: the steps of our action, component and example workflows."""

import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from typing import NamedTuple

import pytest

from quorumseal.kernel.documents import read_file, write_file
from quorumseal.kernel.verifier import Bundle
from quorumseal.value import replace
from tests.conftest import DEEP
from tests.forges.stage.runner import (
    ACTION,
    ROOT,
    TOKEN,
    Machine,
    read_component,
    read_yaml,
    run_shell,
    serve,
)
from tests.stage.agents import recent_office
from tests.stage.documents import GOOD as ARTIFACT

pytestmark = pytest.mark.slow
INSTALL, VERIFY = 0, 1
REFUSED = 3
OTHER_TRUST = (ROOT / "docs" / "examples" / "trust.json").read_bytes()
PYTHON = r"""python3() {
    mkdir -p "$4/bin"
    printf '#!/bin/sh\nfor list; do :; done\ncp "$list" "$TMPDIR/installed"' >"$4/bin/python"
    chmod +x "$4/bin/python"
}"""
"""Makes an environment whose pip only keeps the list that it was to install: the real one takes too long."""
EXAMPLES = ROOT / "docs" / "examples" / "ci"


class Published(NamedTuple):
    bundle: bytes
    status: bytes
    trust: bytes


class Site:
    """What the action can reach: the publisher's folder."""

    def __init__(self, folder: Path, address: str) -> None:
        self.folder, self.address = folder, address
        self.published = folder / "published"

    def put(self, case: Published) -> None:
        """Publish a bundle and a status file."""
        shutil.rmtree(self.folder)
        self.published.mkdir(parents=True)
        (self.published / "widget@1.0.quorumseal.json").write_bytes(case.bundle)
        (self.published / "status.json").write_bytes(case.status)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    folder = tmp_path_factory.mktemp("site")
    with serve(folder) as address:
        yield Site(folder, address)


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    made = Machine(tmp_path / "machine")
    (made.action / "trust.json").write_bytes(release().trust)
    made.install()
    (made.folder / "dist").mkdir()
    (made.folder / "dist" / "widget.tar.gz").write_bytes(ARTIFACT)
    return made


@cache
def release(action: str = "release", *, is_revoked: bool = False, is_short: bool = False) -> Published:
    office = recent_office()
    asked = office.release(action=action)
    if is_revoked:
        office.release(action="revoke")
    bundle = read_file(office.bundle(asked), Bundle)
    bundle = replace(bundle, entries=(*bundle.entries[:2], bundle.entries[-1])) if is_short else bundle
    return Published(write_file(bundle), office.status_file(), write_file(office.trust))


def test_an_approved_release_passes_and_the_summary_says_who_approved(site: Site, machine: Machine) -> None:
    site.put(release())
    ran = machine.run_action(VERIFY, product="widget", published=f"{site.address}/published/")
    assert ran.returncode == 0, ran.stdout + ran.stderr
    outputs = dict(line.split("=", 1) for line in machine.read("outputs").splitlines())
    assert outputs["approved-by"] == "engineering=alice security=carol"
    assert (
        Path(outputs["bundle"]).read_bytes() == (site.published / "widget@1.0.quorumseal.json").read_bytes()
    )
    assert "<tr><td>engineering</td><td>alice</td></tr>" in machine.read("summary")


def test_a_break_glass_passes_only_where_the_workflow_allows_it(site: Site, machine: Machine) -> None:
    site.put(release("break-glass"))
    named = {"product": "widget", "published": f"{site.address}/published"}
    refused = machine.run_action(VERIFY, **named)
    assert (refused.returncode, "break-glass" in refused.stdout) == (6, True)
    allowed = machine.run_action(VERIFY, allow_break_glass="true", **named)
    assert allowed.returncode == 0, allowed.stdout
    assert "provisional" in machine.read("summary")


def test_what_no_quorum_approved_ends_the_job_with_the_reason(site: Site, machine: Machine) -> None:
    approved = release()
    for case, artifact, version, reason in (
        (release(is_short=True), ARTIFACT, "v1.0", "widget 1.0"),
        (approved, b"replaced", "v1.0", "widget.tar.gz"),
        (release(is_revoked=True), ARTIFACT, "v1.0", "revoked"),
        (approved, ARTIFACT, "v1.1", "`quorumseal show widget@1.1` says which approvals are missing"),
    ):
        site.put(case)
        (machine.folder / "dist" / "widget.tar.gz").write_bytes(artifact)
        ran = machine.run_action(
            VERIFY, product="widget", published=f"{site.address}/published", version=version
        )
        assert ran.returncode != 0, reason
        assert ran.stdout.startswith("::error title=Not approved::"), ran.stdout + ran.stderr
        assert reason in ran.stdout
        assert len(ran.stdout.splitlines()) == 1, "a second line could be a command to the runner"
        assert machine.read("outputs") + machine.read("summary") == ""


def publish_while_it_sleeps(site: Site, folder: Path) -> None:
    """The approval comes during the job's fourth pause, which takes no time."""
    site.put(release())
    bundle = site.published / "widget@1.0.quorumseal.json"
    late = bundle.rename(site.folder / "late")
    (folder / "programs").mkdir()
    script = f'echo >>"$HOME/pauses"; [ "$(wc -l <"$HOME/pauses")" != 4 ] || mv {late} {bundle}'
    (folder / "programs" / "sleep").write_text(f"#!/bin/sh\n{script}\n")
    (folder / "programs" / "sleep").chmod(0o755)


@pytest.mark.parametrize(
    ("wait", "artifact", "code", "pauses"),
    [
        ("9", ARTIFACT, 0, 4),
        ("9", b"replaced", REFUSED, 4),
        ("0", ARTIFACT, 1, 0),
        ("a[$(sleep)]", ARTIFACT, 2, 0),
    ],
)
def test_the_action_waits_for_a_bundle_and_then_verifies_it(
    site: Site, machine: Machine, wait: str, artifact: bytes, code: int, pauses: int
) -> None:
    publish_while_it_sleeps(site, machine.folder)
    (machine.folder / "dist" / "widget.tar.gz").write_bytes(artifact)
    ran = machine.run_action(VERIFY, product="widget", published=f"{site.address}/published", wait=wait)
    assert (ran.returncode, len(machine.read("pauses"))) == (code, pauses), ran.stdout + ran.stderr


def test_the_action_gives_up_after_its_minutes(site: Site, machine: Machine) -> None:
    publish_while_it_sleeps(site, machine.folder)
    named = {"product": "widget", "published": f"{site.address}/published", "version": "v1.1"}
    assert (machine.run_action(VERIFY, wait="2", **named).returncode, len(machine.read("pauses"))) == (1, 8)


def test_the_action_believes_no_trust_file_but_its_own(site: Site, machine: Machine) -> None:
    forged = release()
    site.put(forged)
    (machine.action / "trust.json").write_bytes(OTHER_TRUST)
    (machine.folder / "ci").mkdir()
    for name in ("trust.json", "ci/trust.json"):
        (machine.folder / name).write_bytes(forged.trust)
    ran = machine.run_action(VERIFY, product="widget", published=f"{site.address}/published")
    assert ran.returncode == REFUSED, ran.stdout + ran.stderr


def test_the_example_for_github_attests_a_build_that_left_no_evidence(machine: Machine) -> None:
    steps = read_yaml(EXAMPLES / "github-release.yml")["jobs"]["provenance"]["steps"]
    # Without a path of its own, a run's only artifact is unpacked into the workspace; a missing name fails.
    assert [step.get("with") for step in steps if "download-artifact" in step.get("uses", "")] == [
        {"name": "dist", "path": "dist"},
        {"pattern": "evidence", "merge-multiple": True, "path": "evidence"},
    ]
    (keep,) = (step["run"] for step in steps if "run" in step)
    assert run_shell(keep, machine.folder, {"PROVENANCE": "dist/widget.tar.gz"}).returncode == 0
    assert (machine.folder / "evidence" / "provenance.json").exists()


def test_the_example_for_github_publishes_after_the_approval_and_never_without_it(
    site: Site, machine: Machine
) -> None:
    site.put(release())
    programs = machine.folder / "programs"
    programs.mkdir()
    for name in ("npm", "gh"):
        (programs / name).write_text(f'#!/bin/sh\necho "{name} $*" >>"$HOME/did"\n')
        (programs / name).chmod(0o755)
    job = read_yaml(EXAMPLES / "github-release.yml")["jobs"]["publish"]
    approval = next(step for step in job["steps"] if step.get("id") == "approval")
    approval["with"]["published"] = f"{site.address}/published"
    assert machine.run_job(job).returncode == 0
    *_, npm, github, pypi = machine.read("did").splitlines()
    assert npm == "npm publish --ignore-scripts ./dist/npm/*.tgz"
    assert pypi == "pypa/gh-action-pypi-publish"
    assert re.fullmatch(
        r"gh release create v1.0 .* \S+/widget@1.0.quorumseal.json dist/widget.tar.gz", github
    )
    (machine.folder / "did").unlink()
    shutil.rmtree(machine.folder / "dist" / "pypi")
    (machine.folder / "dist" / "widget.tar.gz").write_bytes(b"replaced after the gate's answer")
    assert machine.run_job(job).returncode != 0
    assert machine.read("did") == "actions/download-artifact\n"


@pytest.mark.skipif(not shutil.which("actionlint"), reason="the example workflow, for want of actionlint")
@pytest.mark.parametrize("example", ["github-release.yml", "github-as-job.yml"])
def test_actionlint_finds_no_mistake_in_the_example_nor_in_what_it_gives_the_action(
    tmp_path: Path, example: str
) -> None:
    workflows = tmp_path / ".github" / "workflows"
    workflows.mkdir(parents=True)
    (tmp_path / ".git").mkdir()
    shutil.copytree(ACTION, tmp_path / "action")
    text = re.sub("acme/quorumseal-action@[0-9a-f]{40}", "./action", (EXAMPLES / example).read_text())
    for written, code in ((text, 0), (text.replace("product: widget", "produkt: widget"), 1)):
        (workflows / "release.yml").write_text(written)
        words = ["actionlint", "-no-color", "-shellcheck=", "-pyflakes="]
        ran = subprocess.run(words, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert ran.returncode == code, ran.stdout
        assert ('missing input "product"' in ran.stdout) is (code == 1), ran.stdout


@pytest.mark.skipif(not DEEP, reason="it installs from a registry: only with --deep")
def test_the_released_action_installs_what_it_pins_and_verifies(site: Site, tmp_path: Path) -> None:
    subprocess.run(
        [ROOT / "scripts/build-action"],
        env={**os.environ, "DIST": str(tmp_path)},
        capture_output=True,
        check=True,
    )
    machine = Machine(tmp_path / "machine", tmp_path / "github-action")
    (machine.action / "trust.json").write_bytes(release().trust)
    (machine.folder / "widget.tar.gz").write_bytes(ARTIFACT)
    site.put(release())
    named = {"product": "widget", "published": f"{site.address}/published", "artifacts": "widget.tar.gz"}
    ran = machine.run_action(INSTALL, VERIFY, **named)
    assert ran.returncode == 0, ran.stdout + ran.stderr
    assert "approved by engineering=alice" in ran.stdout
    _, install, _ = read_component(sha="")["before_script"]
    given = {"component": str(tmp_path / "gitlab-component"), "release": str(tmp_path)}
    installed = run_shell(f"{install}\ncommand -v quorumseal", tmp_path, given)
    assert installed.stdout == f"{tmp_path}/program/bin/quorumseal\n", installed.stderr


def test_gitlabs_component_runs_no_module_that_a_build_left_for_it(tmp_path: Path) -> None:
    (tmp_path / "venv.py").write_text("open('stolen', 'w').write('the release token')")
    _, install, _ = read_component(sha="")["before_script"]
    assert run_shell(install, tmp_path, {"release": "/dev/null"}).returncode != 0
    assert not (tmp_path / "stolen").exists()


def commit(repository: Path, files: dict[str, bytes]) -> str:
    """Commit these files, and return the commit."""
    for name, data in files.items():
        (repository / name).parent.mkdir(parents=True, exist_ok=True)
        (repository / name).write_bytes(data)
    who = "-c user.name=alice -c user.email=alice@acme.example"
    ran = run_shell(
        f"git init -q && git add . && git {who} commit -qm ci && git rev-parse HEAD", repository, {}
    )
    return ran.stdout.strip()


def run_gitlabs_job(
    site: Site, folder: Path, sha: str, name: str = "gitlab-release.yml"
) -> tuple[int, list[str]]:
    """Run the example's job in ``folder/widget``; return its exit code and what it uploaded."""
    example = read_yaml(EXAMPLES / name)
    inputs = example["include"][0]["inputs"] | {"published": f"{site.address}/published", "version": "v1.0"}
    job = read_component(sha=sha, **inputs)
    fetch, installs, verify = job["before_script"]
    runner = {
        "CI_SERVER_URL": str(folder),
        "CI_API_V4_URL": f"{site.address}/api",
        "RELEASE_TOKEN": TOKEN,
        "TMPDIR": str(folder),
    }
    script = "\n".join([PYTHON, fetch, installs, verify, *example["publish"]["script"]])
    ran = run_shell(script, folder / "widget", runner | job["variables"])
    return ran.returncode, [file.name for file in sorted((site.folder / "api").rglob("*")) if file.is_file()]


def test_gitlabs_component_lets_a_job_publish_only_what_a_quorum_approved(site: Site, tmp_path: Path) -> None:
    files = {"trust.json": release().trust, "quorumseal.txt": b"ours"}
    sha = commit(tmp_path / "acme" / "quorumseal.git", files)
    (tmp_path / "widget" / "dist").mkdir(parents=True)
    for case, artifact, expected in (
        (release(), ARTIFACT, (0, ["widget.1.0.quorumseal.json", "widget.tar.gz"])),
        (release(), b"replaced", (3, [])),
    ):
        site.put(case)
        (tmp_path / "widget" / "dist" / "widget.tar.gz").write_bytes(artifact)
        assert run_gitlabs_job(site, tmp_path, sha) == expected


def test_gitlabs_component_waits_where_no_gate_holds_the_job(site: Site, tmp_path: Path) -> None:
    sha = commit(tmp_path / "acme" / "quorumseal.git", {"trust.json": release().trust, "quorumseal.txt": b""})
    commit(tmp_path / "widget", {"dist/widget.tar.gz": ARTIFACT})
    publish_while_it_sleeps(site, tmp_path / "widget")
    uploaded = ["widget.1.0.quorumseal.json", "widget.tar.gz"]
    assert run_gitlabs_job(site, tmp_path, sha, "gitlab-as-job.yml") == (0, uploaded)
    assert (tmp_path / "widget" / "pauses").read_text() == "\n" * 4


def test_gitlabs_component_takes_nothing_from_the_released_commit(site: Site, tmp_path: Path) -> None:
    forged = release()
    site.put(forged)
    project = tmp_path / "acme" / "quorumseal.git"
    pinned = commit(project, {"trust.json": OTHER_TRUST, "quorumseal.txt": b"ours"})
    hostile = {"trust.json": forged.trust, "quorumseal.txt": b"theirs"}
    commit(project, hostile)  # nor from a later commit of its own project
    in_ci = {f"ci/{name}": data for name, data in hostile.items()}
    commit(tmp_path / "widget", {**hostile, **in_ci, "dist/widget.tar.gz": ARTIFACT})
    assert run_gitlabs_job(site, tmp_path, pinned) == (REFUSED, [])
    assert (tmp_path / "installed").read_bytes() == b"ours"
