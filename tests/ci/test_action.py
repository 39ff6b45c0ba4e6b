# SPDX-License-Identifier: Apache-2.0
"""Jobs publish only what a quorum approved: the steps of our action and example workflows."""

import json
import re
import shutil
import subprocess
from collections.abc import Iterator
from datetime import timedelta
from functools import cache
from pathlib import Path
from typing import NamedTuple

import pytest

from quorumseal.frozen import replace
from quorumseal.kernel.documents import read_file, write_file
from quorumseal.kernel.trust_file import TrustFile, read_trust
from quorumseal.kernel.verifier import Bundle
from quorumseal.rules.bundle_builder import bundle_name
from tests.ci.harness.runner import (
    ACTION,
    ROOT,
    TOKEN,
    FakeRunner,
    put_program,
    read_yaml,
    run_on_act,
    run_shell,
    serve,
)
from tests.harness.documents import DAY, HOUR
from tests.harness.documents import GOOD as ARTIFACT
from tests.harness.grpc_org import now
from tests.harness.in_memory_org import SETTINGS, InMemoryOrg, witnessed_log
from tests.harness.web import QuietHandler, http_server, page, serving
from tests.verifier_go.programs import run

pytestmark = pytest.mark.slow
REFUSED = 3
EXAMPLES = ROOT / "docs" / "examples" / "ci"


def demanding(trust: TrustFile) -> bytes:
    return write_file(replace(trust, status_required=True, max_witnessed_age=4 * HOUR))


OTHER_TRUST = demanding(read_trust((ROOT / "docs" / "examples" / "keys/trust.json").read_bytes()))


class Published(NamedTuple):
    bundle: bytes
    status: bytes
    trust: bytes
    name: str = "widget@1.0.quorumseal.json"


