# SPDX-License-Identifier: Apache-2.0
"""A program that turns a hostile tar archive into, for each file, a line of JSON and its bytes.

It gets no key and no secret, and once it has started it can open nothing.
"""

import json
import resource
import shutil
import signal
import sys
import tarfile

MAX_MINUTES = 60
_MAX_MEMORY_BYTES = 512 << 20
_MAX_PADDING_BYTES = 1 << 20


def main() -> None:
    signal.alarm(60 * MAX_MINUTES)
    resource.setrlimit(resource.RLIMIT_NOFILE, (0, 0))
    if sys.platform == "linux":  # others refuse this limit
        resource.setrlimit(resource.RLIMIT_AS, (_MAX_MEMORY_BYTES, _MAX_MEMORY_BYTES))
    with tarfile.open(fileobj=sys.stdin.buffer, mode="r|") as archive:
        for member in (info for info in archive if not info.isdir()):
            content = archive.extractfile(member) if member.isfile() and not member.issparse() else None
            head = {"name": member.name.removeprefix("./"), "size": member.size if content else -1}
            sys.stdout.buffer.write(json.dumps(head).encode() + b"\n")
            if content:
                shutil.copyfileobj(content, sys.stdout.buffer)
            sys.stdout.buffer.flush()
    sys.stdin.buffer.read(_MAX_PADDING_BYTES)  # or the sender could fail on a closed pipe


if __name__ == "__main__":
    main()
