# SPDX-License-Identifier: Apache-2.0
"""Test the path from a CI job's OIDC token to a verified bundle, with tokens from npm's oidc-provider.

The provider imitates GitHub and then GitLab, using the claims that each documents. This script needs node,
npm, and access to the npm registry.
"""

import json
import shutil
import subprocess
import time
from argparse import ArgumentParser
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from http.client import HTTPConnection
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import urlencode

from scripts.expectations import expect
from tests.ci.harness.oidc_job import found_with_job, run_job
from tests.harness.oidc_issuer import FakeOidcIssuer
from tests.harness.process_org import THREE, ProcessOrg, free_address, open_process_org

_PACKAGE = "oidc-provider@9.16.1"


def main() -> None:
    ArgumentParser(prog="scripts/measure jobs", epilog=__doc__).parse_args()
    with TemporaryDirectory() as scratch:
        directory = Path(scratch)
        install = ["npm", "install", "--silent", "--ignore-scripts", "--prefix", scratch, _PACKAGE]
        subprocess.run(install, check=True)
        shutil.copy(Path(__file__).with_name("jobs_issuer.mjs"), directory)
        with _providing(directory) as place, _providing(directory) as other_place:
            for ci_provider in ("github", "gitlab"):
                (directory / ci_provider).mkdir()
                with open_process_org(directory / ci_provider) as team:
                    _release(
                        team,
                        FakeOidcIssuer(f"http://{place}", ci_provider),
                        FakeOidcIssuer(f"http://{other_place}", ci_provider),
                    )


@contextmanager
def _providing(directory: Path) -> Iterator[str]:
    place = free_address()
    command = ["node", "jobs_issuer.mjs", place]
    with subprocess.Popen(
        command, cwd=directory, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
    ) as provider:
        try:
            if provider.stdout is None or b"listens\n" not in provider.stdout:
                raise SystemExit("oidc-provider did not start")
            yield place
        finally:
            provider.kill()


def _fetch_token(issuer: FakeOidcIssuer, audience: str, **changed: str) -> bytes:
    """Request a token from the provider, which sets the issuer, audience, and time claims itself."""
    claims = issuer.claims(audience) | changed
    named = {name: value for name, value in claims.items() if name not in ("iss", "aud", "iat", "nbf", "exp")}
    form = {"grant_type": "client_credentials", "client_id": "runner", "resource": audience}
    headers = {"Content-Type": "application/x-www-form-urlencoded", "Claims": json.dumps(named)}
    connection = HTTPConnection(issuer.address.removeprefix("http://"), timeout=30)
    connection.request("POST", "/token", urlencode(form | {"client_secret": "runner"}), headers)
    return str(json.load(connection.getresponse())["access_token"]).encode()


def _release(team: ProcessOrg, issuer: FakeOidcIssuer, other: FakeOidcIssuer) -> None:
    address, runner = found_with_job(team, issuer), team.computer("runner")
    job = partial(run_job, team, issuer.forge, f"request widget@1.0 {team.build('1.0')} --as-job {address}")
    mint, branch = partial(_fetch_token, issuer), "refs/heads/main"
    for title, hostile, expected_text in (
        ("another provider's token", partial(_fetch_token, other), "token's kid"),
        ("a branch's token", partial(mint, ref=branch, ref_path=branch), "token's ref"),
        ("a token for other files", lambda audience: mint(audience[:-8] + "0" * 8), "for other files"),
    ):
        expect(f"{issuer.forge}: {title} is refused", expected_text in job(hostile).text)
    began = time.monotonic()
    expect(f"{issuer.forge}: the job sends its request twice", job(mint).exit == job(mint).exit == 0)
    seconds = (time.monotonic() - began) / 2
    expect(f"{issuer.forge}: only one request is logged", len(team.record("1.0")["requests"]) == 1)
    for name in THREE:
        team.run(name, "approve widget@1.0 --yes")
    found = team.record("1.0")["findings"]
    checked = [entry["signed_by"] for entry in found if entry["finding"]["code"] == "job"]
    expect(f"{issuer.forge}: each approver's agent has checked the token", checked == [[*THREE]])
    team.publish("widget@1.0")
    expect(f"{issuer.forge}: the bundle verifies", team.verify("1.0").exit == 0)
    files_left = [path.name for path in runner.iterdir()]
    expect(
        f"{issuer.forge}: the job left no files; {seconds:.1f} s per request",
        files_left == ["widget-1.0.tar.gz"],
    )


if __name__ == "__main__":
    main()
