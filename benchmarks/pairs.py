# SPDX-License-Identifier: Apache-2.0
"""Pairs of consecutive releases of real packages, downloaded by their package managers."""

import subprocess
import sys
from itertools import pairwise
from pathlib import Path

from quorumseal.frozen import Frozen

_TIMEOUT_SECONDS = 300
_PIP = (sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check")
_WHEEL_OPTIONS = ("--only-binary", ":all:", "--python-version", "3.14")
"""Every Python compares the same wheels. Some of the older versions have none for 3.15."""
_MAVEN_COPY = ("mvn", "-q", "-B", "-Djansi.noreset=true", "dependency:copy")
_PAIRS = """
npm debug 4.4.0 4.4.1
wheel requests 2.32.3 2.32.4
sdist idna 3.9 3.10
deb nginx-common 1.22.1-9+deb12u9 1.22.1-9+deb12u12
npm axios 1.13.1 1.13.2
npm express 4.21.1 4.21.2
npm lodash 4.17.20 4.17.21
npm typescript 5.8.2 5.8.3
npm eslint 9.27.0 9.28.0
npm uuid 11.0.5 11.1.0
npm node-ipc 9.1.3 9.1.4
npm @types/node 22.15.20 22.15.21
npm bcrypt 5.1.1 6.0.0
wheel django 5.2.1 5.2.2
wheel pip 25.0.1 25.1
wheel setuptools 80.8.0 80.9.0
wheel cryptography 45.0.2 45.0.3
wheel certifi 2025.1.31 2025.4.26
wheel ipykernel 6.29.4 6.29.5
sdist click 8.1.8 8.2.0
sdist packaging 24.2 25.0
sdist psutil 6.1.1 7.0.0
deb openssl 3.0.20-1~deb12u2 3.0.22-1~deb12u2
deb sudo 1.9.13p3-1+deb12u2 1.9.13p3-1+deb12u4
deb git 1:2.39.5-0+deb12u2 1:2.39.5-0+deb12u3
deb tzdata 2026b-0+deb12u1 2026f-0+deb12u1
deb ca-certificates 20230311+deb12u1 20250419~deb12u2
deb apache2 2.4.68-1~deb12u1 2.4.72-1~deb12u1
deb systemd 252.38-1~deb12u1 252.39-1~deb12u2
deb libpython3.11-stdlib 3.11.2-6+deb12u8 3.11.2-6+deb12u9
jar com.google.code.gson:gson 2.13.0 2.13.1
jar com.google.guava:guava 33.4.7-jre 33.4.8-jre
jar org.apache.commons:commons-lang3 3.16.0 3.17.0
jar com.fasterxml.jackson.core:jackson-databind 2.18.2 2.18.3
jar org.junit.jupiter:junit-jupiter-api 5.11.3 5.11.4
"""
_HISTORIES = """
wheel requests 2.34.0 2.34.1 2.34.2
wheel django 5.2.18 5.2.19 5.2.20
wheel botocore 1.45.6 1.45.7 1.45.8
wheel numpy 2.4.4 2.4.5 2.4.6
wheel cryptography 50.0.2 51.0.0 51.0.1
wheel pydantic-core 2.50.3 2.50.4 2.50.5
sdist urllib3 2.7.0 2.8.0 2.8.1
sdist sqlalchemy 2.1.8 2.1.9 2.1.10
npm express 5.2.0 5.2.1 5.3.0
npm axios 1.21.1 1.22.0 1.23.0
npm react-dom 19.2.9 19.3.0 19.3.1
npm typescript 6.0.3 7.0.2 7.1.2
npm vite 8.4.4 8.4.5 8.4.6
npm eslint 10.15.0 10.16.0 10.17.0
npm next 16.5.1 16.5.2 16.5.3
"""


class Pair(Frozen):
    """Two releases of a package."""

    kind: str
    name: str
    versions: dict[str, str]
    """The version numbers, under the keys "old" and "new"."""


def read_histories(table: str) -> list[Pair]:
    """Return the pairs of neighboring versions. Each line has a kind, a name, and the versions in order."""
    return [
        Pair(kind=kind, name=name, versions={"old": old, "new": new})
        for kind, name, *versions in map(str.split, table.strip().splitlines())
        for old, new in pairwise(versions)
    ]


PAIRS = read_histories(_PAIRS)
"""A wide range of packages in all five formats."""
POPULAR_PAIRS = read_histories(_HISTORIES)
"""Three consecutive versions of each of 15 well-known packages."""


def fetch_package(kind: str, name: str, version: str, directory: Path) -> Path | None:
    """Download a package into ``directory``, unless it is already there.

    Returns:
        The package's path, or None if the download fails. Debian, for example, removes old versions.
    """
    directory.mkdir(parents=True, exist_ok=True)
    command = {
        "npm": ["npm", "pack", "--silent", "--ignore-scripts", f"{name}@{version}"],
        "wheel": [*_PIP, "download", "--no-deps", *_WHEEL_OPTIONS, f"{name}=={version}"],
        "sdist": [*_PIP, "download", "--no-deps", "--no-binary", name, f"{name}=={version}"],
        "jar": [*_MAVEN_COPY, f"-Dartifact={name}:{version}", f"-DoutputDirectory={directory}"],
        "pom": [*_MAVEN_COPY, f"-Dartifact={name}:{version}:pom", f"-DoutputDirectory={directory}"],
        "deb": ["apt-get", "download", "-qq", f"{name}={version}"],
    }[kind]
    if not any(directory.iterdir()):
        subprocess.run(
            command, cwd=directory, stdout=subprocess.DEVNULL, check=False, timeout=_TIMEOUT_SECONDS
        )
    return next(directory.iterdir(), None)
