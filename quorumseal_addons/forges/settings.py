# SPDX-License-Identifier: Apache-2.0
"""The table ``[gate]`` of ``agent.toml``: which jobs the gate guards, and how it logs in to their forge."""

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from quorumseal.cli.http_client import read_http_address
from quorumseal.cli.refusals import ExplainedError
from quorumseal.cli.settings import reading_settings
from quorumseal.keys.key_files import read_secret
from quorumseal.proofs.strict_json.fields import Fields
from quorumseal.proofs.strict_json.values import check_name
from quorumseal.terminal.foreign_text import as_word
from quorumseal.value import Value
from quorumseal_addons.forges.clients.github import GitHub, read_app_key
from quorumseal_addons.forges.clients.gitlab import GitLab
from quorumseal_addons.forges.held_job import Forge, GuardedJob

_WEB_FOLDER: Final = re.compile(r"https?://(?![^/]*@)(?!.*[?#])[!-~]{1,1000}")
"""Requests are public, so it has no password and no token."""
_REPOSITORY: Final = re.compile(r"[a-z0-9.-]+(:[0-9]+)?(/[A-Za-z0-9_.-]*[A-Za-z0-9_-]){2,}")
_WORKFLOW: Final = re.compile(r"\.?[A-Za-z0-9_-][A-Za-z0-9_.-]*(/[A-Za-z0-9_-][A-Za-z0-9_.-]*)*")


class GateSettings(Value):
    """The table, with absolute paths."""

    people: Mapping[str, str]
    """The people's names in the policy, by their accounts at the forge."""
    folder: Path
    """Where the gate keeps the built files until a job has its answer."""
    address: str
    """Where reviewers get them; empty if they share the folder."""
    jobs: tuple[GuardedJob, ...]
    forges: Mapping[str, Forge]
    """By the host that a repository's name begins with."""


def read_gate_settings(file: Path) -> GateSettings:
    with reading_settings(file, "gate") as fields:
        if not fields.names():
            reason = f"{as_word(str(file))} has no table [gate]"
            raise ExplainedError("usage.settings", reason, "See one:", command="quorumseal gate --help")
        return _read_settings(fields, file.parent)


def _read_settings(fields: Fields, base: Path) -> GateSettings:
    people, jobs = fields.object("people"), tuple(map(_read_job, fields.objects("jobs")))
    if not jobs:
        raise fields.invalid_field("jobs", "one table [[gate.jobs]] or more")
    products = Counter(each.product for each in jobs)
    if twice := next((name for name, count in products.items() if count > 1), ""):
        # People approve one job for a version: each of two would replace the request of the other one.
        reason = f"{twice} has two tables [[gate.jobs]], and one job publishes a version"
        next_step = "Let all jobs that publish it run in one environment of one workflow."
        raise ExplainedError("usage.settings", reason, next_step)
    example = "such as https://held.acme.example"
    address = _read_matching(fields, "address", _WEB_FOLDER, example) if "address" in fields else ""
    forges = dict(_read_forges(fields, base))
    if unknown := next((each for each in jobs if each.repository.partition("/")[0] not in forges), None):
        reason = f"[gate] does not say how to log in for {unknown.repository}"
        next_step = "Add github or gitlab to it, with the host of a server of your own."
        raise ExplainedError("usage.settings", reason, next_step)
    return GateSettings(
        people={account: check_name(people.text(account)) for account in people.names()},
        folder=base / _read_text(fields, "folder"),
        address=address.rstrip("/"),
        jobs=jobs,
        forges=forges,
    )


def _read_forges(fields: Fields, base: Path) -> Iterator[tuple[str, Forge]]:
    if "github" in fields:
        github = fields.object("github")
        host, app = _read_text(github, "host", "github.com"), github.integer("app", at_least=1)
        usual = "https://api.github.com" if host == "github.com" else f"https://{host}/api/v3"
        api = _read_api(github, usual)
        yield host, GitHub(app, read_app_key(read_secret(str(base / _read_text(github, "key")))), api)
    if "gitlab" in fields:
        gitlab = fields.object("gitlab")
        host = _read_text(gitlab, "host", "gitlab.com")
        yield host, GitLab(base / _read_text(gitlab, "token"), _read_api(gitlab, f"https://{host}/api/v4"))


def _read_text(fields: Fields, name: str, usual: str = "") -> str:
    text = usual if usual and name not in fields else fields.text(name)
    if not text or not text.isprintable():
        raise fields.invalid_field(name, "a line of text")
    return text


def _read_api(fields: Fields, usual: str) -> str:
    """Return the address of a forge: tokens go there, so it has to be https, or on this machine."""
    api = _read_text(fields, "api", usual)
    try:
        address = read_http_address(api)
    except ValueError:
        address = None
    if address is None or not (address.secure or address.host == "127.0.0.1"):
        raise fields.invalid_field("api", "an address that begins with https://")
    return api.rstrip("/")


def _read_job(fields: Fields) -> GuardedJob:
    return GuardedJob(
        product=check_name(fields.text("product")),
        repository=_read_matching(fields, "repository", _REPOSITORY, "such as github.com/acme/widget"),
        workflow=_read_matching(fields, "workflow", _WORKFLOW, "such as .github/workflows/release.yml"),
        environment=_read_text(fields, "environment", "release"),
        is_reversible="reversible" in fields and fields.flag("reversible"),
    )


def _read_matching(fields: Fields, name: str, pattern: re.Pattern[str], example: str) -> str:
    text = fields.text(name)
    if not pattern.fullmatch(text):
        raise fields.invalid_field(name, f"a name {example}")
    return text
