# SPDX-License-Identifier: Apache-2.0
"""The real npm, pip and dpkg are the judges: whatever they run at installation, we showed or refused."""

import gzip
import lzma
import os
import subprocess
import sys
import tarfile
from pathlib import Path

import pytest

from tests.signer_agent.inspection.archives import deb, entry, record, tar, tgz, with_field, zipped
from tests.signer_agent.inspection.samples import findings_of, needs, read

pytestmark = pytest.mark.slow


def run(*command: str | Path, directory: Path) -> None:
    """Run an installer; what it installs leaves its mark in ``$MARKS``."""
    path = f"{os.environ['PATH']}:/usr/sbin:/sbin"
    environment = {"PATH": path, "HOME": str(directory), "MARKS": str(directory)}
    done = subprocess.run(
        command, cwd=directory, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


def is_shown_or_refused(package: Path) -> bool:
    findings = findings_of(None, read(package.read_bytes(), package.name))
    refusals = ("unreadable", "duplicate-names", "unread-files", "writes-outside")
    warnings = [finding for finding in findings if finding.is_warning]
    return any(finding.code in refusals or "MARKS" in "".join(finding.details) for finding in warnings)


def _npm_packages() -> dict[str, bytes]:
    """Return packages that show a harmless manifest, and give npm one with a script."""
    manifest = '{"version": "1.0.0", "scripts": {"postinstall": "touch $MARKS/$(basename $PWD)"}}'
    harmless = entry("package/package.json", '{"version": "1.0.0"}')
    hidden = entry("package/package.json", manifest)
    cover = entry("package/notes", hidden)

    def after(pax: bytes, last: bytes) -> bytes:
        return tgz(harmless, entry("x", pax, kind=b"x"), last)

    return {
        "in-the-open": tgz(hidden),
        "file-with-a-link-name": tgz(harmless, entry("package/notes", hidden, link="x")),
        "link-with-a-size": tgz(
            harmless,
            entry("package/link", kind=tarfile.SYMTYPE, link="notes", size=512),
            entry("package/notes", hidden),
        ),
        "empty-name": tgz(harmless, entry("", hidden)),
        "line-in-a-pax-value": after(
            record(b"comment", b"\n" + record(b"path", b"package/package.json")),
            entry("package/notes", manifest),
        ),
        "line-in-an-attribute": after(
            record(b"SCHILY.xattr.user.a", b"\n" + record(b"path", b"package/package.json")),
            entry("package/notes", manifest),
        ),
        "pax-name-that-is-no-text": after(record(b"path", b"package/\xff"), hidden),
        "time-too-large": tgz(harmless, with_field(cover, 136, b"\x80" + b"\x7f" * 11)),
        "drive-in-the-directory": tgz(harmless, entry("package/c:package.json", manifest)),
        "root-in-the-directory": tgz(harmless, entry("package/\\package.json", manifest)),
        "no-first-header": gzip.compress(b"x" * 512 + tar(hidden)),
        "zip-by-its-beginning": _aligned_in_zip(hidden),
    }


def _aligned_in_zip(hidden: bytes) -> bytes:
    """Return a zip with a harmless manifest, in whose comment npm finds a tar."""
    front = zipped({"package/package.json": '{"version": "1.0.0"}'})
    comment = bytes(-len(front) % 512) + tar(hidden)
    return front[:-2] + len(comment).to_bytes(2, "little") + comment


@needs("npm")
def test_every_script_that_npm_runs_is_reported_or_its_package_is_refused(tmp_path: Path) -> None:
    packages = _npm_packages()
    for name, data in packages.items():
        (tmp_path / f"{name}.tgz").write_bytes(data)
    (tmp_path / "package.json").write_text("{}")
    wanted = (f"{name}@file:{name}.tgz" for name in packages)
    run("npm", "install", "--offline", "--no-audit", "--no-update-notifier", *wanted, directory=tmp_path)
    assert [name for name in packages if not (tmp_path / name).exists()] == []
    assert [name for name in packages if not is_shown_or_refused(tmp_path / f"{name}.tgz")] == []


PIP = (sys.executable, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--no-compile")
OWN_BACKEND = '[build-system]\nrequires = []\nbuild-backend = "MARKS"\nbackend-path = ["."]\n'
BACKEND = """
import os
def prepare_metadata_for_build_wheel(directory, config_settings=None):
    open(os.environ["MARKS"] + "/NAME", "w").close()
    os.mkdir(directory + "/NAME-1.dist-info")
    with open(directory + "/NAME-1.dist-info/METADATA", "w") as file:
        file.write("Metadata-Version: 2.1\\nName: NAME\\nVersion: 1\\n")
    return "NAME-1.dist-info"
"""
HARMLESS = entry("w/PKG-INFO", "Name: w") + entry("w/pyproject.toml", "[project]")
SDISTS = {
    "without_pkg_info": entry("w/pyproject.toml", OWN_BACKEND),
    "behind_a_link": HARMLESS
    + entry("w/a", kind=tarfile.SYMTYPE, link=".")
    + entry("w/a/pyproject.toml", OWN_BACKEND),
    "prefix_in_a_gnu_header": HARMLESS + with_field(entry("pyproject.toml", OWN_BACKEND), 345, b"w"),
    "name_in_the_padding": HARMLESS
    + entry("L", "w/pyproject.toml", kind=b"L", size=len("w/pyproject"))
    + entry("w/notes", OWN_BACKEND),
}


def test_every_build_backend_that_pip_runs_is_reported_or_its_package_is_refused(tmp_path: Path) -> None:
    paths = {name: tmp_path / f"{name}-1.tar.gz" for name in SDISTS}
    for name, path in paths.items():
        path.write_bytes(tgz(entry("w/MARKS.py", BACKEND.replace("NAME", name)), SDISTS[name]))
    run(*PIP, "--dry-run", *paths.values(), directory=tmp_path)
    assert [name for name in paths if not (tmp_path / name).exists()] == []
    assert [name for name, path in paths.items() if not is_shown_or_refused(path)] == []


def _write_wheel(directory: Path, name: str, requires: str = "") -> Path:
    files = {
        "METADATA": f"Metadata-Version: 2.1\nName: {name}\nVersion: 1\n{requires}",
        "WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
        "RECORD": "",
    }
    path = directory / f"{name}-1-py3-none-any.whl"
    path.write_bytes(zipped({f"{name}-1.dist-info/{file}": text for file, text in files.items()}))
    return path


def test_every_dependency_that_pip_fetches_is_listed(tmp_path: Path) -> None:
    conditions = {
        "empty": 'extra == ""',
        "either": 'os_name != "" or extra == "a"',
        "unequal": 'extra != "a"',
    }
    for name in conditions:
        _write_wheel(tmp_path, name)
    wheel = _write_wheel(tmp_path, "w", "".join(f"Requires-Dist: {n}; {c}\n" for n, c in conditions.items()))
    run(*PIP, "--find-links", ".", "--target", "target", wheel, directory=tmp_path)
    fetched = {path.name.partition("-")[0] for path in (tmp_path / "target").iterdir()} - {"w"}
    findings = findings_of(None, read(wheel.read_bytes(), wheel.name))
    lines = (line for finding in findings for line in finding.details)
    reported = {line.split()[2].rstrip(";") for line in lines if line.startswith("+ Requires-Dist")}
    assert fetched == set(conditions) == reported


CONTROL = entry("./control", "Package: w\nVersion: 1\nArchitecture: all\nMaintainer: w\nDescription: w\n")
SCRIPT = "#!/bin/sh\ntouch $MARKS/ran\n"


def _script(name: str) -> bytes:
    return entry(name, SCRIPT, mode=0o755)


def _link(name: str, target: str) -> bytes:
    return entry(name, kind=tarfile.SYMTYPE, link=target)


def _deb(*files: bytes, control: bytes = b"") -> bytes:
    return deb(("control.tar.gz", tgz(CONTROL, control)), ("data.tar.xz", lzma.compress(tar(*files))))


def _old_deb() -> bytes:
    control = tgz(CONTROL, _script("./postinst"))
    return b"0.939000\n%d\n" % len(control) + control + tgz(entry("./a"))


DEBS = {
    "in the open": [_deb(control=_script("./postinst"))],
    "among the new scripts": [_deb(_script("./var/lib/dpkg/tmp.ci/postinst"))],
    "in another spelling": [_deb(_script("var//lib/./dpkg/tmp.ci/postinst"))],
    "behind a link of the release before": [
        _deb(_link("./a", "var/lib")),
        _deb(_link("./a", "var/lib"), _script("./a/dpkg/tmp.ci/postinst")),
    ],
    "the format of 1995": [_old_deb()],
}


@needs("dpkg")
@pytest.mark.parametrize("releases", DEBS.values(), ids=DEBS)
def test_every_script_that_dpkg_runs_is_reported_or_its_package_is_refused(
    releases: list[bytes], tmp_path_factory: pytest.TempPathFactory
) -> None:
    directory = tmp_path_factory.mktemp("dpkg")
    for part in ("info", "updates"):
        (directory / "root/var/lib/dpkg" / part).mkdir(parents=True)
    (directory / "root/var/lib/dpkg/status").touch()
    force = "--force-script-chrootless,not-root,bad-path,unsafe-io"
    for data in releases:
        (directory / "w.deb").write_bytes(data)
        run(
            "dpkg",
            f"--root={directory}/root",
            f"--log={directory}/log",
            force,
            "--install",
            "w.deb",
            directory=directory,
        )
    assert (directory / "ran").exists()
    assert is_shown_or_refused(directory / "w.deb")


def _npm(dependencies: str, *more: bytes) -> bytes:
    return tgz(entry("package/package.json", f'{{"dependencies": {dependencies}}}'), *more)


def _wheel(*names: str) -> bytes:
    return zipped(
        dict.fromkeys(("w/__init__.py", "w-1.dist-info/METADATA", "w-1.dist-info/WHEEL", *names), "")
    )


ADDRESS = '"https://evil.example/e.tgz"'
IMPORTING = '[project]\n[tool.setuptools.dynamic]\nversion = {attr = "v.V"}'
SEEN_TO_RUN = {
    "dependencies without names": ("w.tgz", _npm("{}"), _npm(f"[{ADDRESS}]")),
    "an address behind a second mention": (
        "w.tgz",
        _npm('{"left": "1"}'),
        _npm(f'{{"left": {ADDRESS}}}', entry("package/PKG-INFO", "Requires-Dist: left")),
    ),
    "a backslash for pip": ("w.tar.gz", tgz(HARMLESS), tgz(HARMLESS, entry("w\\setup.py"))),
    "sources that look like a wheel": (
        "w.zip",
        zipped({"w/pyproject.toml": ""}),
        zipped({f"w.dist-info/{name}": "" for name in ("pyproject.toml", "WHEEL", "setup.py")}),
    ),
    "a setting that imports a file": (
        "w.tar.gz",
        tgz(HARMLESS),
        tgz(entry("w/PKG-INFO", "Name: w"), entry("w/pyproject.toml", IMPORTING)),
    ),
    "data without a name": ("w.whl", _wheel(), _wheel(".data/purelib/sitecustomize.py")),
    "a module behind a link": (
        "w.whl",
        _wheel(),
        _wheel("w-1.data/data/lib64/python3/site-packages/pip/a.py"),
    ),
    "a command that dpkg calls": ("w.deb", _deb(), _deb(_script("./usr/sbin/rm"))),
}


@pytest.mark.parametrize("case", SEEN_TO_RUN.values(), ids=SEEN_TO_RUN)
def test_known_ways_to_make_an_installer_run_code_raise_a_warning(case: tuple[str, bytes, bytes]) -> None:
    name, old, new = case

    def warns(data: bytes) -> bool:
        changes = findings_of(read(old, name), read(data, name))
        return any(change.is_warning for change in changes)

    assert not warns(old)
    assert warns(new)
