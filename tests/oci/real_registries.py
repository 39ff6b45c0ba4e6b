# SPDX-License-Identifier: Apache-2.0
"""Runs olareg, a real registry that supports the referrers API, which crane's registry does not."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from quorumseal.system.http_client import HttpClient, HttpRequestError, parse_http_url
from tests.harness.ports import free_port
from tests.harness.waiting import eventually

_PATIENCE = 120


@contextmanager
def real_registry(directory: Path) -> Iterator[str]:
    """Serve an empty registry, and yield its address. The registry writes its log to the directory."""
    port = free_port()
    host = f"127.0.0.1:{port}"
    words = f"olareg serve --addr 127.0.0.1 --port {port} --store-type mem --api-delete".split()
    with (directory / "registry.log").open("wb") as log:
        process = subprocess.Popen(words, stdout=log, stderr=log, cwd=directory)
    try:
        _wait_for(host, process, directory / "registry.log")
        yield host
    finally:
        process.terminate()
        process.wait(_PATIENCE)


def _wait_for(host: str, process: subprocess.Popen[bytes], log: Path) -> None:
    def is_serving() -> bool:
        assert process.poll() is None, log.read_text()
        try:
            HttpClient(seconds=1).call("GET", parse_http_url(f"http://{host}/v2/"), {})
        except HttpRequestError:
            return False
        return True

    eventually(is_serving, f"the registry that writes {log}")
