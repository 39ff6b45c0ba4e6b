# SPDX-License-Identifier: Apache-2.0
"""``quorumseal fetch``."""

import os
from argparse import ArgumentParser
from collections.abc import Mapping
from typing import Final

from quorumseal.artifacts.sidecars import write_beside
from quorumseal.cli.options import AgentOptions
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.frozen import plain
from quorumseal.kernel.policy import Action
from quorumseal.record.severity import Severity
from quorumseal.rules.ceremony_state import CeremonyState
from quorumseal.rules.images import images_in
from quorumseal.rules.policy_settings import is_demo
from quorumseal.rules.publication import bundle_name
from quorumseal.rules.validity import Validity, standing_of
from quorumseal.system.files import replace_file
from quorumseal.terminal.formatting import names_text
from quorumseal.terminal.screen import print_json
from quorumseal.terminal.summary_line import verdict_line
from quorumseal.terminal.times import time_text
from quorumseal.terminal.untrusted_text import shell_quote, visible
from signer_agent.agent import add_agent_options, open_agent
from signer_agent.offline_transfer import write_copy
from signer_agent.releases.bundle_download import STATUS_NAME, fetch_published
from signer_agent.releases.command_context import STATE_CODES, CommandContext
from signer_agent.releases.release_argument import ReleaseId, add_release_argument
from signer_agent.releases.release_history import released_as
from signer_agent.signing.statements import now

ABOUT: Final = """\
Get what consumers need beside a release's files: its bundle, and the status
file. Both are verified before they are written.

  quorumseal fetch widget@1.0 --to dist
  quorumseal fetch --status          only the status file, after a revocation
  quorumseal fetch --log FILE        for an air-gapped signer, or an auditor"""

_MAX_NAMED_FILES: Final = 3


class Options(AgentOptions):
    """The options of ``quorumseal fetch``."""

    release: ReleaseId | None
    to: str
    status: bool
    log: str | None


def add_arguments(parser: ArgumentParser) -> None:
    add_release_argument(parser, optional=True)
    parser.add_argument(
        "--to", default="", metavar="DIR", help="the directory to write in (default: this one)"
    )
    parser.add_argument("--status", action="store_true", help="get only the status file")
    parser.add_argument("--log", metavar="FILE", help="write this machine's copy of the log")
    add_agent_options(parser)


def run(options: Options) -> int:
    if (options.release is not None) + options.status + (options.log is not None) != 1:
        raise UserFacingError(
            "usage.arguments", "Say what to fetch", "Name one of: a release, --status, --log FILE."
        )
    with open_agent(options) as agent:
        context = CommandContext(agent, options)
        if options.log is not None:
            _make_directory(options.to)
            _fetch_log(context, os.path.join(options.to, options.log))
        else:
            agent.sync()
            if options.release is None:
                _fetch_status(context, options.to)
            else:
                _fetch_release(context, options.release, options.to)
    return ExitCode.DONE


def _fetch_log(context: CommandContext, path: str) -> None:
    write_copy(context.agent, path)
    state, name = context.agent.replica.state, shell_quote(os.path.basename(path))
    if context.as_json:
        print_json(
            {"done": True, "log": path, "entries": state.size if state else 0, "current": context.is_current}
        )
        return
    if state is None:
        context.screen.say(
            Severity.WAITING, f"{shell_quote(path)} has what is proposed so far: there is no log yet."
        )
        context.screen.command(
            "On an air-gapped machine:", f"quorumseal join --from {name} --out signed.transfer"
        )
        return
    context.screen.say(
        Severity.PROVED, f"{shell_quote(path)} has the log up to {time_text(state.witness_state.at)}."
    )
    context.screen.command("On an air-gapped machine:", f"quorumseal list --from {name}")


def _fetch_status(context: CommandContext, directory: str) -> None:
    published, status = fetch_published(context.agent, None)
    [path] = _write(directory, {STATUS_NAME: published.status})
    if context.as_json:
        print_json({"done": True, "status": path})
        return
    context.screen.say(Severity.PROVED, f"{shell_quote(path)} is the status as of {time_text(status.as_of)}.")
    context.screen.add("Put it where consumers get your releases.")


