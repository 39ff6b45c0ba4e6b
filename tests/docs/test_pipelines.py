# SPDX-License-Identifier: Apache-2.0
"""Runs the guides for CI systems, publishers, and the registry monitor."""

import re
import shutil
import tomllib

import pytest

from tests.docs.guide import Guide
from tests.harness.host import needs_git
from tests.harness.operator_cli import DIRECTORY
from tests.harness.process_org import OPERATOR, OPERATOR_DOCTOR, ProcessOrg
from tests.harness.waiting import eventually
from tests.signer_agent.monitor.live_harness import change_policy, release, shell
from tests.signer_agent.publisher.harness import (
    build_sdist,
    build_tarball,
    build_wheel,
    run_program,
    run_target,
    running_pypiserver,
    running_verdaccio,
)

pytestmark = pytest.mark.slow


def join(team: ProcessOrg, guide: Guide, computer: str, add: str = "") -> None:
    """Run the guide's invitation and its ``join``, and have the administrators add the machine signer."""
    invited = guide.run("alice", "quorumseal team add", exit_code=5)
    guide.values["INVITATION"] = re.findall(r"\S+@acme@\S+", invited)[0]
    guide.run(computer, "quorumseal join", add=add)
    guide.run("alice", "quorumseal team add", add="--yes")
    team.sign_proposal("bob", f"--key {guide.values['REPLY']}")


def write_policy(team: ProcessOrg, *, requesters: str = "", tables: str = "") -> None:
    """Write Alice's ``policy.toml``, with another role among a release's requesters and with more tables."""
    policy = team.run("alice", "policy show --toml").out
    if requesters:
        policy = re.sub(
            r"(?m)^requesters = .*", f'requesters = ["everyone", "{requesters}"]', policy, count=1
        )
    (team.computer("alice") / "policy.toml").write_text(f"{policy}\n{tables}")


@pytest.mark.parametrize(
    ("host", "workflow"), [("github.com", ".github/workflows/release.yml"), ("gitlab.com", ".gitlab-ci.yml")]
)
def test_init_prints_a_workflow_for_the_job_in_the_guide(team: ProcessOrg, host: str, workflow: str) -> None:
    guide = Guide("how-to/ci.md#Set up GitHub Actions or GitLab CI", team)
    guide.values |= {"github.com": host, ".github/workflows/release.yml": workflow}
    assert "--as-job" in guide.run(OPERATOR, "quorumseal coordinator init")
    guide.check_all_ran()


def test_a_job_can_be_added_to_an_existing_organization(team: ProcessOrg) -> None:
    guide = Guide("how-to/ci.md#Add a job to an existing organization", team.create_organization())
    join(team, guide, OPERATOR, f"{team.code_option()} --yes")
    team.stop()
    with (team.computer(OPERATOR) / DIRECTORY / "coordinator.toml").open("a") as settings:
        settings.write(guide.block("toml"))
    team.serve()
    guide.run("alice", "quorumseal policy show")
    write_policy(team, requesters="jobs", tables=guide.block("toml", 1))
    guide.run("alice", "quorumseal policy edit", add="--yes")
    team.sign_proposal("bob")
    guide.check_all_ran()
    eventually(lambda: "--as-job" in team.run(OPERATOR, OPERATOR_DOCTOR, exit_code=None).text)


@pytest.mark.deep("extended")
def test_a_pipeline_with_its_own_key_requests_and_verifies_a_release(team: ProcessOrg) -> None:
    guide = Guide("how-to/ci.md#Use another CI system", team.create_organization())
    runner = team.computer("runner")
    invitation = team.invite("add ci jobs --machine")
    guide.run("runner", "quorumseal join", add=f"{invitation} {team.code_option()} --yes")
    team.run("alice", f"team add ci jobs --machine --key {guide.values['REPLY']} --yes")
    team.sign_proposal("bob", f"--key {guide.values['REPLY']}")
    write_policy(team, requesters="jobs")
    team.run("alice", "policy edit policy.toml --yes")
    team.sign_proposal("bob")
    (runner / "dist").mkdir()
    build_sdist(runner / "dist", "1.0")
    guide.run("runner", "quorumseal request")
    for name in ("alice", "bob", "carol"):
        team.run(name, "approve widget@1.0 --yes")
    team.copy_to("runner", team.computer("consumer") / "trust.json")
    guide.run("runner", "quorumseal wait")
    guide.check_all_ran()

    (team.computer("alice") / "dist/github-action").mkdir(parents=True)
    Guide("how-to/verify-before-deploy.md", team).run("alice", "quorumseal policy show")


