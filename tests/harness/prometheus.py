# SPDX-License-Identifier: Apache-2.0
"""A real Prometheus server on the loopback interface."""

import json
import shutil
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import Any, Final
from urllib.parse import urlencode

import pytest

from tests.harness.ports import free_address
from tests.harness.waiting import eventually

_MAX_WAIT_SECONDS: Final = 180


class Prometheus:
    """A client for the server's query API."""

    def __init__(self, address: str) -> None:
        self.address = address

    def query(self, expression: str) -> list[Any]:
        """Return the series that a PromQL expression selects now."""
        with closing(HTTPConnection(self.address)) as connection:
            connection.request("GET", f"/api/v1/query?{urlencode({'query': expression})}")
            answer = json.load(connection.getresponse())
        assert answer["status"] == "success", answer
        return list(answer["data"]["result"])

    def alerts(self, expression: str = 'ALERTS{alertstate="firing"}') -> set[str]:
        """Return the names of the alerts that the expression selects, which by default are firing now."""
        return {series["metric"]["alertname"] for series in self.query(expression)}

    def wait_for(self, expression: str) -> None:
        """Wait until the expression selects something. The server may still be starting."""

        def has_series() -> bool:
            with suppress(OSError, ValueError):
                return bool(self.query(expression))
            return False

        try:
            eventually(has_series, seconds=_MAX_WAIT_SECONDS, pause=0.25)
        except TimeoutError:
            pytest.fail(f"Nothing matches {expression}. These alerts are firing: {self.alerts()}")


@contextmanager
def running_prometheus(
    directory: Path, rules: Sequence[Mapping[str, Any]], targets: Sequence[str], interval: str
) -> Iterator[Prometheus]:
    """Start a server, and yield it once it has scraped every target and no longer misses a coordinator."""
    program = shutil.which("prometheus") or pytest.skip("alerts in a real server, for lack of prometheus")
    settings = {
        "global": {"scrape_interval": interval, "evaluation_interval": interval},
        "rule_files": ["rules.yml"],
        "scrape_configs": [{"job_name": "quorumseal", "static_configs": [{"targets": targets}]}],
    }
    (directory / "rules.yml").write_text(json.dumps({"groups": [{"name": "quorumseal", "rules": rules}]}))
    (directory / "prometheus.yml").write_text(json.dumps(settings))
    server = Prometheus(free_address())
    # Without a storage path, Debian's build would keep its data in /var/lib, and share it between tests.
    options = ["--config.file=prometheus.yml", "--storage.tsdb.path=data", "--log.level=warn"]
    options.append(f"--web.listen-address={server.address}")
    with subprocess.Popen([program, *options], cwd=directory) as process:
        try:
            server.wait_for(f'sum(up) == {len(targets)} unless on () ALERTS{{alertname="QuorumsealDown"}}')
            yield server
        finally:
            process.kill()
