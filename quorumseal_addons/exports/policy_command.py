# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal export policy``, which generates a verification policy for a third-party tool."""

import sys
from argparse import ArgumentParser
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final, NoReturn

from quorumseal.addon_api.host_interfaces import add_host_options, open_host
from quorumseal.cli.options import AgentOptions, read_name
from quorumseal.consumer.error_messages import explaining
from quorumseal.consumer.trust_context import load_trust_context
from quorumseal.errors import ExitCode, QuorumsealError, UserFacingError, require
from quorumseal.kernel.policy import Policy
from quorumseal.kernel.status_file import check_fresh
from quorumseal.proofs.strict_json.values import format_timestamp
from quorumseal.record.severity import Severity
from quorumseal.system.files import replace_file
from quorumseal.terminal.screen import Screen, print_json
from quorumseal.terminal.untrusted_text import shell_quote
from quorumseal_addons.exports.kyverno import write_kyverno_policy
from quorumseal_addons.exports.podman_openshift import (
    PODMAN_REMARKS,
    write_openshift_policy,
    write_podman_policy,
)
from quorumseal_addons.exports.requirements import SignatureRequirement, build_requirement
from quorumseal_addons.images.reference import read_reference

ABOUT: Final = """\
Generate a policy with which Kyverno, OpenShift, or podman accepts only images
that a product's release key has signed. Signers can omit --trust, because
their agent has the policy.

  quorumseal export policy kyverno widget r.acme.example/widget --to w.yaml"""

_NAME_CHECKING_TOOLS: Final = {"openshift": write_openshift_policy, "podman": write_podman_policy}
"""The tools that also check the image name that the release key signed."""


class Options(AgentOptions):
    """The options of ``quorumseal export policy``."""

    tool: str
    product: str
    images: list[str]
    to: str
    any_tag: bool
    mirror_of: str | None
    trust: str | None
    status: str | None


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    add("tool", choices=["kyverno", *_NAME_CHECKING_TOOLS], metavar="TOOL", help="%(choices)s")
    add("product", type=read_name, metavar="PRODUCT", help="the product whose releases are verified")
    add("images", nargs="+", metavar="REPOSITORY", help="the product's image repositories")
    # Standard output is not supported: an error would leave an empty policy, which enforces nothing.
    add("--to", required=True, metavar="FILE", help="the output file, which is replaced only on success")
    add("--any-tag", action="store_true", help="accept any tag, such as latest (openshift and podman only)")
    add("--mirror-of", metavar="REPOSITORY", help="the mirrored repository (openshift and podman only)")
    add("--trust", metavar="FILE", help="the organization's trust file, if you have no agent")
    add("--status", metavar="FILE", help="the organization's newest status.json (requires --trust)")
    with suppress(ModuleNotFoundError):  # A consumer's installation does not include the agent.
        add_host_options(parser)


def run(options: Options) -> int:
    tool, images = options.tool, [*map(_read_repository, options.images)]
    if tool not in _NAME_CHECKING_TOOLS and (options.any_tag or options.mirror_of):
        _usage_error(f"--any-tag and --mirror-of do not apply to {tool}, which does not check image names")
    mirror_of = options.mirror_of and _read_repository(options.mirror_of)
    organisation, policy = _read_policy(options)
    requirement = build_requirement(organisation, policy, options.product)
    if tool in _NAME_CHECKING_TOOLS:
        text = _NAME_CHECKING_TOOLS[tool](requirement, images, any_tag=options.any_tag, mirror_of=mirror_of)
    else:
        text = write_kyverno_policy(requirement, images)
    replace_file(options.to, text.encode())
    if options.json:
        renew = format_timestamp(policy.expires)
        print_json({"done": True, "file": options.to, "policy": policy.digest, "renew": renew})
    else:
        _print_result(requirement, tool, options.to)
    return ExitCode.DONE


def _print_result(requirement: SignatureRequirement, tool: str, path: str) -> None:
    screen, product = Screen(sys.stdout), requirement.product
    result = f"Wrote a {tool} policy that requires the release key of {product}: {shell_quote(path)}"
    screen.say(Severity.PROVED, result)
    screen.say(Severity.UNKNOWN, "The exported policy does not check versions or revocations.")
    for remark in PODMAN_REMARKS if tool == "podman" else ():  # A JSON file cannot contain these as comments.
        screen.say(Severity.FACT, remark)
    screen.add("Export the policy again when the release key is replaced.")


def _read_repository(text: str) -> str:
    reference = read_reference(text)
    if reference.tag or reference.digest:
        _usage_error(
            f"Specify a repository without a tag or digest, instead of the image {shell_quote(text)}"
        )
    return str(reference)


def _read_policy(options: Options) -> tuple[str, Policy]:
    """Return the organization's name and its active policy."""
    if options.trust is None:
        if options.status is not None:
            _usage_error("--status requires --trust")
        if not hasattr(options, "home"):
            _usage_error("--trust is required because no agent is installed")
        with open_host(options) as host, host.log() as (state, _):
            return state.root.organisation, state.policy
    context, at = load_trust_context(options.trust, options.status, offline=False), datetime.now(UTC)
    with explaining(organisation=context.trust.organisation, document=options.status or "status", now=at):
        if context.status is None:
            raise QuorumsealError("status.missing")
        # An outdated policy could name a release key that has been stolen and replaced.
        check_fresh(context.status, context.trust, at=at)
        is_recent_enough = context.trust.oldest_policy in (None, *context.status.policy.lineage)
        require(is_recent_enough, "policy.too_old")
        require(
            context.status.is_post_quantum or not context.trust.post_quantum_required,
            "release.not_post_quantum",
        )
    return context.trust.organisation, context.status.policy


def _usage_error(reason: str) -> NoReturn:
    raise UserFacingError("usage.arguments", reason, 'For examples, run "quorumseal export policy --help".')
