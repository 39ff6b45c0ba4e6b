# SPDX-License-Identifier: Apache-2.0
"""Run real signing tools through ``release-key sign --script docs/examples/sign``, and verify their output.

Standard verifiers must accept each signed file and reject the unsigned file. No signing tool may start if an
approval is missing, if the bytes differ, or if the release is provisional, revoked, or for another product.
This script runs the tests in tests/release_key/platform_signing.
"""

import os
import shutil
import subprocess
import sys
from argparse import ArgumentParser
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final
from xml.etree import ElementTree

from tests.release_key.platform_signing.formats import FORMATS

_TESTS: Final = "tests/release_key/platform_signing"
_OWN_NETWORK: Final = (
    "unshare",
    "--net",
    "--map-root-user",
    "sh",
    "-ec",
    'ip link set lo up; exec "$@"',
    "-",
)
"""Runs a command in its own network namespace, isolated from public services and from other users."""
_JSIGN_SHA256: Final = "cfb48b07fdd2ee199bfc9e71d8dccdde67a799c4793602e446c7a101be62b3c4"


def _go(program: str, package: str, version: str) -> str:
    """Return a shell command that builds a Go program. ``go install`` does not work for all the programs."""
    build = f'CGO_ENABLED=0 nice go build -mod=mod -o "$TOOLS/bin/{program}" {package}'
    return f"go mod init tools; go get {package}@{version}; {build}"


def _conda(program: str, package: str) -> str:
    create = f'micromamba create --quiet --yes --prefix "$TOOLS/{program}" --channel conda-forge {package}'
    return f'{create}; ln -sf "../{program}/bin/{program}" "$TOOLS/bin"'


FETCH: Final = {
    "cosign": _conda("cosign", "cosign=3.0.4"),
    "crane": _conda("crane", "crane=0.21.6"),
    "helm": _conda("helm", "kubernetes-helm=4.2.0"),
    "vault": _conda("vault", "vault=2.0.1"),
    "jsign": f"""mvn --quiet dependency:copy -Dartifact=net.jsign:jsign:7.1 -DoutputDirectory=.
        echo '{_JSIGN_SHA256}  jsign-7.1.jar' | sha256sum --check; mv jsign-7.1.jar "$TOOLS"; cd "$TOOLS/bin"
        printf '#!/bin/sh\\nexec java -jar "${{0%%/*}}/../jsign-7.1.jar" "$@"\\n' >jsign; chmod +x jsign""",
    "notation": _go("notation", "github.com/notaryproject/notation/cmd/notation", "v1.3.2"),
    "relic": _go("relic", "github.com/sassoftware/relic/v8", "v8.2.0"),
    # Rekor 2.3.0 and later reject image signatures from this cosign, and a newer cosign is slow to build.
    "rekor": _go("rekor", "github.com/sigstore/rekor-tiles/v2/cmd/rekor-server/posix", "v2.2.1"),
    "fulcio": _go("fulcio", "github.com/sigstore/fulcio", "v1.8.8"),
    "tesseract": _go("tesseract", "github.com/transparency-dev/tesseract/cmd/tesseract/posix", "v0.1.1"),
}
"""The command that gets each tool, for ``sh -e`` in an empty directory. ``.ci/run`` lists the other tools."""


def main() -> int:
    parser = ArgumentParser(prog="benchmarks/run signers", description=__doc__)
    deep = "first download or build the tools with go, mvn, and micromamba, and fail if any test is skipped"
    parser.add_argument("--deep", action="store_true", help=deep)
    parser.add_argument("--tools", type=Path, default=Path(".venv/signers"), help="where to keep the tools")
    parser.add_argument("--only", default="", metavar="WORDS", help="select tests, like pytest's -k option")
    arguments = parser.parse_args()
    tools_dir = arguments.tools.absolute()
    os.environ.update(TOOLS=str(tools_dir), PATH=f"{tools_dir / 'bin'}:{os.environ['PATH']}:/usr/sbin")
    if arguments.deep:
        os.environ["QUORUMSEAL_DEEP"] = "1"  # This also tests the commands in the manuals.
        for program in FETCH:
            _fetch(program, tools_dir / "bin")
    counted = Counter[str]()
    for answer, what, reason in _run_tests(arguments.only):
        counted[answer] += 1
        print(f"{answer:9}{what}", *reason.splitlines(), sep="\n         ")
    if counted["NOT RUN"] and not arguments.deep:
        print("To get the missing tools, add --deep. The required Debian packages are listed in .ci/run.")
    print(", ".join(f"{counted[outcome]} {outcome}" for outcome in ("passed", "FAILED", "NOT RUN")))
    return int(not counted["passed"] or bool(counted["FAILED"] or (arguments.deep and counted["NOT RUN"])))


def _fetch(program: str, to: Path) -> None:
    if (to / program).exists():
        return
    print(f"getting {program}", file=sys.stderr)
    to.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory() as directory:
        ended = _run("sh", "-ec", FETCH[program], directory=directory)
    if ended.returncode:
        instead = shutil.which(program) or "nothing"
        print(f"COULD NOT GET {program}. Using {instead} instead:\n{ended.stdout[-2000:]}")


def _run_tests(only: str) -> Iterator[tuple[str, str, str]]:
    """Run the tests, and yield each test's outcome, its description, and the reason if it did not pass."""
    isolation = _OWN_NETWORK if shutil.which("unshare") and not _run(*_OWN_NETWORK, "true").returncode else ()
    os.environ["QUORUMSEAL_OWN_NETWORK"] = "yes" if isolation else ""
    with TemporaryDirectory() as directory:
        report = Path(directory, "report.xml")
        options = ["-k", only, "-o", "python_files=test_*.py trials.py", f"--junitxml={report}"]
        ended = _run(*isolation, sys.executable, "-m", "pytest", _TESTS, "--tb=short", *options)
        if ended.returncode not in (0, 1) or not report.exists():
            raise SystemExit(ended.stdout)
        tests = ElementTree.parse(report).iter("testcase")  # noqa: S314 - pytest wrote this file.
    for test in tests:
        what = test.attrib["name"].removeprefix("test_").replace("_", " ")
        if test.attrib["classname"].endswith("test_formats"):
            what = ", ".join(package_format.name for package_format in FORMATS)
        if len(test) == 0:
            yield "passed", what, ""
        elif test[0].tag == "skipped":
            yield "NOT RUN", what, test[0].get("message", "")
        else:
            yield "FAILED", what, test[0].text or ""


def _run(*command: str, directory: str | None = None) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(
        command, cwd=directory, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
    )


if __name__ == "__main__":
    sys.exit(main())
