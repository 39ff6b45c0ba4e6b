# SPDX-License-Identifier: Apache-2.0
"""Let real signers sign through ``release-key sign --script docs/examples/sign``, and stock verifiers judge.

Each result must be accepted, and refused unsigned.  No signer may start with an approval missing, with other
bytes, or for another product's, a provisional or a revoked release.  This runs tests/release_key/platform_signing.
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
"""No signer can reach a public service from there, and nobody can reach ours."""
_JSIGN_SHA256: Final = "cfb48b07fdd2ee199bfc9e71d8dccdde67a799c4793602e446c7a101be62b3c4"


def _go(program: str, package: str, version: str) -> str:
    """``go install`` does not work for all of them."""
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
    # From 2.3.0 on it takes no image from this cosign, and a newer cosign is long to build.
    "rekor": _go("rekor", "github.com/sigstore/rekor-tiles/v2/cmd/rekor-server/posix", "v2.2.1"),
    "fulcio": _go("fulcio", "github.com/sigstore/fulcio", "v1.8.8"),
    "tesseract": _go("tesseract", "github.com/transparency-dev/tesseract/cmd/tesseract/posix", "v0.1.1"),
}
"""For ``sh -e`` in an empty directory.  All other programs are Debian's, which ``.ci/run`` names."""


def main() -> int:
    parser = ArgumentParser(prog="scripts/measure signers", description=__doc__)
    deep = "first fetch or build the signers, with go, mvn and micromamba; fail unless all ran"
    parser.add_argument("--deep", action="store_true", help=deep)
    parser.add_argument("--tools", type=Path, default=Path(".venv/signers"), help="where those are kept")
    parser.add_argument("--only", default="", metavar="WORDS", help="choose tests, as by pytest's -k")
    given = parser.parse_args()
    kept = given.tools.absolute()
    os.environ.update(TOOLS=str(kept), PATH=f"{kept / 'bin'}:{os.environ['PATH']}:/usr/sbin")
    if given.deep:
        os.environ["QUORUMSEAL_DEEP"] = "1"  # the manuals' commands too
        for program in FETCH:
            _fetch(program, kept / "bin")
    counted = Counter[str]()
    for answer, what, why in _run_tests(given.only):
        counted[answer] += 1
        print(f"{answer:9}{what}", *why.splitlines(), sep="\n         ")
    if counted["NOT RUN"] and not given.deep:
        print("scripts/measure signers --deep gets the signers; .ci/run names Debian's packages.")
    print(", ".join(f"{counted[each]} {each}" for each in ("passed", "FAILED", "NOT RUN")))
    return int(not counted["passed"] or bool(counted["FAILED"] or (given.deep and counted["NOT RUN"])))


def _fetch(program: str, to: Path) -> None:
    if (to / program).exists():
        return
    print(f"getting {program}", file=sys.stderr)
    to.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory() as directory:
        ended = _run("sh", "-ec", FETCH[program], directory=directory)
    if ended.returncode:
        instead = shutil.which(program) or "nothing"
        print(f"COULD NOT GET {program}, and has {instead} in its place:\n{ended.stdout[-2000:]}")


def _run_tests(only: str) -> Iterator[tuple[str, str, str]]:
    """Yield how each ended, what it shows, and why it did not pass."""
    apart = _OWN_NETWORK if shutil.which("unshare") and not _run(*_OWN_NETWORK, "true").returncode else ()
    os.environ["QUORUMSEAL_OWN_NETWORK"] = "yes" if apart else ""
    with TemporaryDirectory() as directory:
        report = Path(directory, "report.xml")
        options = ["-k", only, "-o", "python_files=test_*.py trials.py", f"--junitxml={report}"]
        ended = _run(*apart, sys.executable, "-m", "pytest", _TESTS, "--tb=short", *options)
        if ended.returncode not in (0, 1) or not report.exists():
            raise SystemExit(ended.stdout)
        tests = ElementTree.parse(report).iter("testcase")  # noqa: S314 - pytest wrote it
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


def _run(*words: str, directory: str | None = None) -> "subprocess.CompletedProcess[str]":
    return subprocess.run(
        words, cwd=directory, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False
    )


if __name__ == "__main__":
    sys.exit(main())
