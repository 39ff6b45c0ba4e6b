# SPDX-License-Identifier: Apache-2.0
"""Runs the real installers, offline and into temporary directories.

Each function installs a list of archives, each in a directory of its own.  It returns for each archive the
directory with the installed files, or None if the installer reported an error.

General programs such as tar also leave files behind after an error, so ``unpack`` reports both.
"""

import json
import os
import shlex
import subprocess
import sys
from collections.abc import Callable, Sequence
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

from tests.harness.waiting import join_thread

Install = Callable[[Sequence[Path]], list[Path | None]]

_MAX_SECONDS = 600
_PIP_BATCH = """
import os, sys
from pip._internal.cli.main import main
import pip._internal.commands.install
for archive in sys.argv[1:]:
    directory = os.path.dirname(archive)
    if not os.fork():
        os.environ["UNPACKED"] = directory + "/unpacked"
        options = "--quiet --no-index --no-deps --no-compile --no-build-isolation --no-cache-dir".split()
        os._exit(main(["install", *options, "--target", directory + "/target", archive]))
    if os.wait()[1] == 0:
        open(directory + "/succeeded", "w").close()
"""
"""Imports pip once, which is most of its cost, and forks it for each archive."""


def _run(*command: str | Path, directory: Path, input_: bytes = b"") -> bool:
    environment = {
        "PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin",
        "HOME": str(directory.parent),
        "UNPACKED": str(directory / "unpacked"),
        "PYTHONDONTWRITEBYTECODE": "1",
        "LC_ALL": "C.UTF-8",
    }
    done = subprocess.run(
        command,
        cwd=directory,
        env=environment,
        input=input_,
        capture_output=True,
        check=False,
        timeout=_MAX_SECONDS,
        umask=0o022,
    )
    return done.returncode == 0


def _find_python_files(archive: Path) -> Path:
    return archive.with_name("target" if archive.suffix == ".whl" else "unpacked")


def install_with_pip(archives: Sequence[Path]) -> list[Path | None]:
    _run(sys.executable, "-c", _PIP_BATCH, *archives, directory=archives[0].parent)
    return [_find_python_files(path) if path.with_name("succeeded").exists() else None for path in archives]


def _install_one_with_uv(archive: Path, source: str) -> Path | None:
    options = ["--no-config", "--no-index", "--no-deps", "--no-build-isolation", "--cache-dir", "cache"]
    command = ("uv", "pip", "install", *options, "--python", sys.executable, "--target", "target", source)
    return _find_python_files(archive) if _run(*command, directory=archive.parent) else None


def install_with_uv(archives: Sequence[Path]) -> list[Path | None]:
    return [_install_one_with_uv(archive, str(archive)) for archive in archives]


class _QuietHandler(SimpleHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass


def download_with_uv(archives: Sequence[Path]) -> list[Path | None]:
    """uv unpacks a download with a streaming reader, and a local wheel with a directory reader."""
    root = archives[0].parents[1]
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(_QuietHandler, directory=str(root))) as server:
        thread = Thread(target=server.serve_forever, args=(0.05,))
        thread.start()
        try:
            address = f"http://127.0.0.1:{server.server_port}"
            return [_install_one_with_uv(path, f"{address}/{path.relative_to(root)}") for path in archives]
        finally:
            server.shutdown()
            join_thread(thread)


def install_with_npm(archives: Sequence[Path]) -> list[Path | None]:
    """Install all archives as optional dependencies, and split the batch if npm gives up on all of them."""
    project = archives[0].with_name(f"project-{len(archives)}")
    project.mkdir()
    needed = {f"case-{number}": f"file:{archive}" for number, archive in enumerate(archives)}
    (project / "package.json").write_text(json.dumps({"optionalDependencies": needed}))
    options = ["--offline", "--ignore-scripts", "--no-audit", "--no-update-notifier"]
    if _run("npm", "install", *options, directory=project):
        directories = [project / "node_modules" / name for name in needed]
        return [directory if directory.exists() else None for directory in directories]

    half = len(archives) // 2
    return [*install_with_npm(archives[:half]), *install_with_npm(archives[half:])] if half else [None]


