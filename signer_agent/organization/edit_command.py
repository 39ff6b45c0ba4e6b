# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal policy edit``, which drafts a policy change and adds the first signature."""

import os
import subprocess
from argparse import ArgumentParser
from collections.abc import Mapping, Sequence
from contextlib import suppress
from datetime import datetime

from quorumseal.cli.options import AgentOptions, add_agent_options
from quorumseal.cli.prompts import YesOption, add_yes_option, can_ask
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError
from quorumseal.frozen import replace
from quorumseal.platforms.programs import DEFAULT_EDITOR, split_command
from quorumseal.policy.fingerprints import read_fingerprint
from quorumseal.policy.policy_config import PolicyConfig, policy_config_of
from quorumseal.policy.policy_edits import PolicyEditOptions, draft_change, select_enrollments
from quorumseal.policy.policy_file_reader import MAX_POLICY_FILE_BYTES, read_policy_config
from quorumseal.policy.policy_file_writer import write_policy_config
from quorumseal.policy.proposal_checks import check_change
from quorumseal.policy.retirement import draft_new_log, select_retired
from quorumseal.rules.proposals import Enrollment
from quorumseal.system.files import read_bytes, remove_file, replace_file
from quorumseal.terminal.untrusted_text import shell_quote
from signer_agent.agent import Agent
from signer_agent.organization import proposals
from signer_agent.organization.shipped_changes import digest_of_list, upload_again
from signer_agent.organization.sign_command import can_offer
from signer_agent.replica.errors import explain
from signer_agent.signing.statements import now
from signer_agent.startup import open_agent

ABOUT = """\
Propose and sign a change to the policy. The other administrators then sign it
with "quorumseal policy sign".

Without FILE or options, this command opens policy.toml in your editor. The new
policy revokes all blocked keys, unless you keep them with --unblock. You must
name each blocked offline key in either --unblock or --revoke-key.

To add or remove a signer, or to change their roles, use "quorumseal team"."""


class RevocationOptions:
    """The options that ``add_revocation_options`` adds."""

    revoke_key: list[str]
    unblock: list[str]


class Options(AgentOptions, YesOption, proposals.KeyChangeOptions, RevocationOptions):
    """The options of ``quorumseal policy edit``."""

    file: str | None
    renew: bool
    renew_root: bool
    new_log: bool
    retire_before: datetime | None
    keep: list[str]
    shipped: str | None


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("file", nargs="?", metavar="FILE", help='an edited copy of the output of "policy show --toml"')
    add_revocation_options(parser)
    proposals.add_key_change_options(parser)
    add("--shipped", metavar="FILE", help='acknowledge the items in a list from "monitor --accept"')
    add("--renew", action="store_true", help="make the policy valid for one year from now")
    about = "supersede a root of trust that was signed but never adopted"
    add("--renew-root", action="store_true", help=about)
    add("--new-log", action="store_true", help="start a new log that keeps all releases")
    about = "start a new log without the releases approved before DATE, to shrink the status file"
    add("--retire-before", type=proposals.read_time, metavar="DATE", help=about)
    about = "with --retire-before, do not retire this product or release"
    add("--keep", action="append", default=[], metavar="PRODUCT[@VERSION]", help=about)
    add_yes_option(parser)
    add_agent_options(parser)


def add_revocation_options(parser: ArgumentParser) -> None:
    """Add the options that revoke or unblock keys, which ``team remove`` has too."""
    add = parser.add_argument
    about = (
        "revoke a signer's current and former everyday keys, or a key by its fingerprint, "
        "which can also revoke its owner's agent key and earlier keys"
    )
    add("--revoke-key", action="append", default=[], type=read_fingerprint, metavar="NAME", help=about)
    about = "unblock the keys of a signer, or one key by its fingerprint"
    add("--unblock", action="append", default=[], type=read_fingerprint, metavar="NAME", help=about)


def run(options: Options) -> int:
    edit_options = PolicyEditOptions(
        revoke=frozenset(options.revoke_key),
        unblock=frozenset(options.unblock),
        confirmed=frozenset(options.key),
        since=options.since,
        renew=options.renew,
        renew_root=options.renew_root,
        is_unattended=options.yes,
    )

    has_no_edits = options.file is None and edit_options == PolicyEditOptions(is_unattended=options.yes)
    is_new_log = options.new_log or options.retire_before is not None
    _check_combination(options, is_new_log=is_new_log, has_no_edits=has_no_edits)

    copies = {digest_of_list(options.shipped): options.shipped} if options.shipped else {}
    with open_agent(options) as agent:
        state = agent.sync_if_possible()
        if has_no_edits and copies:
            is_uploaded = upload_again(agent, copies, as_json=options.json)
            if is_uploaded:
                return ExitCode.DONE

        proposals.check_may_propose(agent)
        if is_new_log:
            return _propose_new_log(agent, options)

        config = policy_config_of(state.root, state.policy)
        edited = None
        if has_no_edits and not copies:
            edited = _edit(agent, config)

        try:
            config = _apply_files(config, edited or options.file, copies)
            if copies:
                edit_options = replace(edit_options, shipped_copies=copies)
            exit_code = propose(agent, config, edit_options, as_json=options.json)
        except QuorumsealError as unexplained:
            raise _explain_failure(agent, unexplained, edited) from None

        if edited:
            remove_file(edited)
    return exit_code


