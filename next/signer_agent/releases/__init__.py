# SPDX-License-Identifier: Apache-2.0
"""The commands that request, review and decide: each ``…_command`` is thin.

All work at a ``desk``, and find what is meant by the ``release_argument``.  ``request`` drafts and sends what
somebody asks for, with its ``evidence``.  A ``review`` has the ``files`` that this machine hashed, and the
``findings`` that it draws from its replica; an ``approval`` signs exactly that.  ``reapproval`` does both for
all that a revoked key made void.  Screens about a release are drawn from its record, in
``quorumseal.terminal``.
"""
