# SPDX-License-Identifier: Apache-2.0
"""Files that no output may replace, and the status file of another organization that has our name."""

from quorumseal.frozen import replace
from tests.harness.in_memory_org import ROOT, InMemoryOrg

PRIVATE_KEY = b"-----BEGIN PRIVATE KEY-----\nMC4CAQAwBQYDK2VwBCIEIA==\n-----END PRIVATE KEY-----\n"
OTHER_FILES = {
    "PEM key": PRIVATE_KEY,
    "raw key": bytes(range(100, 132)),
    "JSON key": b'{"kty":"OKP","crv":"Ed25519","d":"nWGxne_9WmC6hEr0kuwsxERJxWl7MmkZcDusAxyuf2A"}',
    "key with a comment": PRIVATE_KEY + b'{"_type":"https://quorumseal.dev/status-file/v1"}',
    "backup": b"SQLite format 3\0" + bytes(100),
    "another program's status": b'{"status":{"payload":"ok"}}',
}


def status_of_another_organization() -> bytes:
    other = InMemoryOrg(root=replace(ROOT, signers=ROOT.signers[::-1]))
    other.release()
    return other.status_file()
