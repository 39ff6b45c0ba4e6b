# SPDX-License-Identifier: Apache-2.0
"""The running log: what the coordinator tells its operator, a line each on stderr, as text or JSON.

It is not *the log*, which records decisions: nothing here is signed.  Foreign text is escaped so that it
cannot pass for a line of ours, and no secret is ever logged.
"""

import json
import logging
import os
import sys
import threading
from datetime import UTC, datetime
from enum import StrEnum
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.proofs.strict_json.values import instant_text, truncate_to_milliseconds
from quorumseal.terminal.untrusted_text import visible

_MAX_MESSAGE_CHARS: Final = 4000
_MAX_TRACEBACK_CHARS: Final = 32_000
_FIELDS: Final = "about"
_log = logging.getLogger(__name__)


class LoggingFormat(StrEnum):
    """How a line is written."""

    TEXT = "text"
    JSON = "json"
    """One object on each line, for programs."""


def log_fields(
    *, reason: BaseException | None = None, caller: str = "", call: str = ""
) -> dict[str, dict[str, str]]:
    """Return the fields of a line, for ``extra``."""
    code = reason.code if isinstance(reason, QuorumsealError) else ""
    facts = {"code": code, "caller": caller, "call": call}
    return {_FIELDS: {name: value for name, value in facts.items() if value}}


class TextFormatter(logging.Formatter):
    """Time, level, message and fields; a traceback follows, indented."""

    def format(self, record: logging.LogRecord) -> str:
        said = visible(record.getMessage(), limit=_MAX_MESSAGE_CHARS)
        facts = "".join(f" {name}={visible(value)}" for name, value in _fields_of(record).items())
        traceback = (f"  {visible(each)}" for each in _traceback(self, record).split("\n") if each)
        return "\n".join([f"{_time_of(record)} {record.levelname} {said}{facts}", *traceback])


class JsonFormatter(logging.Formatter):
    """One object: ``at``, ``level``, ``logger``, ``message``, the fields, ``traceback``; all ASCII."""

    def format(self, record: logging.LogRecord) -> str:
        line = {
            "at": _time_of(record),
            "level": record.levelname.lower(),
            "logger": record.name,
            "message": record.getMessage()[:_MAX_MESSAGE_CHARS],
            **_fields_of(record),
        }
        if traceback := _traceback(self, record):
            line["traceback"] = traceback
        return json.dumps(line)


def configure_logging(line_format: LoggingFormat) -> None:
    """Log to standard error from now on.  Call it before gRPC is loaded."""
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(JsonFormatter() if line_format is LoggingFormat.JSON else TextFormatter())
    logging.basicConfig(level=logging.INFO, handlers=[handler])
    logging.getLogger("alembic").setLevel(logging.WARNING)
    logging.captureWarnings(True)
    os.environ.setdefault("GRPC_VERBOSITY", "NONE")  # its core writes lines of its own, past every handler
    threading.excepthook = _log_thread_end


def _log_thread_end(ended: threading.ExceptHookArgs) -> None:
    name = ended.thread.name if ended.thread else "a thread"
    _log.critical("%s ended by an unforeseen error", name, exc_info=ended.exc_value)


def _fields_of(record: logging.LogRecord) -> dict[str, str]:
    facts: dict[str, str] = getattr(record, _FIELDS, {})
    return facts


def _time_of(record: logging.LogRecord) -> str:
    return instant_text(truncate_to_milliseconds(datetime.fromtimestamp(record.created, UTC)))


def _traceback(formatter: logging.Formatter, record: logging.LogRecord) -> str:
    return formatter.formatException(record.exc_info)[-_MAX_TRACEBACK_CHARS:] if record.exc_info else ""