def _fetch_release(context: CommandContext, release: ReleaseId, directory: str) -> None:
    ceremony_state = _find_standing(context, release)
    published, _ = fetch_published(context.agent, ceremony_state)
    # The status first, and the name is ours: a bundle never lies there with an older status.
    status, bundle = _write(
        directory, {STATUS_NAME: published.status, bundle_name(ceremony_state): published.bundle}
    )
    beside = write_beside(directory, ceremony_state.release, published.beside)
    record, (has_files, command) = (
        context.record(release),
        _verify_command(context, ceremony_state, directory, bundle, status),
    )
    if context.as_json:
        print_json(
            {
                "done": True,
                "record": plain(record),
                "bundle": bundle,
                "status": status,
                "beside": beside,
                "undelivered": plain(published.undelivered),
                "verify": command,
            }
        )
        return
    context.screen.say(
        Severity.PROVED, f"Fetched and verified {shell_quote(bundle)} and {shell_quote(status)}."
    )
    if (verdict := verdict_line(record, context.viewer))[0] is not Severity.PROVED:
        context.screen.say(*verdict)
    if beside:
        context.screen.say(
            Severity.FACT, f"For other tools to check: {names_text([*map(shell_quote, beside)])}."
        )
    context.screen.add(f"Give {'these' if beside else 'both'} to consumers, beside the files.")
    for delivery in published.undelivered:
        why = (
            visible(delivery.trouble)
            if delivery.trouble
            else f"{delivery.add_on} for {release}: it takes longer"
        )
        context.screen.say(Severity.WARNING, f"Not delivered yet: {why}. Fetch again, or tell the operator.")
    context.screen.line()
    context.screen.command(
        "Check as they will:" if has_files else "With the files beside them, check:", command
    )


def _find_standing(context: CommandContext, release: ReleaseId) -> CeremonyState:
    """Return a release that verifies, or else a break-glass."""
    agent, record = context.agent, context.record(release)
    for wanted in (Validity.GOOD, Validity.PROVISIONAL):
        for ceremony_state in reversed(released_as(agent.history, release)):
            if standing_of(ceremony_state, agent.state, agent.history, at=now()).condition is wanted:
                return ceremony_state
    code = STATE_CODES.get(record.verdict.state, "bundle.missing")
    label, words = "See how it stands:", f"show {release.word}"
    if code == "release.waiting":
        label, words = "Wait for it:", f"wait {release.word}"
    elif code in ("release.held", "release.revoked"):
        label, words = "Consumers learn that from the status file:", "fetch --status"
    reason = f"Nothing was written: {verdict_line(record, context.viewer)[1]}"
    raise UserFacingError(code, reason, label, command=context.command(words))


def _make_directory(directory: str) -> None:
    try:
        os.makedirs(directory or os.curdir, exist_ok=True)
    except OSError as error:
        reason = f"{shell_quote(directory)} cannot be made: {error.strerror}"
        raise UserFacingError("usage.file", reason, "Name another directory with --to.") from None


def _write(directory: str, files: Mapping[str, bytes]) -> list[str]:
    _make_directory(directory)
    paths = [os.path.join(directory, name) for name in files]
    for path, data in zip(paths, files.values(), strict=True):
        replace_file(path, data)
    return paths


def _verify_command(
    context: CommandContext, ceremony_state: CeremonyState, directory: str, bundle: str, status: str
) -> tuple[bool, str]:
    """Return whether this machine has files of the release, and the command that verifies them."""
    agent, names = (
        context.agent,
        [subject.name for subject in ceremony_state.request.artifacts if subject.uri is None],
    )
    places = [directory, "", *([str(agent.settings.artifacts)] if agent.settings.artifacts else [])]
    candidates = ([os.path.join(place, name) for name in names] for place in places)
    found = next(filter(None, ([*filter(os.path.isfile, candidate)] for candidate in candidates)), [])
    paths = (found or [os.path.join(directory, name) for name in names])[:_MAX_NAMED_FILES]
    words = [os.path.join(os.curdir, path) if path.startswith("-") else path for path in paths]
    if not names:
        words = ["--image", images_in(ceremony_state.request.artifacts)[0].pinned]
    words += ["--trust", str(agent.home.trust_file), "--version", ceremony_state.request.version]
    is_beside = paths and os.path.abspath(os.path.dirname(paths[0])) == os.path.abspath(directory)
    if not is_beside or agent.trust.status_url:
        words += ["--bundle", bundle, "--status", status]
    if ceremony_state.request.action is Action.BREAK_GLASS:
        words.append("--allow-break-glass")
    if is_demo(agent.state.policy):
        words.append("--allow-demo")
    return bool(found or not names), " ".join(["quorumseal verify", *map(shell_quote, words)])
