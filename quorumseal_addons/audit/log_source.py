# SPDX-License-Identifier: Apache-2.0
"""Where an audit gets its log: from the auditor's own agent, or from a file with a trust file."""

from argparse import ArgumentParser
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from pathlib import Path

from quorumseal.addon_api.host import AgentHost, add_host_options, open_host
from quorumseal.cli.options import AgentOptions
from quorumseal.consumer.trust_context import read_trust_file
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError, exit_code_of
from quorumseal.frozen import Frozen, instant_text
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal.wire.transfer_files import Item, SplitViewProof, is_transfer_file, read_transfer_file
from quorumseal.wire.transport import LogPage
from quorumseal_addons.audit.log_verification.consistency import compare_copy, compare_document, judge_forks
from quorumseal_addons.audit.log_verification.context import AuditContext
from quorumseal_addons.audit.log_verification.coordinator_violations import Violation
from quorumseal_addons.audit.log_verification.period import Period, PeriodOptions, add_period_options
from quorumseal_addons.audit.log_verification.replay import Replay
from quorumseal_addons.audit.log_verification.temporary_store import open_scratch
from quorumseal_addons.audit.pack import read_manifest, read_pack


class SourceOptions(AgentOptions, PeriodOptions):
    """The options that ``add_source_options`` adds."""

    copy: str | None
    trust: str | None


class LogSource(Frozen):
    """What the options say about the log and the period."""

    copy: str | None
    """A pack or a transfer file; None for the agent's replica."""
    trust: str | None
    home: str | None
    period: Period

    @classmethod
    def of(cls, options: SourceOptions) -> "LogSource":
        period = Period(since=options.since, until=options.until)
        if period.since and period.until and period.until <= period.since:
            raise UserFacingError(
                "usage.arguments", "That period ends before it begins", "Swap the two dates."
            )
        return cls(copy=options.copy, trust=options.trust, home=options.home, period=period)

    @property
    def is_pack(self) -> bool:
        return self.copy is not None and Path(self.copy).is_dir()

    def command(self, words: str) -> str:
        """Return another audit command about the same log and period."""
        times = {"--since": self.period.since, "--until": self.period.until}
        options = {"" if words == "check" else "--log": self.copy, "--trust": self.trust, "--home": self.home}
        options |= {name: instant_text(at) for name, at in times.items() if at}
        given = (f"{name} {shell_quote(value)}".lstrip() for name, value in options.items() if value)
        return " ".join(["quorumseal audit", words, *given])


def add_source_options(parser: ArgumentParser, *, as_option: bool) -> None:
    about = "a pack, or a file of fetch --log (default: your agent's replica)"
    if as_option:
        parser.add_argument("--log", dest="copy", metavar="COPY", help=about)
    else:
        parser.add_argument("copy", nargs="?", metavar="COPY", help=about)
    parser.add_argument("--trust", metavar="FILE", help="the trust file; it must not have come with the copy")
    add_period_options(parser)
    add_host_options(parser)


class AgainstOption:
    """The option that ``add_against_option`` adds."""

    against: list[str]


def add_against_option(parser: ArgumentParser) -> None:
    about = "compare with another's pack, copy, bundle, status file or proof of a fork"
    parser.add_argument("--against", action="append", default=[], metavar="FILE", help=about)


@contextmanager
def open_audit(source: LogSource, options: SourceOptions) -> Iterator[AuditContext]:
    with ExitStack() as stack:
        if source.copy is None:
            host = stack.enter_context(open_host(options))
            pinned = read_trust_file(source.trust).root if source.trust else host.pinned
            trouble = _catch_up(host)
            replay = stack.enter_context(_replay(host.copy(), "Your replica", pinned))
            audit = AuditContext(
                replay, source.period, None if trouble else host.attachments, is_partial=trouble is not None
            )
            if trouble is not None:
                _record_trouble(audit, trouble)
        else:
            pinned = _find_pin(source, options)
            packed = read_manifest(source.copy).period if source.is_pack else Period()
            period = Period(
                since=source.period.since or packed.since, until=source.period.until or packed.until
            )
            replay = stack.enter_context(_replay(_read(source.copy), shell_quote(source.copy), pinned))
            audit = AuditContext(replay, period, is_partial=not (source.is_pack and packed.contains(period)))
        judge_forks(audit, audit.replay.forks, "this copy")
        yield audit


def _catch_up(host: AgentHost) -> QuorumsealError | None:
    """Return why the replica has not got what is new.  It is audited all the same: it may hold the proof."""
    try:
        with host.log():
            return None
    except QuorumsealError as error:
        try:
            next(host.copy(), None)
        except QuorumsealError:
            raise error from None
        return error


def _record_trouble(audit: AuditContext, trouble: QuorumsealError) -> None:
    reason = trouble.reason if isinstance(trouble, UserFacingError) else "It was refused"
    if exit_code_of(trouble.code) is ExitCode.USAGE:
        raise trouble
    says = f"Your agent could not read what is new. {reason} [{trouble.code}]"
    if trouble.code in ("log.behind", "log.broken", "log.proof"):
        audit.breaches.append(Violation(at=audit.at, code="unreadable", says=says))
    else:
        audit.doubts.append(says)


def _find_pin(source: LogSource, options: SourceOptions) -> str:
    if source.trust is not None:
        return read_trust_file(source.trust).root
    try:
        with open_host(options) as host:
            return host.pinned
    except QuorumsealError:
        reason = "Anybody can make a log that looks right, so only a trust file says whose this is"
        next_step = "Add --trust FILE, with one that you got in another way than the copy."
        raise UserFacingError("usage.arguments", reason, next_step) from None


def _read(path: str) -> Iterator[Item]:
    return read_pack(path) if Path(path).is_dir() else read_transfer_file(path)


@contextmanager
def _replay(items: Iterable[Item], name: str, pinned: str) -> Iterator[Replay]:
    with open_scratch() as store:
        try:
            replay = Replay(items, store, at=datetime.now(UTC))
        except UserFacingError:
            raise
        except QuorumsealError as error:
            reason = f"{name} holds no log that an agent would have kept: it was changed, or made up"
            clock = "Check this machine's clock. " if error.code == "log.time" else ""
            raise UserFacingError(error.code, reason, f"{clock}Ask another member for a copy.") from None
        if pinned not in replay.state.signed.root_digests:
            reason = f"{name} is of another organization, or ends before the root that you trust"
            raise UserFacingError(
                "root.not_pinned", reason, "Check the trust file, and ask for a newer copy."
            )
        yield replay


def compare_with(audit: AuditContext, paths: Sequence[str]) -> bool:
    """Return whether there were any, and all of them agree with this log."""
    before = len(audit.breaches), len(audit.doubts)
    for path in paths:
        name = shell_quote(path)
        if not Path(path).is_dir() and not is_transfer_file(path):
            compare_document(audit, path)
        elif any(isinstance(item, LogPage) for item in _read(path)):
            with _replay(_read(path), name, audit.state.signed.root_digests[0]) as other:
                compare_copy(audit, AuditContext(other, audit.period), name)
        elif any(isinstance(item, SplitViewProof) for item in _read(path)):
            judge_forks(audit, (item for item in _read(path) if isinstance(item, SplitViewProof)), name)
        else:
            audit.doubts.append(f"{name} holds nothing to compare")
    return bool(paths) and not audit.forks and before == (len(audit.breaches), len(audit.doubts))
