# SPDX-License-Identifier: Apache-2.0
"""A real S3-compatible server, MinIO, on the loopback interface."""

import os
import shutil
import signal
import subprocess
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

import pytest

from coordinator.storage.bucket import BucketSettings
from tests.harness.ports import free_address
from tests.harness.waiting import eventually

CREDENTIALS: Final = {"AWS_ACCESS_KEY_ID": "quorumseal", "AWS_SECRET_ACCESS_KEY": "a-secret-for-tests"}


class ObjectStorage:
    """A running server with the buckets ``private`` and ``public``."""

    def __init__(self, process: subprocess.Popen[bytes], endpoint: str) -> None:
        self._process = process
        self.endpoint = endpoint

    def at(self, location: str) -> BucketSettings:
        return BucketSettings(location=location, endpoint=self.endpoint)

    def is_ready(self) -> bool:
        try:
            with urllib.request.urlopen(f"{self.endpoint}/minio/health/cluster", timeout=5):  # noqa: S310
                return True
        except OSError as error:
            getattr(error, "close", lambda: None)()
            return False

    @contextmanager
    def frozen(self) -> Iterator[None]:
        """Let the server accept connections, but never answer."""
        self._process.send_signal(signal.SIGSTOP)
        try:
            # A thread can still answer until the signal has stopped the whole process.
            os.waitid(os.P_PID, self._process.pid, os.WSTOPPED)
            yield
        finally:
            self._process.send_signal(signal.SIGCONT)


@contextmanager
def running_object_storage(directory: Path) -> Iterator[ObjectStorage]:
    """Start a server that keeps its data in a directory, and stop it afterward."""
    program = shutil.which("minio") or pytest.skip("object storage, for lack of minio")
    pytest.importorskip("obstore", reason="object storage, for lack of obstore")
    for bucket in ("private", "public"):
        (directory / bucket).mkdir(parents=True)
    user, password = CREDENTIALS.values()
    settings = {
        "ROOT_USER": user,
        "ROOT_PASSWORD": password,
        "BROWSER": "off",
        "UPDATE": "off",
        "CI_CD": "on",
    }
    environment = os.environ | {f"MINIO_{name}": value for name, value in settings.items()}
    address = free_address()
    certificates = f"--certs-dir={directory}-certificates"
    command = [program, "server", "--quiet", certificates, "--address", address, str(directory)]
    with subprocess.Popen(command, env=environment) as process:
        try:
            storage = ObjectStorage(process, f"http://{address}")
            eventually(storage.is_ready)
            yield storage
        finally:
            process.kill()
