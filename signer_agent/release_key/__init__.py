# SPDX-License-Identifier: Apache-2.0
"""Holds a release key, or a share of one, and signs approved releases with it.

A single key is kept on a computer called the signing host, which should be separate from the coordinator.
``create_command`` sets up the signing host, and prints the verification instructions for consumers.
``sign_command`` passes each of the coordinator's requests to ``signing_host``, which verifies the release
before it signs. ``quorumseal.release_key`` defines what is signed.

``threshold`` splits the key among several agents, so that no single computer has the key.
``platform_signing`` runs tools such as jsign and rpmsign, which embed their own signatures in the approved
files.
"""