class Site:
    """The vendor's directory, from which the action downloads bundles."""

    def __init__(self, directory: Path, address: str) -> None:
        self.directory = directory
        self.address = address
        self.published = directory / "published"

    def put(self, case: Published) -> None:
        """Publish a bundle and a status file."""
        shutil.rmtree(self.directory)
        self.published.mkdir(parents=True)
        (self.published / case.name).write_bytes(case.bundle)
        (self.published / "status.json").write_bytes(case.status)


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    directory = tmp_path_factory.mktemp("site")
    with serve(directory) as address:
        yield Site(directory, address)


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return the directory with the action as it is released, built only for this platform."""
    directory = tmp_path_factory.mktemp("built")
    target = "/".join(run("go", "env", "GOHOSTOS", "GOHOSTARCH").split())
    run(ROOT / "deploy/github-action/build", target, DIST=str(directory))
    return directory


@pytest.fixture
def machine(built: Path, tmp_path: Path) -> FakeRunner:
    made = FakeRunner(tmp_path / "machine", built / "github-action")
    (made.action / "trust.json").write_bytes(release().trust)
    (made.directory / "dist").mkdir()
    (made.directory / "dist" / "widget.tar.gz").write_bytes(ARTIFACT)
    return made


@cache
def release(action: str = "release", *, is_revoked: bool = False, is_short: bool = False) -> Published:
    org = InMemoryOrg(at=now() - HOUR)
    asked = org.release(action=action)
    if is_revoked:
        org.release(action="revoke")
    bundle = read_file(org.bundle(asked), Bundle)
    bundle = replace(bundle, entries=(*bundle.entries[:2], bundle.entries[-1])) if is_short else bundle
    name = bundle_name(org.ceremony_state_of(asked))
    return Published(write_file(bundle), org.status_file(), demanding(org.trust), name)


def test_an_approved_release_passes_and_the_summary_says_who_approved(
    site: Site, machine: FakeRunner
) -> None:
    site.put(release())
    ran = machine.run_action(product="widget", published=f"{site.address}/published/")
    assert ran.returncode == 0, ran.stdout + ran.stderr
    outputs = dict(line.split("=", 1) for line in machine.read("outputs").splitlines())
    assert outputs["approved-by"] == "engineering=alice security=carol"
    assert (
        Path(outputs["bundle"]).read_bytes() == (site.published / "widget@1.0.quorumseal.json").read_bytes()
    )
    assert "<tr><td>engineering</td><td>alice</td></tr>" in machine.read("summary")


def test_a_break_glass_release_passes_only_if_the_workflow_allows_it(site: Site, machine: FakeRunner) -> None:
    site.put(release("break-glass"))
    named = {"product": "widget", "published": f"{site.address}/published"}
    assert machine.run_action(**named).returncode == 5
    allowed = machine.run_action(allow_break_glass="true", **named)
    assert allowed.returncode == 0, allowed.stdout
    assert "emergency approval" in machine.read("summary")

    site.put(release("break-glass")._replace(name=release().name))  # A mirror can choose the name.
    refused = machine.run_action(**named)
    assert refused.returncode == 6
    assert "break-glass" in refused.stdout


def test_a_regular_bundle_is_preferred_to_an_emergencys(site: Site, machine: FakeRunner) -> None:
    site.put(release())
    (site.published / release("break-glass").name).write_bytes(release("break-glass").bundle)
    ran = machine.run_action(
        product="widget", published=f"{site.address}/published", allow_break_glass="true"
    )
    assert ran.returncode == 0, ran.stdout
    assert "widget 1.0: approved" in machine.read("summary")


@pytest.mark.parametrize(
    "failure",
    [
        pytest.param([], id="no answer"),
        pytest.param([b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{"], id="half an answer"),
        pytest.param(page(b"busy", 503, "Retry-After: 3600"), id="busy for an hour"),
    ],
)
def test_a_servers_brief_failure_does_not_select_the_emergencys_bundle(
    machine: FakeRunner, failure: list[bytes]
) -> None:
    regular = release()
    emergency = release("break-glass")
    files = {regular.name: regular.bundle, emergency.name: emergency.bundle, "status.json": regular.status}
    failures = [failure] * 4

    def answer(request: str) -> list[bytes]:
        name = request.split()[1].removeprefix("/")
        if name == regular.name and failures:
            return failures.pop()
        return page(files[name])

    with serving(answer) as address:
        ran = machine.run_action(product="widget", published=f"http://{address}", allow_break_glass="true")
    assert ran.returncode == 0, ran.stdout
    assert "widget 1.0: approved" in machine.read("summary")


def test_the_action_finds_an_emergency_in_a_bucket_that_forbids_missing_files(machine: FakeRunner) -> None:
    emergency = release("break-glass")
    files = {emergency.name: emergency.bundle, "status.json": emergency.status}

    def answer(request: str) -> list[bytes]:
        name = request.split()[1].removeprefix("/")
        return page(files[name]) if name in files else page(b"AccessDenied", 403)

    with serving(answer) as address:
        ran = machine.run_action(product="widget", published=f"http://{address}", allow_break_glass="true")
    assert ran.returncode == 0, ran.stdout
    assert "emergency approval" in machine.read("summary")


def test_an_allowed_emergency_is_refused_after_its_revocation(site: Site, machine: FakeRunner) -> None:
    site.put(release("break-glass", is_revoked=True))
    ran = machine.run_action(
        product="widget", published=f"{site.address}/published", allow_break_glass="true"
    )
    assert ran.returncode == 4, ran.stdout


def test_an_unapproved_modified_or_revoked_release_fails_the_job_with_the_reason(
    site: Site, machine: FakeRunner
) -> None:
    approved = release()
    for case, artifact, version, reason in (
        (release(is_short=True), ARTIFACT, "v1.0", "widget 1.0%0A✗ Do not use dist"),
        (approved, b"replaced", "v1.0", "widget.tar.gz"),
        (release(is_revoked=True), ARTIFACT, "v1.0", "revoked"),
        (approved, ARTIFACT, "v1.1", "approvals are missing, run `quorumseal show widget@1.1`"),
        (approved, ARTIFACT, "v1%0A\r\n::warning::", "widget 1%250A%0D%0A::warning::"),
    ):
        site.put(case)
        (machine.directory / "dist" / "widget.tar.gz").write_bytes(artifact)
        ran = machine.run_action(product="widget", published=f"{site.address}/published", version=version)
        assert ran.returncode != 0, reason
        assert ran.stdout.startswith("::error title=Not approved::"), ran.stdout + ran.stderr
        assert reason in ran.stdout
        assert len(ran.stdout.splitlines()) == 1, "a second line could be a command to the runner"
        assert machine.read("outputs") + machine.read("summary") == ""


@pytest.mark.parametrize(("prefix", "tag", "code"), [("w/v", "w/v1.0", 0), ("", "v1.0", 5), ("?", "v1.0", 5)])
def test_the_action_removes_only_the_literal_tag_prefix(
    site: Site, machine: FakeRunner, prefix: str, tag: str, code: int
) -> None:
    site.put(release())
    published = f"{site.address}/published"
    ran = machine.run_action(product="widget", published=published, version=tag, tag_prefix=prefix)
    assert ran.returncode == code, ran.stdout


@pytest.mark.deep("act")
@pytest.mark.skipif(not shutil.which("act"), reason="the action on a real runner, for lack of act")
class TestOnAct:
    """Runs the action on a workflow runner that we did not write."""

    @pytest.mark.parametrize(("tag", "inputs"), [("v1.0", {}), ("widget-v1.0", {"tag-prefix": "widget-v"})])
    def test_the_next_step_gets_the_bundle_and_the_approvers(
        self, site: Site, machine: FakeRunner, tag: str, inputs: dict[str, str]
    ) -> None:
        site.put(release())
        ran = run_on_act(machine, tag, {"published": f"{site.address}/published", **inputs})

        assert ran.returncode == 0, ran.stdout + ran.stderr
        assert machine.read("deployed") == "engineering=alice security=carol\n"
        assert machine.read("bundle") == release().bundle.decode()

    @pytest.mark.parametrize(
        ("artifact", "is_revoked", "reason"),
        [(b"replaced", False, "widget.tar.gz"), (ARTIFACT, True, "revoked")],
    )
    def test_a_changed_or_revoked_release_stops_the_job(
        self, site: Site, machine: FakeRunner, artifact: bytes, is_revoked: bool, reason: str
    ) -> None:
        site.put(release(is_revoked=is_revoked))
        (machine.directory / "dist" / "widget.tar.gz").write_bytes(artifact)
        ran = run_on_act(machine, "v1.0", {"published": f"{site.address}/published"})

        assert ran.returncode != 0
        assert "Do not use" in ran.stdout
        assert reason in ran.stdout
        assert machine.read("deployed") == ""


def publish_while_it_sleeps(site: Site, directory: Path, action: str = "release") -> None:
    """The approval comes during the job's fourth pause of 15 seconds, which takes no time."""
    site.put(release(action))
    bundle = site.published / release(action).name
    late = bundle.rename(site.directory / "late")
    script = f'echo >>"$HOME/pauses"; [ "$(wc -l <"$HOME/pauses")" != 4 ] || mv {late} {bundle}'
    put_program(directory, "sleep", f'[ "$1" = 15 ] || exit 0; {script}')


