# SPDX-License-Identifier: Apache-2.0
"""An experimental threshold release key: an Ed25519 key that never exists on any single computer.

The agents of several key share holders each keep one share of the key. A threshold number of the holders
cooperate to produce an ordinary Ed25519 signature. The cryptography is in two modules: ``frost`` has the
group arithmetic and FROST signing (RFC 9591), and ``dkg`` has distributed key generation (DKG) and resharing,
which moves the same key to a new set of holders.

The coordinator relays all messages, which ``protocol`` defines, and never sees a secret. The coordinator's
``key_manager`` reaches the agents through ``long_polling``, and uses ``orchestration`` to create a key,
reshare it, or sign with it. In each agent, ``holder_service`` polls for requests, and ``holder`` checks them
against the agent's own replica of the log before it responds. ``resharing`` determines which holders the
policy requires.

Users create a key through ``creation``, and agree to a change of holders through ``reshare_command``.
"""