def install_with_npm_client(program: str, archives: Sequence[Path]) -> list[Path | None]:
    """Install each archive with Yarn 1 or pnpm, which have their own tar readers."""
    installed = list[Path | None]()
    for archive in archives:
        project = archive.parent
        (project / "package.json").write_text(json.dumps({"dependencies": {"w": f"file:./{archive.name}"}}))
        store = "--cache-folder" if program == "yarn" else "--store-dir"
        options = ["--offline", "--ignore-scripts", store, "store"]
        succeeded = _run(program, "install", *options, directory=project)
        installed.append((project / "node_modules/w").resolve() if succeeded else None)
    return installed


def install_with_dpkg(archives: Sequence[Path]) -> list[Path | None]:
    installed = list[Path | None]()
    for archive in archives:
        root = archive.with_name("root")
        for directory in ("info", "updates"):
            (root / "var/lib/dpkg" / directory).mkdir(parents=True)
        (root / "var/lib/dpkg/status").touch()
        options = [f"--root={root}", "--log=log", "--force-not-root,bad-path,unsafe-io"]
        installed.append(
            root if _run("dpkg", *options, "--install", archive, directory=archive.parent) else None
        )
    return installed


def extract_with_jar(archives: Sequence[Path], *, streaming: bool) -> list[Path | None]:
    """``jar`` reads its standard input with ``ZipInputStream``, and a named file with ``ZipFile``."""
    installed = list[Path | None]()
    for archive in archives:
        target = archive.with_name("target")
        target.mkdir()
        command = ("jar", "-J-XX:TieredStopAtLevel=1", "-J-XX:+UseSerialGC", "-J-XX:-UsePerfData")
        if streaming:
            succeeded = _run(*command, "x", directory=target, input_=archive.read_bytes())
        else:
            succeeded = _run(*command, "xf", archive, directory=target)
        installed.append(target if succeeded else None)
    return installed


_PYTHON = f"{shlex.quote(sys.executable)} -IS -W ignore"
_OPEN_TAR = shlex.quote("import sys, tarfile; tarfile.open(*sys.argv[1:]).extractall()")
_BY_NAME = """case $1 in
    *gz) option=-z mode=gz;; *.bz2) option=-j mode=bz2;; *.xz) option=-J mode=xz;;
    *.zst) option=--zstd mode=zst;;
esac"""
"""Chooses the compression as a user would. Without it, a program goes by the file's first bytes."""
TAR_PROGRAMS = {
    "GNU tar": 'tar xpf "$1"',
    "GNU tar, by name": f'{_BY_NAME}; tar $option -xpf "$1"',
    "bsdtar": 'bsdtar xpf "$1"',
    "bsdtar, by name": f'{_BY_NAME}; bsdtar $option -xpf "$1"',
    "bsdtar, streamed": 'cat "$1" | bsdtar xpf -',
    "BusyBox": 'busybox tar xf "$1"',
    "BusyBox, by name": f'{_BY_NAME}; busybox tar $option -xf "$1"',
    "tarfile": f'{_PYTHON} -m tarfile -e "$1" .',
    "tarfile, by name": f'{_BY_NAME}; {_PYTHON} -c {_OPEN_TAR} "$1" "r:$mode"',
    "tarfile, streamed": f'{_PYTHON} -c {_OPEN_TAR} "$1" "r|*"',
}
ZIP_PROGRAMS = {
    "unzip": 'unzip -qo "$1"',
    "bsdtar": 'bsdtar xpf "$1"',
    "bsdtar, streamed": 'cat "$1" | bsdtar xpf -',
    "BusyBox": 'busybox unzip -qo "$1"',
    "jar": 'jar -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC -J-XX:-UsePerfData xf "$1"',
    "zipfile": f'{_PYTHON} -m zipfile -e "$1" .',
}


def unpack(script: str, archive: Path, target: Path) -> bool:
    """Unpack an archive into a new directory with a general program. Return whether it succeeded."""
    target.mkdir()
    return _run("sh", "-c", script, "sh", archive, directory=target)
