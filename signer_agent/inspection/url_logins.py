# SPDX-License-Identifier: Apache-2.0
"""Masks the user names and passwords of URLs, so that they stay out of the signed findings.

An attacker could disguise a host or a command as a login in order to have it masked. Text therefore counts as
a login only if shells and clients agree that it is one.
"""

import re
from typing import Final

MAX_LOGIN_CHARS: Final = 4_000
_ESCAPE: Final = r"%(?!2[Ff]|3[Ff]|23|5[Cc])[0-9A-Fa-f]{2}"
"""An encoded character that cannot end a host name. Behind a proxy, wget decodes an encoded slash."""
LOGIN: Final = rf"(?:[A-Za-z0-9_.~:+=!-]|{_ESCAPE}){{1,{MAX_LOGIN_CHARS}}}@"
"""A shell expands none of these characters. A second ``@`` is excluded, because clients disagree about it."""
_SCHEME: Final = r"\b(?ai:https?|(?:postgres|postgresql|mysql|mongodb|rediss?|amqps?)(?:\+\w{1,20})?)://"
"""``git`` and ``ssh`` do not belong here, because Git and npm can take their host from before the ``@``."""
_MASK: Final = "MASKED@"
"""The mask is an ordinary login, so imitating it gains nothing. A shell would expand asterisks."""


def mask_logins(text: str) -> str:
    """Replace the user name and password of each URL in a text."""
    return re.sub(f"({_SCHEME}){LOGIN}", rf"\1{_MASK}", text)


def mask_address(address: str) -> str:
    """Replace the login of an address such as ``alice:password@acme.example``, whatever its scheme was."""
    login, _, host = address.rpartition("@")
    return _MASK + host if login else host
