# SPDX-License-Identifier: Apache-2.0
"""``quorumseal verify``."""

import sys
from argparse import ArgumentParser, Namespace
from datetime import UTC, datetime
from typing import Final

from quorumseal.cli.options import add_at_option, at_warnings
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


def run(arguments: Namespace) -> int:
    if arguments.junit is not None:
        if arguments.manifest is None:
            raise UserFacingError("usage.arguments", "--junit reports on a list", "Name one with --manifest.")
        remove_file(arguments.junit)  # no green report may outlive a run that fails
    options = VerifyOptions(
        bundle=arguments.bundle,
        status=arguments.status,
        product=arguments.product,
        version=arguments.version,
        renamed=arguments.renamed,
        allow_break_glass=arguments.allow_break_glass,
        allow_demo=arguments.allow_demo,
        offline=arguments.offline,
        require_timestamp=arguments.require_timestamp,
        platform_signed=arguments.platform_signed,
        at=arguments.at or datetime.now(UTC),
    )
    if arguments.image is not None and (arguments.paths or arguments.manifest is not None):
        raise UserFacingError("usage.arguments", "An image is verified alone", "List many in a --manifest.")
    if arguments.platform_signed and (arguments.image is not None or arguments.manifest is not None):
        raise UserFacingError(
            "usage.arguments", "--platform-signed is for paths", "Name the files or their directory."
        )
    if arguments.manifest is not None:
        from quorumseal.consumer.manifest_command import run_manifest

        return run_manifest(arguments, options)
    if arguments.trust is None:
        next_step = "Get the organization's trust.json once, from a source that you trust, and add --trust."
        raise UserFacingError("usage.arguments", "Nothing says whom you trust", next_step)

    try:
        if arguments.image is not None:
            verified = verify_image(arguments.image, arguments.trust, options)
        else:
            verified = verify_paths(arguments.paths, arguments.trust, options, progress_meter("Hashing"))
    except UserFacingError as error:
        error.warnings += at_warnings(arguments.at)
        raise
    warnings = (*verified.warnings, *at_warnings(arguments.at))
    if arguments.json:
        print_json({**verified_json(verified), "files": files_json(verified), "warnings": warnings})
        return ExitCode.DONE
    screen = Screen(sys.stdout)
    draw_verified(screen, verified, arguments.paths or [arguments.image])
    if arguments.explain:
        draw_grounds(screen, verified)
    for warning in warnings:
        screen.say(Severity.WARNING, warning)
    screen.say(*revocations_line(verified.known, at=options.at))
    return ExitCode.DONE
