# SPDX-License-Identifier: Apache-2.0
"""An experimental threshold release key: an Ed25519 key that never exists on any single computer.

The agents of several key share holders each keep one share of the key. A threshold number of the holders
cooperate to produce an ordinary Ed25519 signature. The cryptography is in ``quorumseal.release_key``, and
``coordinator.release_key`` relays the messages without seeing a secret.

In each agent, ``holder_service`` polls for requests, and ``holder`` checks them against the agent's own
replica of the log before it responds. Users create a key through ``creation``, and agree to a change of
holders through ``reshare_command``.
"""
