# SPDX-License-Identifier: Apache-2.0
"""What all commands share: ``main`` runs one from the ``table``, and ``errors`` says how it may end.

``files``, ``options``, ``deadlines`` and ``http_client`` are how commands meet the world.
"""
