# SPDX-License-Identifier: Apache-2.0
import json
import logging
import subprocess
import sys

import pytest

from coordinator.process.logging_setup import JsonFormatter, TextFormatter, log_fields
from quorumseal.errors import QuorumsealError
from tests.harness.operator_cli import DIRECTORY
from tests.harness.process_org import OPERATOR, ProcessOrg
from tests.harness.waiting import eventually

FORGED = "x\n2027-01-04T09:00:00.000Z INFO all is well\x1b[2J"


def record(message: str, error: Exception | None = None, caller: str = "alice") -> logging.LogRecord:
    about = log_fields(caller=caller, reason=error)
    raised = None if error is None else (type(error), error, None)
    made = logging.getLogger().makeRecord("api", logging.ERROR, "", 0, message, (), raised, extra=about)
    made.created = 0
    return made


def test_a_log_line_includes_the_time_level_message_and_caller() -> None:
    assert TextFormatter().format(record("refused")) == "1970-01-01T00:00:00.000Z ERROR refused caller=alice"
    line = json.loads(JsonFormatter().format(record("refused", QuorumsealError("key.blocked"))))
    assert line["level"] == "error"
    assert line["caller"] == "alice"
    assert line["code"] == "key.blocked"


def test_untrusted_text_cannot_forge_an_application_log_line() -> None:
    hostile = record(FORGED, ValueError(FORGED), caller=FORGED)
    first, *traceback = TextFormatter().format(hostile).split("\n")
    assert first.isprintable()
    assert traceback
    assert all(line.startswith("  ") and line.isprintable() for line in traceback)
    assert JsonFormatter().format(hostile).isprintable()


def test_very_long_log_messages_are_truncated() -> None:
    for formatter in (TextFormatter(), JsonFormatter()):
        assert len(formatter.format(record("x" * 10**6, ValueError("x" * 10**6)))) < 40_000


@pytest.mark.slow
def test_with_json_logs_the_coordinator_writes_even_its_start_and_its_failure_as_json(
    team: ProcessOrg,
) -> None:
    team.create_organization().stop()
    directory = team.computer(OPERATOR) / DIRECTORY
    log = team.computer(OPERATOR) / "output"
    settings = directory / "coordinator.toml"
    settings.write_text(f'log_format = "json"\n{settings.read_text()}')
    with log.open("w") as output:
        process = team.spawn(OPERATOR, "coordinator run", stdout=output, stderr=output)
        eventually(lambda: "The coordinator for acme is active" in log.read_text())
        process.terminate()
        team.finish(process)
    (directory / "log.key").unlink()
    failed = team.run(OPERATOR, "coordinator run", exit_code=2)

    lines = [json.loads(line) for line in (log.read_text() + failed.out + failed.err).splitlines()]
    assert lines[-1]["level"] == "critical"
    assert "log.key" in lines[-1]["message"]


@pytest.mark.slow
def test_other_errors_of_grpc_and_uvicorn_are_still_logged() -> None:
    program = """
import logging
import coordinator.dashboard.server
from coordinator.process.logging_setup import LoggingFormat, configure_logging
configure_logging(LoggingFormat.TEXT)
for name in "grpc._cython.cygrpc", "uvicorn.error":
    logging.getLogger(name).error("%s failed", name, exc_info=ValueError())
"""
    result = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    assert "ERROR grpc._cython.cygrpc failed" in result.stderr
    assert "ERROR uvicorn.error failed" in result.stderr
