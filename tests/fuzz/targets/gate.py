# SPDX-License-Identifier: Apache-2.0
"""What a forge answers about an environment's protection, and about a job from its list to its release."""

import json
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final
from unittest.mock import patch

from quorumseal.proofs.strict_json.values import digest_of
from quorumseal.refusal import Refusal, require
from quorumseal_addons.forges.clients import archive
from quorumseal_addons.forges.clients.github import GitHub
from quorumseal_addons.forges.clients.gitlab import GitLab
from quorumseal_addons.forges.held_job import Forge, GuardedJob, HeldError, Protection, RejectedError
from quorumseal_addons.forges.pipeline_job import write_pipeline_job
from tests.fuzz.target import Target, check_honest, refusing
from tests.fuzz.targets.exchanges import NEXT, body_of, listening, ok
from tests.stage.issuer import rsa_key

_API: Final = "https://forge.example"
_APP: Final = 7
_GUARDED: Final = GuardedJob(product="widget", repository="forge.example/acme/widget", workflow="a.yml")


def _look_at_protection(forge: Forge, answers: bytes) -> None:
    if forge.fetch_protection(_GUARDED).protection is Protection.GUARDING:
        rules = json.loads(body_of(answers.split(NEXT)[2]))["custom_deployment_protection_rules"]
        check_honest(any(each["enabled"] is True and each["app"]["id"] == _APP for each in rules), rules)


def _answer_jobs(forge: Forge, _: bytes) -> None:
    """An archive is the list of its names: ``uploads`` has the zip."""
    jobs = forge.find_held_jobs(_GUARDED).jobs
    require(bool(jobs), "job.none")
    unpacking = patch.object(archive, "_run_unpacker", lambda file, _: file.read_text("latin-1").split())
    with TemporaryDirectory() as folder, unpacking:
        for held in jobs:
            if not held.tag:
                forge.reject(_GUARDED, held, "a")
                continue
            files = forge.fetch_files(_GUARDED, held, Path(folder, "held"))
            write_pipeline_job(held.runs)
            require(forge.is_unchanged(_GUARDED, held, files), "job.none")
            forge.release(_GUARDED, held, "a")


def read_answers(data: bytes) -> None:
    """The first byte chooses the forge, and what it is asked."""
    asks_for_jobs, is_gitlab = divmod(sum(data[:1]) % 4, 2)
    forge: Forge = GitLab(Path(), _API) if is_gitlab else GitHub(_APP, rsa_key("first"), _API)
    with (
        patch.object(GitLab, "_headers", lambda _: {"PRIVATE-TOKEN": "a"}),
        patch.object(GitHub, "_sign_jwt", lambda _: "a"),
        listening(data[1:]) as calls,
    ):
        try:
            (_answer_jobs if asks_for_jobs else _look_at_protection)(forge, data[1:])
        finally:
            for each in calls:
                has_token = each.headers.keys() & {"Authorization", "PRIVATE-TOKEN"}
                check_honest(each.address.host == "forge.example" or not has_token, each)


def answers() -> Iterator[bytes]:
    at, names = "2099-01-04T09:00:00Z", "dist/a evidence/b"
    moved = b"HTTP/1.1 302 Found\r\nLocation: https://files.example/a\r\nRetry-After: 1\r\n\r\n"
    login, environment = [{"id": 1}, {"token": "a"}], {"environment": {"name": "release"}}
    rules = {"custom_deployment_protection_rules": [{"enabled": True, "app": {"id": _APP}}]}
    allowed = {"deployAccessLevels": {"nodes": [{"group": None, "user": {"name": "gate"}}]}}
    protected = {"data": {"project": {"environment": {"protectedEnvironments": {"nodes": [allowed]}}}}}

    run = {"id": 1, "run_attempt": 1, "status": "waiting", "event": "push", "head_sha": "c"}
    run |= {"head_branch": "v1", "head_commit": None, "actor": None, "run_started_at": at}
    upload = {"id": 1, "name": "dist", "expired": False, "digest": digest_of(names.encode())}
    uploads = [{"artifacts": [upload]}, {"artifacts": []}]
    github = [*login, {"workflow_runs": [run]}, {"workflow_runs": []}, [environment], "c", "a"]

    job = {"id": 1, "created_at": at, "status": "manual", "ref": "v1", "pipeline": {"id": 2, "sha": "c"}}
    job |= {"commit": None, "user": None, "artifacts": [{"file_type": "archive"}]}
    build = job | {"status": "success", "artifacts_file": {"filename": "dist.zip"}}
    pipeline = {"sha": "c", "tag": True, "source": "push", "ref": "v1"}
    listed, built, comments = [environment | {"deployable": job}], [[{"id": 2}], [build]], [{"note": "a"}]
    tagged = [*built, pipeline, {"commit": {"id": "c"}}, {"ci_config_path": "a.yml"}, "a"]
    for first, said in (
        (b"0", [*login, rules, ""]),
        (b"1", [protected]),
        (b"2", [*github, *uploads, moved, names, run, "c", *uploads, ""]),
        (b"3", [listed, *tagged, moved, names, job, *tagged, "", comments, ""]),
        (b"3", [listed, *built, pipeline | {"tag": False}, comments, ""]),
    ):
        yield first + NEXT.join(each if isinstance(each, bytes) else ok(each) for each in said)


TARGETS: Final = {"gate": Target(refusing(read_answers, HeldError, RejectedError, Refusal), answers)}
