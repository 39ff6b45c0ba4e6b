# SPDX-License-Identifier: Apache-2.0
"""Creates the personal links with which passkey users open a request on the approval page.

The approval page's API has no sign-in, and a request's digest is not a secret: members and CI logs have it,
and a dashboard reader may be able to guess it. A link therefore contains a token, which is an HMAC of the
digest and the signer's name under a key that only the coordinator has. Only the notification to that signer
contains the token. This prevents an outsider from reading findings, and prevents a requester from sending
a signer the link of a decoy request in order to divert a rejection.

Backups omit the key, so links stop working when the database is replaced.
"""

import hmac
import secrets
import threading
from typing import Final

from coordinator.services.context import ServiceContext
from coordinator.storage.tables import SECRETS

_KEY_NAME: Final = (SECRETS, "passkey links")
_KEY_BYTES: Final = 32
_TOKEN_BYTES: Final = 16
_key_lock = threading.Lock()


def link_token(context: ServiceContext, request: str, name: str) -> str:
    """Return the token that lets one signer read one request. The first call creates the key."""
    with _key_lock:  # Otherwise, two notification channels could each create a key.
        key = context.get_value(*_KEY_NAME)
        if key is None:
            key = secrets.token_bytes(_KEY_BYTES)
            context.put_value(*_KEY_NAME, key)

    mac = hmac.digest(key, f"{request} {name}".encode(), "sha256")
    return mac[:_TOKEN_BYTES].hex()


def passkey_link(context: ServiceContext, page: str, request: str, name: str) -> str:
    """Return a signer's link to a request on the approval page that has the origin ``page``."""
    token = link_token(context, request, name)
    return f"{page}/#{request.removeprefix('sha256:')}/{name}/{token}"