@pytest.mark.parametrize(
    ("wait", "artifact", "code", "pauses"),
    [
        ("9", ARTIFACT, 0, 4),
        ("9", b"replaced", REFUSED, 4),
        ("0", ARTIFACT, 5, 0),
        ("a[$(sleep)]", ARTIFACT, 2, 0),
    ],
)
def test_the_action_waits_for_a_bundle_and_then_verifies_it(
    site: Site, machine: FakeRunner, wait: str, artifact: bytes, code: int, pauses: int
) -> None:
    publish_while_it_sleeps(site, machine.directory)
    (machine.directory / "dist" / "widget.tar.gz").write_bytes(artifact)
    ran = machine.run_action(product="widget", published=f"{site.address}/published", wait=wait)
    assert ran.returncode == code, ran.stdout + ran.stderr
    assert len(machine.read("pauses")) == pauses, ran.stdout + ran.stderr


@pytest.mark.parametrize("action", ["release", "break-glass"])
def test_the_action_waits_for_either_bundle_if_emergencies_are_allowed(
    site: Site, machine: FakeRunner, action: str
) -> None:
    publish_while_it_sleeps(site, machine.directory, action)
    named = {"product": "widget", "published": f"{site.address}/published", "allow_break_glass": "true"}
    assert machine.run_action(wait="9", **named).returncode == 0
    assert len(machine.read("pauses")) == 4


