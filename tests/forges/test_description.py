# SPDX-License-Identifier: Apache-2.0
"""Holds the gate's calls, and the answers of the double, against GitHub's own description of its API.

The double may leave out fields.  It may have none that GitHub does not describe, so the gate needs none.
"""

import json
import re
import subprocess
import tarfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import reduce
from pathlib import Path
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

import pytest
from jsonschema import Draft4Validator, ValidationError, validators  # type: ignore[import-untyped]

from quorumseal_addons.forges.clients.github import GitHub
from quorumseal_addons.forges.held_job import GuardedJob, Protection
from tests.conftest import DEEP
from tests.forges.stage.github import APP, WORKFLOW, GitHubDouble, Json, Reply, make_app_key, served
from tests.stage.table import for_each_row

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not DEEP, reason="it fetches 100 MB: only with --deep")]
PACKAGE = "@octokit/openapi@24.0.0"
CLOUD, SERVERS = "api.github.com", ("ghes-3.17", "ghes-3.19")
JOB = GuardedJob(product="widget", repository="github.com/acme/widget", workflow=WORKFLOW)
JSON = "application/json"


@dataclass(frozen=True)
class Call:
    """What the gate sent, and what the double answered."""

    method: str
    target: str
    body: Any
    status: int
    answer: Any


def _check_type(validator: Any, wanted: str, value: Any, schema: Json) -> Iterator[Any]:
    if not (value is None and schema.get("nullable")):
        yield from Draft4Validator.VALIDATORS["type"](validator, wanted, value, schema)


def _check_properties(validator: Any, known: Json, value: Any, schema: Json) -> Iterator[Any]:
    yield from Draft4Validator.VALIDATORS["properties"](validator, known, value, schema)
    if isinstance(value, dict):
        yield from (ValidationError(f"there is no field {name}") for name in value if name not in known)


_WHOLE = validators.extend(Draft4Validator, {"type": _check_type, "properties": _check_properties})
_PARTIAL = validators.extend(_WHOLE, {"required": lambda *_: ()})


@dataclass
class Description:
    """An OpenAPI 3.0 document."""

    document: Json

    def find_operation(self, method: str, target: str) -> tuple[Json, dict[str, str]] | None:
        """Return the operation whose path fits with the most fixed text, and the values in that path."""
        found = []
        for path, operations in self.document["paths"].items():
            if (operation := operations.get(method.lower())) is None:
                continue
            parameters, parts = self._list_parameters(operation), re.split(r"\{(.+?)\}", path)
            pattern = "".join(
                ("(.+)" if parameters[part].get("x-multi-segment") else "([^/]+)")
                if at % 2
                else re.escape(part)
                for at, part in enumerate(parts)
            )
            if fits := re.fullmatch(pattern, urlsplit(target).path):
                values = dict(zip(parts[1::2], map(unquote, fits.groups()), strict=True))
                found.append((len("".join(parts[::2])), operation, values))
        return max(found, key=lambda each: each[0])[1:] if found else None

    def find_contradictions(self, call: Call) -> Iterator[str]:
        if (found := self.find_operation(call.method, call.target)) is None:
            yield "there is no such operation"
            return
        operation, values = found
        known = self._list_parameters(operation)
        for name, text in (values | dict(parse_qsl(urlsplit(call.target).query))).items():
            forms = [text, int(text)] if text.isdecimal() else [text]
            if name not in known or all(self._validate(_WHOLE, known[name], each) for each in forms):
                yield f"it takes no {name}={text}"
        if call.body is not None:
            yield from self._validate(_WHOLE, operation["requestBody"]["content"][JSON], call.body)
        if call.status == 304 or call.status >= 400:
            return  # any operation can answer so, and few say it
        if str(call.status) not in operation["responses"]:
            yield f"it never answers {call.status}"
        elif isinstance(call.answer, dict | list):
            yield from self._validate(_PARTIAL, self._find_content(operation, call.status), call.answer)

    def fill_answer(self, call: Call) -> Any:
        """Return GitHub's own example of an answer, with the double's values in it."""
        found = self.find_operation(call.method, call.target)
        assert found is not None
        example, *_ = self._find_content(found[0], call.status)["examples"].values()
        return _fill(call.answer, self._follow(example)["value"])

    def _list_parameters(self, operation: Json) -> Json:
        return {each["name"]: each for each in map(self._follow, operation.get("parameters", []))}

    def _find_content(self, operation: Json, status: int) -> Any:
        return self._follow(operation["responses"][str(status)])["content"][JSON]

    def _follow(self, part: Json) -> Json:
        return (
            reduce(dict.__getitem__, part["$ref"].split("/")[1:], self.document) if "$ref" in part else part
        )

    def _validate(self, validator: Any, described: Json, value: object) -> list[str]:
        schema = described["schema"] | {"components": self.document["components"]}
        return [f"{each.json_path}: {each.message[:200]}" for each in validator(schema).iter_errors(value)]


