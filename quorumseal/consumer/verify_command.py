# SPDX-License-Identifier: Apache-2.0
"""``quorumseal verify``."""

import sys
from argparse import ArgumentParser
from datetime import UTC, datetime
from typing import Final

from quorumseal.cli.options import AtOption, CommandOptions, add_at_option, at_warnings
from quorumseal.consumer.verification import VerifyOptions, verify_image, verify_paths
from quorumseal.consumer.verified_screen import (
    draw_grounds,
    draw_verified,
    files_json,
    revocations_line,
    verified_json,
)
from quorumseal.errors import ExitCode, UserFacingError
from quorumseal.record.severity import Severity
from quorumseal.system.files import remove_file
from quorumseal.terminal.screen import Screen, print_json, progress_meter

ABOUT: Final = """\
Check that files are a release that a quorum approved. Bundle and status file
are found beside the first path. Only exit code 0 means that you may use them.

  quorumseal verify widget.tar.gz --trust trust.json --version 1.0

Exit codes: 0 verified, 1 a defect, 2 wrong usage or an unreadable file,
3 refused, 4 revoked, held or lapsed, 6 a break-glass, 7 cannot tell now."""


class Options(CommandOptions, AtOption):
    """The options of ``quorumseal verify``."""

    paths: list[str]
    image: str | None
    trust: str | None
    bundle: str | None
    status: str | None
    product: str | None
    version: str | None
    renamed: bool
    allow_break_glass: bool
    allow_demo: bool
    platform_signed: bool
    offline: bool
    require_timestamp: str | None
    manifest: str | None
    junit: str | None
    explain: bool


def add_arguments(parser: ArgumentParser) -> None:
    add = parser.add_argument
    parser.usage = "%(prog)s PATH... --trust FILE [OPTION...]"
    add("paths", nargs="*", metavar="PATH", help="a file, or a directory with the whole release")
    add("--image", help="verify an image in its registry, in place of paths")
    add("--trust", metavar="FILE", help="the trust file that you got from the organisation")
    add("--bundle", metavar="FILE", help="the release's PRODUCT@VERSION.quorumseal.json")
    add("--status", metavar="FILE", help="the organization's status.json, with revocations")
    add("--product", metavar="NAME", help="refuse any other product")
    add("--version", help="refuse any other version, such as an older one")
    add("--renamed", action="store_true", help="accept files and bundles that you renamed")
    add("--allow-break-glass", action="store_true", help="accept an emergency release by fewer people")
    add("--allow-demo", action="store_true", help="accept what quorumseal try has released")
    add("--platform-signed", action="store_true", help="accept them on the release key's word")
    add("--offline", action="store_true", help="do not fetch the trust file's status_url")
    add("--require-timestamp", metavar="FILE", help="demand one by the authority with this root")
    add_at_option(parser)
    add("--manifest", metavar="FILE", help="verify all files in this list, in place of paths")
    add("--junit", metavar="FILE", help="with --manifest: write the results as JUnit XML")
    add("--explain", action="store_true", help="also show digests and keys")


def run(options: Options) -> int:
    if options.junit is not None:
        if options.manifest is None:
            raise UserFacingError("usage.arguments", "--junit reports on a list", "Name one with --manifest.")
        remove_file(options.junit)  # no green report may outlive a run that fails
    verify_options = VerifyOptions(
        bundle=options.bundle,
        status=options.status,
        product=options.product,
        version=options.version,
        renamed=options.renamed,
        allow_break_glass=options.allow_break_glass,
        allow_demo=options.allow_demo,
        offline=options.offline,
        require_timestamp=options.require_timestamp,
        platform_signed=options.platform_signed,
        at=options.at or datetime.now(UTC),
    )
    if options.image is not None and (options.paths or options.manifest is not None):
        raise UserFacingError("usage.arguments", "An image is verified alone", "List many in a --manifest.")
    if options.platform_signed and (options.image is not None or options.manifest is not None):
        raise UserFacingError(
            "usage.arguments", "--platform-signed is for paths", "Name the files or their directory."
        )
    if options.manifest is not None:
        if options.paths or options.explain:
            reason = "--manifest takes neither paths nor --explain"
            raise UserFacingError(
                "usage.arguments", reason, "Put the files into the list, or verify them apart."
            )
        from quorumseal.consumer.manifest_command import run_manifest

        return run_manifest(
            options.manifest,
            options.trust,
            verify_options,
            junit=options.junit,
            at_option=options.at,
            as_json=options.json,
        )
    if options.trust is None:
        next_step = "Get the organization's trust.json once, from a source that you trust, and add --trust."
        raise UserFacingError("usage.arguments", "Nothing says whom you trust", next_step)

    try:
        if options.image is not None:
            verified = verify_image(options.image, options.trust, verify_options)
        else:
            verified = verify_paths(options.paths, options.trust, verify_options, progress_meter("Hashing"))
    except UserFacingError as error:
        error.warnings += at_warnings(options.at)
        raise
    warnings = (*verified.warnings, *at_warnings(options.at))
    if options.json:
        print_json({**verified_json(verified), "files": files_json(verified), "warnings": warnings})
        return ExitCode.DONE
    screen = Screen(sys.stdout)
    draw_verified(screen, verified, options.paths if options.image is None else [options.image])
    if options.explain:
        draw_grounds(screen, verified)
    for warning in warnings:
        screen.say(Severity.WARNING, warning)
    screen.say(*revocations_line(verified.known, at=verify_options.at))
    return ExitCode.DONE