def test_the_action_stops_waiting_for_a_bundle_after_its_timeout(site: Site, machine: FakeRunner) -> None:
    publish_while_it_sleeps(site, machine.directory)
    named = {"product": "widget", "published": f"{site.address}/published", "version": "v1.1"}
    assert machine.run_action(wait="2", **named).returncode == 5
    assert len(machine.read("pauses")) == 8


def test_the_action_ignores_trust_files_in_the_workspace(site: Site, machine: FakeRunner) -> None:
    forged = release()
    site.put(forged)
    (machine.action / "trust.json").write_bytes(OTHER_TRUST)
    (machine.directory / "ci").mkdir()
    for name in ("trust.json", "ci/trust.json"):
        (machine.directory / name).write_bytes(forged.trust)
    ran = machine.run_action(product="widget", published=f"{site.address}/published")
    assert ran.returncode == REFUSED, ran.stdout + ran.stderr


@pytest.mark.parametrize(
    ("strict", "lax"), [(b"true", b"false"), (b":14400", b":14401"), (b":14400", b":144000")]
)
def test_the_action_refuses_a_trust_file_that_does_not_require_a_fresh_status_file(
    site: Site, machine: FakeRunner, strict: bytes, lax: bytes
) -> None:
    site.put(release())
    (machine.action / "trust.json").write_bytes(release().trust.replace(strict, lax))
    ran = machine.run_action(product="widget", published=f"{site.address}/published")
    assert ran.returncode == 2, ran.stdout
    assert '"status_required": true and "max_witnessed_age_seconds": 14400' in ran.stdout


@pytest.mark.parametrize(("max_age", "code"), [(30 * DAY, 2), (4 * HOUR, 7)], ids=["default", "four hours"])
def test_the_action_refuses_a_status_from_before_a_revocation(
    site: Site, machine: FakeRunner, max_age: timedelta, code: int
) -> None:
    org = InMemoryOrg(at=now() - 5 * DAY)
    bundle = org.bundle(org.release())
    old_status = org.status_file()
    org.release(action="revoke")
    site.put(Published(bundle, old_status, b""))
    trust = replace(org.trust, status_required=True, max_witnessed_age=max_age)
    (machine.action / "trust.json").write_bytes(write_file(trust))
    assert machine.run_action(product="widget", published=f"{site.address}/published").returncode == code


@pytest.mark.parametrize(("witness", "code"), [("ci", 0), ("alice", 7)], ids=["machine", "person"])
def test_a_job_that_runs_hours_after_the_approval_needs_a_machine_witness(
    site: Site, machine: FakeRunner, witness: str, code: int
) -> None:
    org = InMemoryOrg(at=now() - 7 * HOUR, log=witnessed_log("alice" if witness == "alice" else "alice ci"))
    bundle = org.bundle(org.release())
    for _ in range(6):
        org.wait(HOUR)
        org.cosign_checkpoint(witness)
    site.put(Published(bundle, org.status_file(), b""))
    (machine.action / "trust.json").write_text(json.dumps(json.loads(demanding(org.trust)), indent=2))
    ran = machine.run_action(product="widget", published=f"{site.address}/published")
    assert ran.returncode == code, ran.stdout
    assert ("add one to members under [witnesses]" in ran.stdout) == (code != 0)


