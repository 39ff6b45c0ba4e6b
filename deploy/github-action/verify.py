# SPDX-License-Identifier: Apache-2.0
# ruff: noqa: S310, S603 - address and program are the workflow's own
"""Verifies a release in GitHub Actions: an annotation says what is missing, the summary who approved."""

import html
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterable, Mapping
from http.client import HTTPException
from pathlib import Path
from typing import Any, Final, NoReturn
from urllib.error import HTTPError
from urllib.parse import quote
from urllib.request import urlopen

_MAX_BYTES: Final = 64 << 20
_WAITS_SECONDS: Final = (1, 2, 4, 8, 16)
"""The publisher may need some seconds more than the gate that released this job."""


def main(given: Mapping[str, str]) -> None:
    """Verify what the job's environment names.  The program's exit code is that of ``quorumseal verify``."""
    product, version = given["PRODUCT"], given["VERSION"].removeprefix("v")
    folder = Path(given["RUNNER_TEMP"], "quorumseal-release")
    folder.mkdir(exist_ok=True)
    bundle, status = folder / f"{product}@{version}.quorumseal.json", folder / "status.json"
    # Not the released commit's: any committer can change that one, and signers would not notice.
    trust = Path(given["ACTION"], "trust.json")
    published = given["PUBLISHED"].rstrip("/")
    for file in (bundle, status):
        try:
            file.write_bytes(_fetch(f"{published}/{quote(file.name)}"))
        except (OSError, HTTPException) as error:
            _fail(
                f"{product} {version} has no approval at {published}",
                f"{file.name}: {error}\n"
                f"`quorumseal show {product}@{version}` says which approvals are missing.",
            )
    words = [given["ARTIFACTS"], "--product", product, "--version", version, "--json"]
    words += ["--bundle", str(bundle), "--status", str(status), "--trust", str(trust)]
    if given["ALLOW_BREAK_GLASS"] == "true":
        words.append("--allow-break-glass")
    program = Path(sys.executable).with_name("quorumseal")
    ran = subprocess.run([program, "verify", *words], capture_output=True, text=True, check=False)
    said = json.loads(ran.stdout or "{}")
    if ran.returncode:
        reason, next_step = (
            said.get("reason", "quorumseal verify failed"),
            said.get("next_step", ran.stderr[-2000:]),
        )
        _fail(f"{product} {version}: {reason}", next_step, ran.returncode)
    _report(said, bundle, given)


def _fetch(address: str) -> bytes:
    for wait in (*_WAITS_SECONDS, None):
        try:
            with urlopen(address, timeout=30) as answer:
                data: bytes = answer.read(_MAX_BYTES)
                return data
        except (OSError, HTTPException) as error:
            if wait is None or (isinstance(error, HTTPError) and error.code in (401, 403)):
                raise
            time.sleep(wait)
    raise AssertionError


def _report(said: Mapping[str, Any], bundle: Path, given: Mapping[str, str]) -> None:
    """Tell the job's summary and its later steps who approved."""
    seats: Mapping[str, Iterable[str]] = said["seats"]
    approved_by = " ".join(f"{role}={','.join(people)}" for role, people in seats.items())
    how = "provisional: a break-glass" if said["provisional"] else "approved"
    title = f"{said['product']} {said['version']}: {how}"
    sys.stdout.write(f"{title} by {approved_by}\n")
    rows = "".join(_row("td", role, ", ".join(people)) for role, people in seats.items())
    # In one line of HTML, no name can be read as Markdown.
    with Path(given["GITHUB_STEP_SUMMARY"]).open("a") as summary:
        summary.write(
            f"<h3>{html.escape(title)}</h3><table>{_row('th', 'role', 'approved by')}{rows}</table>\n"
        )
    with Path(given["GITHUB_OUTPUT"]).open("a") as outputs:
        outputs.write(f"bundle={bundle}\napproved-by={approved_by}\n")


def _row(cell: str, *texts: str) -> str:
    return "<tr>" + "".join(f"<{cell}>{html.escape(text)}</{cell}>" for text in texts) + "</tr>"


def _fail(title: str, text: str, code: int = 1) -> NoReturn:
    """End the job with an annotation; no text of others can become a command to the runner."""
    message = f"{title}\n{text}".replace("%", "%25").replace("\r", "%0D").replace("\n", "%0A")
    sys.stdout.write(f"::error title=Not approved::{message}\n")
    raise SystemExit(code)


if __name__ == "__main__":
    main(os.environ)
