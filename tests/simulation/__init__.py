# SPDX-License-Identifier: Apache-2.0
"""Randomized simulations that run the kernel with real keys and compare it with an independent model.

``ceremonies`` simulates one request of a random team (see ``teams``) under a malicious coordinator.
``org_lifetime`` simulates the history of one team, and ``consumers`` verifies that team's releases with
genuine and forged files of any age. The model in ``oracle`` is told what really happened, and shares no code
with the kernel.

``forged_ceremonies`` and ``forged_lifetimes`` repeat both simulations with hybrid keys, against an attacker
who has broken either Ed25519 and P-256, or ML-DSA (see ``hybrid_keys``). ``planted_bugs`` lists bugs that
these attackers must find.

``image_target`` simulates the releases of a container image, and checks the delivery rules instead of the
kernel: which attempts a publisher may make, and which image the tag ``latest`` names. Only this
simulation runs the coordinator's state machine, so only its log must also pass the audit.

A failure prints its seed and the sequence of events. To replay it, call ``explore(play, [seed])``.
"""