def test_the_action_refuses_a_demo_whatever_its_bundles_notes_say(site: Site, machine: FakeRunner) -> None:
    org = InMemoryOrg(at=now() - HOUR, notes=replace(SETTINGS, demo=True).to_json())
    bundle = read_file(org.bundle(org.release()), Bundle)
    bundle = replace(bundle, notes={"policy": {"payload": "e30="}})
    site.put(Published(write_file(bundle), org.status_file(), b""))
    (machine.action / "trust.json").write_bytes(demanding(org.trust))
    ran = machine.run_action(product="widget", published=f"{site.address}/published")
    assert ran.returncode == REFUSED, ran.stdout
    assert "widget 1.0 is a demo" in ran.stdout, ran.stdout


def test_the_action_refuses_a_verifier_that_does_not_match_its_pinned_digest(
    site: Site, machine: FakeRunner
) -> None:
    site.put(release())
    (program,) = machine.action.glob("quorumseal-verify-*")
    program.write_text("#!/bin/sh\n")
    ran = machine.run_action(product="widget", published=f"{site.address}/published")
    assert ran.returncode == 2, ran.stdout
    assert "does not match its digest in SHA256SUMS" in ran.stdout, ran.stdout


@pytest.mark.parametrize(
    "name", ["PRODUCT", "VERSION", "PUBLISHED", "ARTIFACTS", "ALLOW_BREAK_GLASS", "WAIT"]
)
def test_the_script_names_a_variable_that_is_not_set(site: Site, machine: FakeRunner, name: str) -> None:
    site.put(release())
    variables = {"PRODUCT": "widget", "VERSION": "1.0", "PUBLISHED": f"{site.address}/published"}
    variables |= {"ARTIFACTS": "dist", "ALLOW_BREAK_GLASS": "false", "WAIT": "0"}

    ran = run_shell(f"unset {name}; bash '{machine.action}/verify.sh' . 2>&1", machine.directory, variables)

    assert ran.returncode == 2
    assert ran.stdout == f"Nothing was verified, because the environment variable {name} is not set.\n"


def test_the_action_needs_no_python(site: Site, machine: FakeRunner) -> None:
    site.put(release())
    for name in ("python", "python3", "quorumseal", "jq", "go"):
        put_program(machine.directory, name, "exit 127")
    assert machine.run_action(product="widget", published=f"{site.address}/published").returncode == 0


def test_the_example_for_github_attests_a_build_that_left_no_evidence(machine: FakeRunner) -> None:
    steps = read_yaml(EXAMPLES / "github-release.yml")["jobs"]["provenance"]["steps"]
    # Without a path of its own, a run's only artifact is unpacked into the workspace; a missing name fails.
    assert [step.get("with") for step in steps if "download-artifact" in step.get("uses", "")] == [
        {"name": "dist", "path": "dist"},
        {"pattern": "evidence", "merge-multiple": True, "path": "evidence"},
    ]
    (keep,) = (step["run"] for step in steps if "run" in step)
    assert run_shell(keep, machine.directory, {"PROVENANCE": "dist/widget.tar.gz"}).returncode == 0
    assert (machine.directory / "evidence" / "provenance.json").exists()


def test_the_example_for_github_publishes_after_the_approval_and_never_without_it(
    site: Site, machine: FakeRunner
) -> None:
    site.put(release())
    for name in ("node", "npm", "gh"):
        put_program(machine.directory, name, f'echo "{name} $*" >>"$HOME/did"')
    job = read_yaml(EXAMPLES / "github-release.yml")["jobs"]["publish"]
    approval = next(step for step in job["steps"] if step.get("id") == "approval")
    approval["with"]["published"] = f"{site.address}/published"
    assert machine.run_job(job).returncode == 0
    *_, npm, github, pypi = machine.read("did").splitlines()
    assert npm == "npm publish --ignore-scripts --access public ./dist/npm/*.tgz"
    assert pypi == "pypa/gh-action-pypi-publish"
    assert re.fullmatch(
        r"gh release create v1.0 .* \S+/widget@1.0.quorumseal.json dist/widget.tar.gz", github
    )
    (machine.directory / "did").unlink()
    shutil.rmtree(machine.directory / "dist" / "pypi")
    (machine.directory / "dist" / "widget.tar.gz").write_bytes(b"replaced after the approval")
    assert machine.run_job(job).returncode != 0
    assert machine.read("did") == "actions/download-artifact\n"


