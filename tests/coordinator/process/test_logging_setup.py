# SPDX-License-Identifier: Apache-2.0
import json
import logging

from coordinator.process.logging_setup import JsonFormatter, TextFormatter, log_fields
from quorumseal.errors import QuorumsealError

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
    assert (line["level"], line["caller"], line["code"]) == ("error", "alice", "key.blocked")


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
