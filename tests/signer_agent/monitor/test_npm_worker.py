# SPDX-License-Identifier: Apache-2.0
"""Checks that npm tarballs are unpacked only in a worker, which inherits no credentials."""

import json
import sys
from pathlib import Path

import pytest

from quorumseal.interop.npm_metadata import expected_metadata, integrity_of, served_metadata
from signer_agent.monitor.items import CannotTellError
from signer_agent.monitor.npm import find_difference, read_packument
from tests.signer_agent.inspection.archives import entry, tgz

pytestmark = pytest.mark.slow


def compare_an_honest_package(
    origin: str = "https://npm.acme.example", registry: str = "https://npm.acme.example/"
) -> str:
    manifest = {"name": "widget", "version": "1.0.0"}
    tarball = tgz(entry("package/package.json", json.dumps(manifest)))
    dist = {"tarball": f"{origin}/widget/-/widget.tgz", "integrity": integrity_of(tarball)}
    document = json.dumps({"versions": {"1.0.0": {**manifest, "dist": dist}}}).encode()
    item = next(read_packument(document, registry))
    return find_difference(item, tarball)


def test_a_subverted_parser_inherits_no_credentials(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "tarfile.py").write_text("import os; print(*os.environ); raise SystemExit")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    monkeypatch.setenv("NPM_TOKEN", "secret")

    variables = compare_an_honest_package().split()

    assert "PYTHONPATH" in variables
    assert "NPM_TOKEN" not in variables


def test_a_crashed_parser_does_not_count_as_a_match(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert compare_an_honest_package() == ""

    (tmp_path / "tarfile.py").write_text("raise MemoryError")
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    with pytest.raises(CannotTellError):
        compare_an_honest_package()


@pytest.mark.skipif(sys.platform != "linux", reason="only the sandbox on Linux forbids opening files")
def test_a_subverted_parser_cannot_open_files(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    marker = tmp_path / "escaped"
    parser = f"import io\nTarError = ValueError\ndef open(**_):\n    return io.open({str(marker)!r}, 'w')\n"
    (tmp_path / "tarfile.py").write_text(parser)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))

    with pytest.raises(CannotTellError):
        compare_an_honest_package()

    assert not marker.exists()


def test_the_default_port_of_a_tarball_or_a_registry_is_no_difference() -> None:
    assert compare_an_honest_package(origin="https://npm.acme.example:443") == ""
    assert compare_an_honest_package(registry="https://npm.acme.example:443") == ""


@pytest.mark.parametrize(
    "origin",
    [
        "http://npm.acme.example:443",
        "http://npm.acme.example:80",
        "https://npm.acme.example:80",
        "https://npm.acme.example:4430",
        "https://npm.acme.example:443@evil.example",
        "https://npm.acme:443.example",
        "https://evil.example:443",
    ],
)
def test_a_tarball_at_another_scheme_host_or_port_is_a_difference(origin: str) -> None:
    assert "download host" in compare_an_honest_package(origin)


def test_a_tarball_url_cannot_pose_as_the_expected_download_host() -> None:
    expected = expected_metadata({}, b"")
    dist = {"tarball": expected["download host"], "integrity": expected["digest"]}

    served = served_metadata({"dist": dist}, "https://npm.acme.example/")

    assert [name for name in expected if served[name] != expected[name]] == ["download host"]
