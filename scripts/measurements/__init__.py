# SPDX-License-Identifier: Apache-2.0
"""Benchmarks and experiments that are too slow, or need too many external tools, for the test suite.

``scripts/measure`` runs ``__main__``, which benchmarks verification. ``scripts/measure NAME`` runs the module
NAME. Modules without a ``main`` function are helpers. The results are recorded in
``docs/explanation/performance.md``.
"""
