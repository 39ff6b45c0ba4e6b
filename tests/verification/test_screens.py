# SPDX-License-Identifier: Apache-2.0
"""The guides for consumers, their example files, and all screens match the program's real output.

After a change, run this file with ``QUORUMSEAL_RENEW=1``, and read the difference.  These tests hold the
wording; what is accepted is tested elsewhere.
"""

import json
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from quorumseal.kernel.trust_file import TrustFile
from tests.harness.consumer_dir import BUNDLE, ConsumerDir
from tests.harness.documents import ARTIFACT, DAY, GOOD, MINUTE, names, subject
from tests.harness.example_org import ExampleOrg

DOCS = Path(__file__).parents[2] / "docs"
EXAMPLES = DOCS / "examples"


def compare(file: Path, made: bytes) -> None:
    if os.environ.get("QUORUMSEAL_RENEW"):
        file.write_bytes(made)
    assert file.read_text() == made.decode()


def test_the_committed_example_files_match_a_generated_example_release() -> None:
    acme = ExampleOrg()
    trust = json.dumps({"_type": TrustFile.TYPE, **acme.trust.to_json()}, indent=2) + "\n"
    compare(EXAMPLES / "keys/trust.json", trust.encode())
    compare(EXAMPLES / ARTIFACT, GOOD)
    compare(EXAMPLES / BUNDLE, acme.release())
    compare(EXAMPLES / "status.json", acme.status())


@pytest.mark.slow
@pytest.mark.parametrize("page", ["how-to/verify.md", "how-to/check-revocations.md"])
def test_the_commands_of_a_guide_print_what_it_shows(page: str, tmp_path: Path) -> None:
    directory = shutil.copytree(EXAMPLES, tmp_path / "examples")
    guide = (DOCS / page).read_text()
    environment = os.environ | {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    environment["HOME"] = ".."  # A temporary path would change the output in every run.

    def transcript(block: re.Match[str]) -> str:
        text = ""
        exit_code = 0
        for line in re.findall(r"^\$ (.*)", block[1], re.MULTILINE):
            shell = ["sh", "-c", f"exec 2>&1; (exit {exit_code}); {line}"]
            ran = subprocess.run(shell, cwd=directory, env=environment, capture_output=True, text=True)
            text = f"{text}$ {line}\n{ran.stdout.replace('../keys/', '~/keys/')}"
            exit_code = ran.returncode
        return f"```console\n{text}```"

    compare(DOCS / page, re.sub(r"```console\n(.*?)```", transcript, guide, flags=re.DOTALL).encode())


@pytest.mark.slow
def test_the_example_in_the_python_reference_verifies_the_example_release(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    shutil.copytree(EXAMPLES / "keys", tmp_path / "keys/practice")
    monkeypatch.setenv("HOME", str(tmp_path))
    (program,) = re.findall(r"```python\n(.*?)```", (DOCS / "reference/files.md").read_text(), re.DOTALL)
    printed = subprocess.run([sys.executable, "-c", program], cwd=EXAMPLES, capture_output=True, check=True)
    assert printed.stdout.startswith(b"widget 1.0 2027-01-04")


def scenes(downloads: ConsumerDir) -> Iterator[tuple[str, int, str]]:
    """Set up each scenario, and yield its title, its expected exit code, and the arguments for ``verify``."""
    acme = downloads.acme
    yield "Without a status file", 0, ARTIFACT
    yield "Another version", 3, f"{ARTIFACT} --product widget --version 2.0"
    yield "Another version, of whichever product", 3, f"{ARTIFACT} --version 1.1"
    downloads.put(downloads.trust_path, b'{"organisation": "acme}')
    yield "A slip in the trust file", 3, ARTIFACT
    downloads.trust()
    downloads.put("copy.tar.gz", GOOD)
    yield "Renamed", 3, "copy.tar.gz"
    yield "Renamed on purpose", 0, f"copy.tar.gz {ARTIFACT} --renamed"
    downloads.put("widget@2.0.json", downloads.bundle)
    yield "A bundle under another name", 3, f"{ARTIFACT} --bundle widget@2.0.json"
    downloads.put("alone/widget.tar.gz", GOOD)
    yield "No bundle", 3, f"alone/{ARTIFACT}"
    downloads.put("short.json", acme.release("alice bob"))
    yield "Too few approvals", 3, f"{ARTIFACT} --bundle short.json"

    acme = downloads.acme = ExampleOrg()
    both = (subject(), subject("guide.txt", b""))
    downloads.put(BUNDLE, acme.release("alice bob carol frank/phone", artifacts=both, waivers=names("scan")))
    yield "Half a directory", 3, "alone"
    downloads.put("status.json", acme.status())
    acme.now += 12 * MINUTE
    yield "With a passkey and a waiver", 0, ARTIFACT
    downloads.put("alone/status.json", b"<html>")
    yield "A damaged status file in the directory", 7, f"alone/{ARTIFACT} --bundle {BUNDLE}"
    downloads.put("alone/status.json", b'{"load": 0.5}')
    yield "Another program's status.json", 0, f"alone/{ARTIFACT} --bundle {BUNDLE}"
    listed = [{"type": "file", "path": path} for path in (ARTIFACT, "copy.tar.gz", "absent.zip")]
    downloads.put("list.json", json.dumps({"artifacts": listed}).encode())
    yield "A list", 3, "--manifest list.json"

    downloads.put("hurry.json", acme.release("alice carol", action="break-glass"))
    downloads.put("status.json", acme.status())
    yield "Break-glass", 6, f"{ARTIFACT} --bundle hurry.json"
    yield "Break-glass, allowed", 0, f"{ARTIFACT} --bundle hurry.json --allow-break-glass"
    acme.now += 8 * DAY
    yield "Break-glass, ended", 4, f"{ARTIFACT} --bundle hurry.json"
    yield "An old status", 0, ARTIFACT
    downloads.trust(status_required=True)
    yield "An old status, where one is required", 7, ARTIFACT
    downloads.trust(status_url="ftp://downloads.acme.example/status.json")
    yield "No status from the server", 7, ARTIFACT
    downloads.trust()
    for action in ("hold", "revoke"):
        acme.release(action=action)
        downloads.put("status.json", acme.status())
        yield f"After a {action}", 4, ARTIFACT


@pytest.mark.slow
def test_verify_output_matches_the_saved_snapshots(downloads: ConsumerDir) -> None:
    downloads.keep_trust_apart()
    screens = []
    for title, exit_code, line in scenes(downloads):
        ran = downloads.verify(line)
        assert ran.exit == exit_code, title
        screens.append(f"== {title}: exit {ran.exit}\n$ quorumseal verify {line} …\n{ran.out}{ran.err}")
    compare(Path(__file__).with_name("screens.txt"), "\n".join(screens).encode())
