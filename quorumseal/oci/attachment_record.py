# SPDX-License-Identifier: Apache-2.0
"""A publisher's own record of the manifests that hold its proofs, so that a withdrawal can ask for each one.

A broken referrers API can look exactly like a missing one, and anyone with push access can replace a fallback
index. Without a list from the API, nothing in the registry can therefore show that no proof remains.

The record is a text file that only grows. Each line is on disk before the push that it announces:

* ``LOCATION PRODUCT@VERSION`` precedes a release's first delivery. If the file is lost, the new file lacks
  this line, so it cannot pass for a complete record of that release.
* ``IMAGE MANIFEST`` gives the digests of an image and of one of its attachments or signature lists.
* ``LOCATION lists referrers`` says that a delivery found the API, so its later absence is an outage.
"""

import os
import re
from contextlib import AbstractContextManager
from pathlib import Path

from quorumseal.system.files import on_os_error


class AttachmentRecord:
    """The record in the file ``path``, as it applies to one release at one target's location."""

    def __init__(self, path: Path, location: str, release: str) -> None:
        self._path = path
        self._first_line = f"{location} {release}"
        self._api_line = f"{location} lists referrers"

    def begin(self) -> None:
        """Record that nothing has been attached for the release yet."""
        self._append(self._first_line)

    def is_complete(self) -> bool:
        """Return whether the record goes back to the release's first delivery."""
        return self._first_line in self._read().splitlines()

    def expect_referrers_api(self) -> None:
        """Record that the location has the referrers API."""
        if not self.expects_referrers_api():
            self._append(self._api_line)

    def expects_referrers_api(self) -> bool:
        """Return whether any delivery to the location has found the referrers API."""
        return self._api_line in self._read().splitlines()

    def add(self, image: str, manifest: str) -> None:
        """Record the digest of a manifest that may hold an image's proofs."""
        self._append(f"{image} {manifest}")

    def manifests_of(self, image: str) -> set[str]:
        """Return the digests that any release recorded for an image, since releases share signature lists."""
        return set(re.findall(re.escape(image) + r" (sha256:[0-9a-f]{64})", self._read()))

    def _read(self) -> str:
        with self._explaining_errors():
            try:
                return self._path.read_text(encoding="utf-8", errors="replace")
            except FileNotFoundError:
                return ""

    def _append(self, line: str) -> None:
        with self._explaining_errors(), self._path.open("ab") as file:
            # The line break comes first, because a crash may have left an unfinished line.
            file.write(f"\n{line}".encode())
            file.flush()
            os.fsync(file.fileno())

    def _explaining_errors(self) -> AbstractContextManager[None]:
        return on_os_error(f"{self._path} cannot be used", "Check its permissions and the free disk space.")
