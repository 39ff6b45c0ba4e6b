# SPDX-License-Identifier: Apache-2.0
"""``quorumseal export policy``."""

import sys
from argparse import ArgumentParser
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final, NoReturn

from quorumseal.addon_api.host import add_host_options, open_host
from quorumseal.cli.options import AgentOptions, read_name
from quorumseal.consumer.error_messages import explaining
from quorumseal.consumer.trust_context import gather_knowledge
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError, require
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.status import check_fresh
from quorumseal.proofs.strict_json.values import instant_text
from quorumseal.record.severity import Severity
from quorumseal.system.files import replace_file
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal_addons.exports.cosign import write_cosign_script
from quorumseal_addons.exports.kyverno import write_kyverno_policy
from quorumseal_addons.exports.openshift import write_openshift_policy
from quorumseal_addons.exports.podman import PODMAN_REMARKS, write_podman_policy
from quorumseal_addons.exports.requirements import SignatureRequirement, make_demand
from quorumseal_addons.images.reference import read_reference

ABOUT: Final = """\
Write the policy for another tool, so that it demands the same quorum, or the
release key. Members need no --trust: their agent knows the policy.

  quorumseal export policy kyverno widget r.acme.example/widget --to w.yaml
  quorumseal export policy cosign widget --to approved.sh --trust trust.json"""

_COMPARING_NAMES: Final = {"openshift": write_openshift_policy, "podman": write_podman_policy}
"""They know no quorum: they demand the release key, and compare the image's name with the signed one."""


class Options(AgentOptions):
    """The options of ``quorumseal export policy``."""

    tool: str
    product: str
    images: list[str]
    to: str
    release_key: bool
    any_tag: bool
    mirror_of: str | None
    trust: str | None
    status: str | None


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("tool", choices=["cosign", "kyverno", *_COMPARING_NAMES], metavar="TOOL", help="%(choices)s")
    add("product", type=read_name, metavar="PRODUCT", help="the product whose releases it checks")
    add("images", nargs="*", metavar="REPOSITORY", help="where its images are; not for cosign")
    # Never standard output: an error would leave an empty script, which a shell takes for a yes.
    add("--to", required=True, metavar="FILE", help="only a whole policy replaces it")
    add("--release-key", action="store_true", help="demand that, as openshift and podman always do")
    add("--any-tag", action="store_true", help="openshift, podman: also under other tags, such as latest")
    add("--mirror-of", metavar="REPOSITORY", help="openshift, podman: the images are copies from there")
    add("--trust", metavar="FILE", help="without an agent: the organization's trust file")
    add("--status", metavar="FILE", help="with --trust: its newest status.json")
    with suppress(ModuleNotFoundError):  # a consumer installs no agent
        add_host_options(parser)


def run(options: Options) -> int:
    tool, images = options.tool, [*map(_read_repository, options.images)]
    if (tool == "cosign") == bool(images):
        _refuse("cosign's script is told the image when it runs" if images else f"{tool} needs a repository")
    if tool not in _COMPARING_NAMES and (options.any_tag or options.mirror_of):
        _refuse(f"{tool} compares no names, so it takes neither --any-tag nor --mirror-of")
    mirror_of = options.mirror_of and _read_repository(options.mirror_of)
    organisation, policy, blocked = _read_policy(options)
    by_release_key = options.release_key or tool in _COMPARING_NAMES
    requirement = make_demand(organisation, policy, options.product, blocked, by_release_key=by_release_key)
    if tool in _COMPARING_NAMES:
        text = _COMPARING_NAMES[tool](requirement, images, any_tag=options.any_tag, mirror_of=mirror_of)
    else:
        text = write_kyverno_policy(requirement, images) if images else write_cosign_script(requirement)
    replace_file(options.to, text.encode())
    if options.json:
        renew = instant_text(policy.expires)
        print_json({"done": True, "file": options.to, "policy": policy.digest, "renew": renew})
    else:
        _draw(requirement, tool, options.to)
    return ExitCode.DONE


def _draw(requirement: SignatureRequirement, tool: str, path: str) -> None:
    screen, what = Screen(sys.stdout), "release key" if requirement.by_release_key else "quorum"
    screen.say(
        Severity.PROVED, f"With {shell_quote(path)}, {tool} demands the {what} of {requirement.product}."
    )
    screen.say(Severity.UNKNOWN, "It knows no versions, and hears of no revocation.")
    for remark in PODMAN_REMARKS if tool == "podman" else ():  # JSON has no comments
        screen.say(Severity.FACT, remark)
    screen.add("Export it again after each change of the policy.")


def _read_repository(text: str) -> str:
    reference = read_reference(text)
    if reference.tag or reference.digest:
        _refuse(f"{shell_quote(text)} is one image: name its repository, without tag and digest")
    return str(reference)


def _read_policy(options: Options) -> tuple[str, Policy, frozenset[str]]:
    """Return the organization's name, the policy in force, and the keys that are blocked."""
    if options.trust is None:
        if options.status is not None:
            _refuse("--status needs --trust")
        if not hasattr(options, "home"):
            _refuse("No agent is installed, so it needs --trust")
        with open_host(options) as host, host.log() as (state, _):
            return state.root.organisation, state.policy, state.blocked
    trust_context, at = gather_knowledge(options.trust, options.status, offline=False), datetime.now(UTC)
    with explaining(
        organisation=trust_context.trust.organisation, document=options.status or "status", now=at
    ):
        if trust_context.status is None:
            raise QuorumsealError("status.missing")
        check_fresh(
            trust_context.status, trust_context.trust, at=at
        )  # an old policy would count people who have left
        require(
            trust_context.trust.oldest_policy in (None, *trust_context.status.policy.lineage),
            "policy.too_old",
        )
    return trust_context.trust.organisation, trust_context.status.policy, frozenset()


def _refuse(reason: str) -> NoReturn:
    raise UserFacingError("usage.arguments", reason, "quorumseal export policy --help has examples.")
