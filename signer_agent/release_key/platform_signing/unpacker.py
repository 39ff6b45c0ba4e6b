# SPDX-License-Identifier: Apache-2.0
"""A child process that parses an untrusted tar archive, so that the process with the key does not have to.

For each file, the process writes one line of JSON with the name and size, followed by the content. The
process receives no keys or secrets, and a resource limit prevents it from opening any file after startup.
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
    """Restrict this process, and then convert the archive on standard input to standard output."""
    signal.alarm(60 * MAX_MINUTES)
    resource.setrlimit(resource.RLIMIT_NOFILE, (0, 0))
    if sys.platform == "linux":  # Other operating systems reject this limit.
        resource.setrlimit(resource.RLIMIT_AS, (_MAX_MEMORY_BYTES, _MAX_MEMORY_BYTES))

    with tarfile.open(fileobj=sys.stdin.buffer, mode="r|") as archive:
        for member in archive:
            if member.isdir():
                continue

            is_regular = member.isfile() and not member.issparse()
            content = archive.extractfile(member) if is_regular else None
            header = {"name": member.name.removeprefix("./"), "size": member.size if content else -1}
            sys.stdout.buffer.write(json.dumps(header).encode() + b"\n")
            if content:
                shutil.copyfileobj(content, sys.stdout.buffer)
            sys.stdout.buffer.flush()

    sys.stdin.buffer.read(_MAX_PADDING_BYTES)  # Read the padding, or the sender could get a broken pipe.


if __name__ == "__main__":
    main()
