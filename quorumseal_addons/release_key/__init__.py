# SPDX-License-Identifier: Apache-2.0
"""A release key signs what a whole quorum approved, for tools that know one key and no quorum.

``signatures`` says what is signed, in the formats of ``openpgp``, ``openssh`` and ``attestations``;
``permission`` says when.  The coordinator's ``service`` sees to the ``delivery``: it puts ``questions`` to
the key's ``machine``, which answers by ``sign_command``, and neither trusts the other.  ``policy_updates``
keeps that machine informed of the active policy.  ``create_command`` makes a key, and ends with the
``consumer_lines``.  ``shares`` is a key that no one machine has.
``copies`` lets stock signers put their own signatures into the files.
"""

from typing import Final

DIRECTORY: Final = "signatures"
"""Beside a bundle."""