def _fill(own: Any, example: Any) -> Any:
    if isinstance(own, list):
        return [_fill(each, example[0] if example else None) for each in own]
    if isinstance(own, dict) and isinstance(example, dict):
        return example | {name: _fill(value, example.get(name)) for name, value in own.items()}
    return own


@dataclass
class Recorder:
    """Stands before the double, and notes each call; with a description, it answers as its examples do."""

    double: GitHubDouble
    examples: Description | None
    calls: list[Call] = field(default_factory=list)
    url: str = ""

    def answer(self, method: str, target: str, headers: Mapping[str, str], body: bytes) -> Reply:
        status, said, given = self.double.answer(method, target, headers, body)
        self.calls.append(Call(method, target, json.loads(body or b"null"), status, said))
        if self.examples and status < 300 and isinstance(said, dict | list):
            said = self.examples.fill_answer(self.calls[-1])
        return status, said, given


def make_every_call(folder: Path, *, is_server: bool, examples: Description | None = None) -> list[Call]:
    """Let the gate release one job and reject another, and return its calls to the API."""
    key = make_app_key()[0]
    with (
        served(GitHubDouble(key.public_key(), is_enterprise_server=is_server)) as double,
        served(Recorder(double, examples)) as recorder,
    ):
        github, run = GitHub(APP, key, recorder.url), double.push_tag("v1.0", {"widget.tgz": b"widget"})
        assert github.fetch_protection(JOB).protection is Protection.GUARDING
        (held,) = github.find_held_jobs(JOB).jobs
        assert (held.tag, held.account, held.title) == ("v1.0", run.actor, "Fix signing in")
        assert github.is_unchanged(JOB, held, github.fetch_files(JOB, held, folder / "held"))
        github.explain(JOB, held, "waits for @carol " * 100)
        github.release(JOB, held, "all approved")
        other = double.push_tag("v1.1", {"widget.tgz": b"other"})
        del double.tags["v1.1"]
        (held,) = github.find_held_jobs(JOB).jobs
        github.reject(JOB, held, "no such tag")
        assert [each.answers[0][0] for each in (run, other)] == ["approved", "rejected"]
    return recorder.calls


@pytest.fixture(scope="module")
def descriptions(tmp_path_factory: pytest.TempPathFactory) -> dict[str, Description]:
    folder = tmp_path_factory.mktemp("description")
    subprocess.run(["npm", "pack", "--silent", "--ignore-scripts", PACKAGE], cwd=folder, check=True)
    wanted, found = {f"package/generated/{name}.json": name for name in (CLOUD, *SERVERS)}, {}
    with tarfile.open(next(folder.glob("*.tgz"))) as archive:
        for entry in archive:
            if entry.name in wanted and (file := archive.extractfile(entry)):
                found[wanted[entry.name]] = Description(json.load(file))
    return found


@pytest.mark.parametrize("name", [CLOUD, *SERVERS])
def test_the_gate_calls_and_the_double_answers_as_github_describes_it(
    name: str, descriptions: Mapping[str, Description], tmp_path: Path
) -> None:
    described, calls = descriptions[name], make_every_call(tmp_path, is_server=name in SERVERS)
    assert [(call.target, each) for call in calls for each in described.find_contradictions(call)] == []
    found = filter(None, (described.find_operation(call.method, call.target) for call in calls))
    assert len({operation["operationId"] for operation, _ in found}) == 11, "each that the gate knows"
    make_every_call(tmp_path, is_server=name in SERVERS, examples=described)


_RUNS = Call("GET", "/repos/acme/widget/actions/workflows/release.yml/runs", None, 200, {})
_REVIEW = Call("POST", "/repos/acme/widget/actions/runs/1/deployment_protection_rule", None, 204, None)
_ARTIFACTS = replace(_RUNS, target="/repos/acme/widget/actions/runs/1/artifacts")


@for_each_row(
    "call, says",
    [
        (replace(_RUNS, method="POST"), "no such operation"),
        (replace(_RUNS, target=f"{_RUNS.target}?state=waiting"), "takes no state=waiting"),
        (replace(_RUNS, target=f"{_RUNS.target}?status=held"), "takes no status=held"),
        (replace(_RUNS, status=201), "never answers 201"),
        (replace(_RUNS, answer={"workflow_runs": [{"id": "1"}]}), "is not of type 'integer'"),
        (replace(_ARTIFACTS, answer={"artifacts": [{"digest": ""}]}), "no field digest"),
        (replace(_REVIEW, body={"environment_name": "release", "state": "approve"}), "is not valid"),
        (replace(_REVIEW, body={"state": "approved"}), "is not valid"),
    ],
)
def test_a_call_or_answer_that_github_does_not_describe_is_found(
    call: Call, says: str, descriptions: Mapping[str, Description]
) -> None:
    (found,) = descriptions[SERVERS[0]].find_contradictions(call)
    assert says in found
