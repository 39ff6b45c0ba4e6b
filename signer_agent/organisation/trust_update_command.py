# SPDX-License-Identifier: Apache-2.0
"""``quorumseal trust update``."""

from argparse import ArgumentParser, Namespace
from collections.abc import Sequence
from datetime import UTC, datetime
from pathlib import Path

from quorumseal.cli import option_help
from quorumseal.cli.files import read_bundle_file, read_trust_file, replace_file, write_new_file
from quorumseal.cli.inputs import confirm, terminal_prompt
from quorumseal.refusal import FileError, PolicyForkError
from quorumseal.rules.releases.bundle_names import BUNDLE_FILE_SUFFIX
from quorumseal.terminal import Mark, distance_text, time_text
from quorumseal.terminal.screen import open_screen, print_json
from quorumseal.verifier.bundle import PolicyVersion, parse_version, read_bundle
from quorumseal.verifier.policy_chain import newest_policy, write_trust

_EXPIRED = 12


def add_update_trust_arguments(parser: ArgumentParser) -> None:
    parser.add_argument(
        "trust",
        nargs="?",
        type=Path,
        metavar="TRUST.JSON",
        help="the trust file to update (default: the one in the agent's folder)",
    )
    parser.add_argument(
        "known",
        nargs="*",
        type=Path,
        metavar="BUNDLE",
        help="bundles that you use, or folders of them, to see which will be refused",
    )
    parser.add_argument(
        "--bundle",
        action="append",
        default=[],
        type=Path,
        metavar="FILE",
        help="read the newest policy from this bundle, not from the coordinator; can be repeated",
    )
    parser.add_argument(
        "--home", metavar="DIR", help="the agent's folder, which says where the coordinator is"
    )
    parser.add_argument("--yes", action="store_true", help=option_help.YES)
    parser.epilog = "example:\n  quorumseal trust update trust.json published/ --bundle new.quorumseal.json"


def run_update_trust(arguments: Namespace) -> int:
    """Update a trust file to the newest policy, after verifying every version before it.

    The policies come from your agent's coordinator or, without a network, from a newer bundle (--bundle).
    The file then pins that policy's digest. Bundles whose policies do not include it are refused, for good:
    name yours to see them before you confirm.
    """
    file, chains = _sources(arguments)
    trust = read_trust_file(file)
    known = {path: read_bundle(read_bundle_file(path)).policies for path in _bundles(arguments.known)}
    try:
        signed = newest_policy([*chains, *known.values()], trust)
    except PolicyForkError as fork:
        kept = file.with_name(f"policy-fork-{datetime.now(UTC):%Y%m%dT%H%M%S}.json")
        write_new_file(kept, fork.evidence)
        open_screen().warn(f"both versions are kept in {kept}: give them to your auditor")
        raise
    at, newest, raised = datetime.now(UTC), signed.policy, trust.raised_to(signed)
    # a chain was walked from version 1, without a gap
    refused = sorted(str(path) for path, chain in known.items() if len(chain) < newest.version)
    if raised != trust:
        for path in refused:
            open_screen().warn(f"{path} will be refused from then on")
        question = f"Refuse policies before version {newest.version} from now on; there is no way back."
        confirm(question, terminal_prompt(), is_confirmed=arguments.yes, action="do so")
        replace_file(file, write_trust(raised))
    expired = newest.expires <= at
    if arguments.json:
        print_json(
            {
                "trust": str(file),
                "organisation": trust.organisation,
                "was": trust.minimum_version,
                "minimum_version": raised.minimum_version,
                "policy": signed.digest,
                "refused": refused,
                "expired": expired,
            }
        )
    else:
        screen = open_screen()
        before = "as before" if raised == trust else f"it was {trust.minimum_version}"
        screen.answer(Mark.DONE, f"{file} accepts policy version {newest.version} or newer; {before}")
        expires = f"{time_text(newest.expires)}, {distance_text(newest.expires, at)}"
        screen.facts([("  policy", signed.digest), ("  expires", expires)])
        if expired:
            screen.item(Mark.WARNING, "This policy has expired: ask for a newer bundle.")
    return _EXPIRED if expired else 0


def _sources(arguments: Namespace) -> tuple[Path, list[Sequence[PolicyVersion]]]:
    if arguments.bundle:
        if arguments.trust is None:
            raise FileError("usage.arguments", "--bundle needs the trust file, too")
        return arguments.trust, [read_bundle(read_bundle_file(path)).policies for path in arguments.bundle]
    from signer_agent.releases.session import open_session  # a consumer has no gRPC

    with open_session(arguments) as session:
        versions = [parse_version(version) for version in session.connection.organisation().policies]
        return arguments.trust or session.settings.trust, [versions]


def _bundles(paths: Sequence[Path]) -> list[Path]:
    return [
        bundle
        for path in paths
        for bundle in (sorted(path.glob(f"*{BUNDLE_FILE_SUFFIX}")) if path.is_dir() else [path])
    ]