@pytest.mark.skipif(not shutil.which("actionlint"), reason="the example workflow, for lack of actionlint")
@pytest.mark.parametrize("example", ["github-release.yml"])
def test_the_github_example_and_its_action_inputs_pass_actionlint(tmp_path: Path, example: str) -> None:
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


def run_gitlab_job(site: Site, machine: FakeRunner, artifact: bytes) -> tuple[int, list[str]]:
    """Run the script of the GitLab example in an empty workspace.  Return its exit code and its uploads."""
    built = site.directory / "api/projects/acme/widget/jobs/artifacts/v1.0/raw/dist"
    built.mkdir(parents=True)
    (built / "widget.tar.gz").write_bytes(artifact)
    shutil.rmtree(machine.directory / "dist")
    job = read_yaml(EXAMPLES / "gitlab-verify.yml")["publish"]
    variables = job["variables"] | {
        "PUBLISHED": f"{site.address}/published",
        "CI_API_V4_URL": f"{site.address}/api",
        "CI_COMMIT_TAG": "v1.0",
        "CI_JOB_TOKEN": TOKEN,
        "RELEASE_TOKEN": TOKEN,
    }
    script = "\n".join(job["script"]).replace("/opt/quorumseal", str(machine.action))
    ran = run_shell(script, machine.directory, variables)
    uploads = (site.directory / "api/projects/acme%2Freleases").rglob("*")
    return ran.returncode, sorted(file.name for file in uploads if file.is_file())


@pytest.mark.parametrize(
    ("artifact", "is_revoked", "expected"),
    [
        (ARTIFACT, False, (0, ["widget.1.0.quorumseal.json", "widget.tar.gz"])),
        (b"replaced", False, (REFUSED, [])),
        (ARTIFACT, True, (4, [])),
    ],
    ids=["approved", "replaced", "revoked"],
)
def test_the_example_for_gitlab_publishes_only_what_a_quorum_approved(
    site: Site, machine: FakeRunner, artifact: bytes, is_revoked: bool, expected: tuple[int, list[str]]
) -> None:
    site.put(release(is_revoked=is_revoked))
    assert run_gitlab_job(site, machine, artifact) == expected


def test_the_example_for_gitlab_sends_no_token_to_the_target_of_a_redirect(tmp_path: Path) -> None:
    storage_requests: list[str] = []

    class Storage(QuietHandler):
        def do_GET(self) -> None:
            storage_requests.append(f"{self.path} {self.headers}")
            self.send_response(200)
            self.send_header("Content-Length", str(len(ARTIFACT)))
            self.end_headers()
            self.wfile.write(ARTIFACT)

    class GitLab(QuietHandler):
        def do_GET(self) -> None:
            self.send_response(302)
            self.send_header("Location", f"{storage}/file?expires=1&signature=a%2Fb")
            self.send_header("Content-Length", "0")
            self.end_headers()

    job = read_yaml(EXAMPLES / "gitlab-verify.yml")["publish"]
    with http_server(Storage) as storage, http_server(GitLab) as gitlab:
        variables = {"CI_API_V4_URL": gitlab, "CI_COMMIT_TAG": "v1.0", "CI_JOB_TOKEN": TOKEN}
        run_shell(job["script"][0], tmp_path, job["variables"] | variables)

    assert (tmp_path / "dist/widget.tar.gz").read_bytes() == ARTIFACT
    (request,) = storage_requests
    assert request.startswith("/file?expires=1&signature=a%2Fb ")
    assert TOKEN not in request


def test_the_example_for_gitlab_waits_for_the_approval(site: Site, machine: FakeRunner) -> None:
    publish_while_it_sleeps(site, machine.directory)
    assert run_gitlab_job(site, machine, ARTIFACT)[0] == 0
    assert len(machine.read("pauses")) == 4