def _check_combination(options: Options, *, is_new_log: bool, has_no_edits: bool) -> None:
    """Fail if the options contradict each other."""
    if options.keep and options.retire_before is None:
        raise UserFacingError(
            "usage.arguments", "--keep requires --retire-before", "Add --retire-before DATE."
        )

    has_other_changes = bool(options.shipped) or not has_no_edits
    if is_new_log and has_other_changes:
        reason = "A new log cannot be combined with other changes to the policy"
        raise UserFacingError("usage.arguments", reason, "Propose the other changes separately.")


def _apply_files(config: PolicyConfig, file: str | None, shipped_copies: Mapping[str, str]) -> PolicyConfig:
    """Return the configuration with the user's ``policy.toml`` and ``shipped.txt``, if they gave any."""
    if file is not None:
        text = read_bytes(file, MAX_POLICY_FILE_BYTES).decode(errors="replace")
        config = read_policy_config(text, file, current=config)

    if shipped_copies:
        digest = next(iter(shipped_copies))
        config = replace(config, settings=replace(config.settings, shipped=digest))
    return config


def _explain_failure(agent: Agent, unexplained: QuorumsealError, edited: str | None) -> UserFacingError:
    """Explain an error, and tell a user who worked in the editor where to find their edits."""
    error = explain(unexplained, agent.home.option)
    if edited and error.code != "policy.unchanged":
        error.warnings = (f'Your edits are saved. To resume, pass {shell_quote(edited)} to "policy edit".',)
    return error


def propose(
    agent: Agent,
    config: PolicyConfig,
    options: PolicyEditOptions,
    enrollments: Sequence[Enrollment] | None = None,
    *,
    as_json: bool,
) -> int:
    """Propose and sign a change, or sign another administrator's proposal of exactly the same change.

    By default, the change uses the pending enrollments of the signers whom it names.
    """
    context = proposals.read_policy_context(agent)
    state = context.state
    joined = state.root.organization
    if config.organization != joined:
        reason = f"The policy file is for {config.organization}, but you are a member of {joined}"
        command = agent.home.command("policy show --toml")
        raise UserFacingError(
            "policy.incorrect", reason, "To print your current policy, run:", command=command
        )

    if enrollments is None:
        pending = proposals.open_enrollments(agent.transport.get_pending(), state)
        enrollments = select_enrollments(pending, config, options, context)
    proposal = draft_change(config, options, enrollments, context, at=now())

    check_change(proposal, context, at=now())  # The other administrators will apply the same checks.
    if not options.renew and not proposals.changes_in(proposal, state):
        reason = "The new policy would be the same as the current policy"
        command = agent.home.command("policy show")
        raise UserFacingError("policy.unchanged", reason, "To see the current policy, run:", command=command)
    proposals.check_may_propose(agent, proposal)

    for other in proposals.find_competing(agent, agent.transport.get_pending()):
        # Drafts of the same change differ only in the newest release that each administrator has seen.
        aligned = replace(other.policy, digest=proposal.policy.digest, seen=proposal.policy.seen)
        if aligned == proposal.policy and can_offer(other, context, options):
            return proposals.show_and_sign(agent, other, context, options, as_json=as_json)
    return proposals.show_and_sign(agent, proposal, context, options, as_json=as_json)


def _propose_new_log(agent: Agent, options: Options) -> int:
    context = proposals.read_policy_context(agent)
    before = options.retire_before
    at = now()
    retired = select_retired(context, before, set(options.keep)) if before else set()

    origin = f"{context.state.root.organization}/log/{at:%Y%m%d-%H%M%S}-{context.state.size}"
    proposal = draft_new_log(context, retired, origin=origin, at=at)
    check_change(proposal, context, at=at)

    edit_options = PolicyEditOptions(is_unattended=options.yes)
    return proposals.show_and_sign(agent, proposal, context, edit_options, as_json=options.json)


def _edit(agent: Agent, config: PolicyConfig) -> str:
    """Open the policy in the user's editor, and return the path of the edited file."""
    file = str(agent.home.directory / "policy.toml")
    editor = os.environ.get("VISUAL") or os.environ.get("EDITOR")
    next_step = 'Save the policy to a file, edit the file, and pass it to "policy edit". To save it, run:'
    command = f"{agent.home.command('policy show --toml')} > policy.toml"
    if not editor and not can_ask():
        reason = "Cannot open an editor, because EDITOR is not set and standard input is not a terminal"
        raise UserFacingError("usage.no_terminal", reason, next_step, command=command)

    editor = editor or DEFAULT_EDITOR
    replace_file(file, write_policy_config(config).encode())
    with suppress(OSError, ValueError):
        process = subprocess.run([*split_command(editor), file], check=False)  # noqa: S603 - the user chose the editor
        if process.returncode == 0:
            return file

    reason = f"The editor {shell_quote(editor)} could not be started, or exited with an error"
    raise UserFacingError("usage.editor", reason, next_step, command=command)
