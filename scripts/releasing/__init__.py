# SPDX-License-Identifier: Apache-2.0
"""How this project is released.

``scripts/release`` runs ``files`` in a clean checkout; among them are the ``image`` and the list of
``components``.  ``scripts/rehearse`` runs the ``rehearsal``.
"""
