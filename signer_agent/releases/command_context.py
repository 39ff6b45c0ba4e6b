# SPDX-License-Identifier: Apache-2.0
"""An agent, and whoever sits before it: what they typed, and where their answers go."""

import sys
from argparse import ArgumentParser
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from typing import Final

from quorumseal.cli.options import AgentOptions
from quorumseal.cli.prompts import YesOption, add_yes_option
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import plain, replace
from quorumseal.record.record import ReleaseRecord, ReleaseState
from quorumseal.record.severity import Severity
from quorumseal.rules.ceremony_state import CeremonyState, EndReason, cases_of
from quorumseal.terminal.record_screen import draw_next, draw_verdict
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.summary_line import Viewer, request_line, stale_signatures_text
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent, add_agent_options, open_agent
from signer_agent.releases.release_argument import (
    ReleaseArgument,
    ReleaseId,
    RequestIdOption,
    add_request_option,
    named_by,
    only_one,
)

STATE_CODES: Final = {
    ReleaseState.WAITING: "release.waiting",
    ReleaseState.APPROVED: "release.waiting",
    ReleaseState.REJECTED: "ceremony.vetoed",
    ReleaseState.CANCELLED: "ceremony.cancelled",
    ReleaseState.EXPIRED: "ceremony.expired",
    ReleaseState.HELD: "release.held",
    ReleaseState.REVOKED: "release.revoked",
    ReleaseState.LAPSED: "release.lapsed",
}
_ENDED_CODES: Final = {
    EndReason.COMMITTED: "request.already_approved",
    EndReason.REJECTED: "ceremony.vetoed",
    EndReason.CANCELLED: "ceremony.cancelled",
    EndReason.EXPIRED: "ceremony.expired",
    EndReason.SUPERSEDED: "ceremony.superseded",
    EndReason.VOID: "ceremony.void",
}


class CommandContext:
    """What all commands about releases share."""

    def __init__(self, agent: Agent, options: AgentOptions) -> None:
        self.agent, self.name = agent, agent.settings.name
        self.as_json: bool = options.json
        self.screen = Screen(sys.stderr if self.as_json else sys.stdout)
        self._typed: tuple[str, ...] = options.typed
        self._out: str | None = options.out
        transfers = "".join(
            f" {option} {shell_quote(path)}"
            for option, path in (("--from", options.source), ("--out", self._out))
            if path
        )
        self.viewer = Viewer(name=self.name, options=agent.home.option + transfers)

    @property
    def is_current(self) -> bool:
        """Whether the coordinator has just said that the replica has all."""
        return self.agent.stale is None and not self.agent.is_air_gapped

    def command(self, words: str) -> str:
        return f"quorumseal {words}{self.viewer.options}"

    def again(self, options: str) -> str:
        """Return the command that was typed, with more options."""
        end = self._typed.index("--") if "--" in self._typed else len(self._typed)
        words = [*map(shell_quote, self._typed)]
        return " ".join(["quorumseal", *words[:end], options, *words[end:]])

    def cases(self, release: ReleaseId) -> list[CeremonyState]:
        """Return all requests about a release, the oldest first; refuse if there is none."""
        if cases := cases_of(self.agent.history, *release):
            return cases
        reason = f"Nobody has asked for {release}"
        raise UserFacingError("release.unknown", reason, "See what there is:", command=self.command("list"))

    def choose(self, release: ReleaseId, prefix: str | None, *, prefer_own: bool = False) -> CeremonyState:
        """Return the request that is named, or the only one that is open, or the last of those that ended."""
        cases = self.cases(release)
        if prefix is not None:
            return named_by(cases, prefix)
        still_open = [state for state in cases if state.ending is None]
        if not still_open:
            return max(cases, key=lambda ceremony_state: ceremony_state.chain[-1].position)
        own = [state for state in still_open if prefer_own and self.name in state.request.requesters]
        return only_one(own or still_open)

    def check_open(self, ceremony_state: CeremonyState) -> None:
        if ceremony_state.ending is not None:
            release = ReleaseId.of(ceremony_state.request)
            record = self.record(release)
            _, ended = request_line(record, record.request(ceremony_state.request.digest), self.viewer)
            show = self.command(f"show {release.word}")
            reason = f"{ended}, so nothing was signed"
            raise UserFacingError(
                _ENDED_CODES[ceremony_state.ending], reason, "See how it stands:", command=show
            )

    def record(self, release: ReleaseId) -> ReleaseRecord:
        return self.agent.record(self.cases(release))

    def finish(self, release: ReleaseId, done: str, more: Mapping[str, object] | None = None) -> int:
        """Say what was signed, and how the release stands now."""
        is_known = bool(cases_of(self.agent.history, *release))
        record = self.record(release) if is_known else None
        if self.as_json:
            print_json({"done": True, "record": plain(record), **(more or {})})
            return ExitCode.DONE
        self.screen.say(Severity.PROVED, done)
        if not self.tell_of_transfer() and record is not None:
            draw_verdict(self.screen, record, self.viewer)
            if record.is_stopped:
                self._draw_after_stop(record)
            else:
                draw_next(self.screen, record, self.viewer)
        return ExitCode.DONE

    def _draw_after_stop(self, record: ReleaseRecord) -> None:
        from signer_agent.releases.bundle_download import bring_status

        state = self.agent.state
        if stale := stale_signatures_text(record, state.policy):
            self.screen.say(Severity.WARNING, stale)
        draw_next(self.screen, record, replace(self.viewer, status_file=bring_status(self.agent)))
        if state.blocked - {key.id for key in state.policy.revoked_keys}:
            label = "Consumers still trust blocked keys. After their owner has joined, or now:"
            self.screen.command(label, self.command("policy sign --since TIME"))

    def tell_of_transfer(self) -> bool:
        """If what was signed lies in a transfer file, say how it goes on."""
        if self._out is not None:
            self.screen.command("It counts once it is sent:", f"quorumseal submit {shell_quote(self._out)}")
        return self._out is not None


@contextmanager
def open_context(options: AgentOptions, *, needs_coordinator: bool = True) -> Iterator[CommandContext]:
    """Yield a context whose replica is up to date; if it need not be, a warning says when it is not."""
    with open_agent(options) as agent:
        if needs_coordinator:
            agent.sync()
        else:
            agent.sync_if_possible()
        yield CommandContext(agent, options)


class StatementOptions(AgentOptions, ReleaseArgument, RequestIdOption, YesOption):
    """The options of a command that signs a statement about one request."""


def add_statement_options(parser: ArgumentParser) -> None:
    """Add those of a command that signs something about one request."""
    add_request_option(parser)
    add_yes_option(parser)
    add_agent_options(parser)