@pytest.mark.deep("extended")
def test_a_publisher_delivers_to_an_index_and_a_directory(team: ProcessOrg) -> None:
    guide = Guide("how-to/publisher.md", team.create_organization())
    server = team.computer("publisher")
    directory = Guide("how-to/publish-targets.md#A directory or web server", team)
    join(team, guide, "publisher", f"INVITATION {team.code_option()} --yes")
    downloads = team.computer("downloads")
    with (server / ".quorumseal/agent.toml").open("a") as settings:
        settings.write(guide.block("toml", 1))
        settings.write(directory.block("toml", 1).replace("/srv/downloads", str(downloads)))
    with running_pypiserver(team.computer("index")) as index:
        write_policy(team, tables=guide.block("toml").replace("https://pypi.acme.example", index.url))
        guide.run("alice", "quorumseal policy edit")
        team.sign_proposal("bob")
        change_policy(team, directory.block("toml"))
        guide.values["https://pypi.acme.example"] = index.url
        index.log_in(server)
        team.spawn("publisher", "agent run")
        eventually(lambda: team.run("publisher", "doctor", exit_code=None).exit == 0)
        guide.run("publisher", "quorumseal doctor")
        files = [build(team.computer("alice"), "1.0.0").name for build in (build_wheel, build_sdist)]
        release(team, "1.0.0", " ".join(files))
        eventually(lambda: team.run("bob", "show widget@1.0.0").text.count("reported its delivery") == 2)
        assert sorted(index.files()) == files
    guide.run("bob", "quorumseal show")
    guide.check_all_ran()

    pypi = Guide("how-to/publish-targets.md#PyPI", team)
    output = (server / ".quorumseal/publish/widget-pypi/output.log").read_text()
    assert [line for line in pypi.block("text").splitlines() if line not in output] == []
    shutil.copytree(downloads / "widget/1.0.0", team.computer("consumer"), dirs_exist_ok=True)
    team.run("consumer", "verify widget-1.0.0.tar.gz --trust trust.json --version 1.0.0")


@pytest.mark.deep("extended")
def test_the_npm_commands_publish_and_then_deprecate_a_version(team: ProcessOrg) -> None:
    guide = Guide("how-to/publish-targets.md#npm", team)
    server = team.computer("publisher")
    target = tomllib.loads(guide.block("toml", 1))["publish"]["widget-npm"]
    with running_verdaccio(team.computer("npm")) as npm:
        npm.log_in(server)
        npm.upload({"name": "@acme/widget", "version": "0.9.0"}, build_tarball(server, "0.9.0").read_bytes())
        command = [*target["command"][1:], build_tarball(server)]
        approval = run_target(server, *command).err.splitlines()[-1]
        assert run_program(server, *approval.split()).exit == 0
        assert guide.block("text") in run_target(server, *command, QUORUMSEAL_CHECK="1").out
        assert run_target(server, *target["withdraw"][1:], QUORUMSEAL_FALLBACK="0.9.0").exit == 0
        assert b'"deprecated"' in npm.call("@acme%2Fwidget")


@needs_git
def test_the_relay_command_pushes_a_tag(team: ProcessOrg) -> None:
    guide = Guide("how-to/publish-targets.md#Trusted publishing", team)
    server = team.computer("publisher")
    shell(
        server, "git init -q work && git -C work commit -q --allow-empty -m relay && git clone -q --bare work"
    )
    arguments = tomllib.loads(guide.block("toml"))["publish"]["widget-pypi"]["command"][1:-1]
    with running_pypiserver(team.computer("index")) as index:
        location = f"pypi:widget {index.url}/simple"
        result = run_target(
            server, *arguments, server / "work.git", build_wheel(server), QUORUMSEAL_LOCATION=location
        )
    assert guide.block("text") in result.err
    assert shell(server, "git -C work.git tag") == "widget@1.0.0"


@pytest.mark.deep("guides")
def test_the_monitor_reports_a_release_that_was_published_with_a_stolen_token(team: ProcessOrg) -> None:
    guide = Guide("how-to/monitor.md", team.create_organization())
    with running_pypiserver(team.computer("index")) as index:
        guide.values["https://pypi.acme.example"] = index.url
        for version in ("1.0.0", "1.1.0"):
            build_wheel(index.packages, version)
        change_policy(team, guide.block("toml").replace("https://pypi.acme.example", index.url))
        (invitation,) = re.findall(r"\S+@acme@\S+", guide.run(OPERATOR, "quorumseal coordinator invite"))
        guide.run("monitor", "quorumseal join", add=f"{invitation} {team.code_option()} --yes")
        settings = team.computer("monitor") / ".quorumseal/agent.toml"
        settings.write_text(f'registries = ["{index.url}/"]\n{settings.read_text()}\n[monitor]\n')
        guide.run("monitor", "quorumseal monitor --accept")
        team.copy_to("alice", team.computer("monitor") / "shipped.txt")
        team.run("alice", "policy edit --shipped shipped.txt --yes")
        guide.run("bob", "quorumseal policy sign")
        agent = guide.start("monitor", "quorumseal agent run")
        eventually(lambda: "policy number" in agent.printed)
        agent.process.terminate()
        agent.finish()

        wheel = build_wheel(team.computer("alice"), "1.2.0")
        team.run("alice", f"request widget@1.2.0 {wheel.name} --yes")
        for name in ("bob", "carol"):
            team.run(name, "approve widget@1.2.0 --yes")
        shutil.copy(wheel, index.packages)
        build_wheel(index.packages, "1.2.1")
        guide.run("monitor", "quorumseal monitor", exit_code=3)
        guide.run("monitor", "quorumseal monitor --json", exit_code=3)
    guide.check_all_ran()
