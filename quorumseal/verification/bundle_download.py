# SPDX-License-Identifier: Apache-2.0
"""Implements ``quorumseal verify --fetch``, and suggests that option when a bundle is missing.

The server is not trusted. The consumer must name the product and the version, and the kernel checks both, so
the server cannot answer with the bundle of an older release.
"""

import re
from collections.abc import Iterator, Sequence
from typing import Final
from urllib.parse import quote, urlsplit

from quorumseal.errors import UserFacingError
from quorumseal.kernel.artifact_files import ArtifactFile
from quorumseal.kernel.documents import MAX_DOCUMENT_BYTES
from quorumseal.terminal.untrusted_text import shell_quote, visible
from quorumseal.verification.bundle_discovery import SUFFIX
from quorumseal.verification.result import VerifyOptions
from quorumseal.verification.trust_context import FETCH_SECONDS, TrustContext

_VERSION_IN_NAME: Final = (
    r"(?a)[-_]v?(\d+(?:\.\d+)+(?:[-.]?(?:a|b|rc|alpha|beta|dev|post)\.?\d+)*)(?![a-z\d])"
)


def fetch_bundles(context: TrustContext, options: VerifyOptions) -> Iterator[tuple[str, bytes]]:
    """Yield the name and the unverified contents of the regular bundle, and then of the break-glass bundle.

    Raises:
        UserFacingError: The trust file has no ``status_url``, or neither bundle could be downloaded.
    """
    from quorumseal.system.http_client import HttpRequestError, fetch

    organization, failures = context.trust.organization, []
    if context.trust.status_url is None:
        next_step = f"Download the bundle from {organization} yourself, and omit --fetch."
        raise UserFacingError("usage.arguments", "--fetch needs a trust file with a status_url", next_step)
    status_url, release = urlsplit(context.trust.status_url), f"{options.product}@{options.version}"
    names = f"{release}{SUFFIX}", f"{release}@break-glass{SUFFIX}"
    for name in names:
        path = f"{status_url.path.rpartition('/')[0]}/{quote(name, safe='@', errors='replace')}"
        url = status_url._replace(path=path).geturl()
        try:
            data = fetch(url, max_bytes=MAX_DOCUMENT_BYTES, seconds=FETCH_SECONDS)
        except HttpRequestError as error:
            failures.append(visible(str(error)))
        else:
            yield name, data
    if len(failures) == len(names):
        reason = f"{shell_quote(names[0])} could not be downloaded from next to status_url: {failures[0]}"
        next_step = (
            f"Check the product and the version. If they are right, ask {organization} for the bundle."
        )
        raise UserFacingError("bundle.missing", reason, next_step)


def missing_bundle_error(
    files: Sequence[ArtifactFile], context: TrustContext, options: VerifyOptions
) -> UserFacingError:
    """Return the error for files that have no bundle next to them, with a command that fetches the bundle."""
    reason = "no bundle for it was found in the same directory"
    product, version = _guess_release(files, context, options)
    if not options.typed or context.trust.status_url is None:
        next_step = (
            f"Download the bundle ({visible(f'{product}@{version}')}{SUFFIX}) from "
            f"{context.trust.organization} into that directory. If the bundle is elsewhere, or inside a "
            "directory that you are verifying, specify it with --bundle."
        )
        return UserFacingError("bundle.missing", reason, next_step)
    added = [] if options.product else ["--product", product]
    added += [] if options.version else ["--version", version]
    end = options.typed.index("--") if "--" in options.typed else len(options.typed)
    words = ("quorumseal", *options.typed[:end], *added, "--fetch", *options.typed[end:])
    next_step = "Check that this command names the release that you want, and run it to download the bundle:"
    if unknown := [word for word in added if word in ("PRODUCT", "VERSION")]:
        next_step = f"To download the bundle, replace {' and '.join(unknown)} in this command, and run it:"
    return UserFacingError("bundle.missing", reason, next_step, command=" ".join(map(shell_quote, words)))


def _guess_release(
    files: Sequence[ArtifactFile], context: TrustContext, options: VerifyOptions
) -> tuple[str, str]:
    """Return the product and the version that the consumer probably means, or else placeholders.

    A mirror can choose the file names, so the result is only shown to the consumer, and is never verified.
    """
    names = [file.path.rpartition("/")[2] for file in files]
    rules = context.status.policy.rules if context.status else ()
    products = {product for rule in rules for product in rule.products}
    if len(products) != 1:
        first = names[0].lower().replace("_", "-")
        products = {product for product in products if first.startswith(product.replace("_", "-"))}
    versions = (found[1] for name in names if (found := re.search(_VERSION_IN_NAME, name)))
    product = options.product or max(products, key=len, default="PRODUCT")
    return product, options.version or next(versions, "VERSION")
