# SPDX-License-Identifier: Apache-2.0
"""An Ed25519 release key that no machine has: some of its holders' agents sign together.  Experimental.

``group``, ``frost`` (RFC 9591) and ``sharing`` are the mathematics.  The coordinator's ``keeper`` asks
``questions`` of those who are ``waiting``, for ``making`` and ``signing``, and sees no secret.  In the
``service`` of ``agent run``, the ``holder`` answers them, and believes only its own replica.

``creation`` and ``hand_on_command`` are the commands, and ``succession`` says who is to hold the key.
``kept`` is what a holder's home has.
"""
