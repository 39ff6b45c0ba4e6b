# SPDX-License-Identifier: Apache-2.0
"""What a signer is shown, and signs.

A ``review`` has the ``files`` that this machine hashed, the ``findings`` that it draws from its replica, and
what ``inspection`` found in files and ``evidence``.  An ``approval`` signs exactly that; a ``rejection``
needs none of it.
"""
