# SPDX-License-Identifier: Apache-2.0
"""A policy as people write and read it.  Nothing here reads a clock, a key or the network.

A ``plan`` is what ``policy.toml`` says: ``policy_file`` reads it, ``commented_file`` writes it, ``defaults``
suggests one, and ``workability`` refuses one by which nobody could work.  ``drafts`` adds keys and past:
``founding`` for the coordinator, ``changes`` for the root, from the ``memory`` of a signer's own replica.
Nobody signs what has not passed ``checks``.  People then read its ``description``, or a ``review`` with the
``differences``; both come with ``advice``.
"""
