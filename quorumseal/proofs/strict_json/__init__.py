# SPDX-License-Identifier: Apache-2.0
"""Strict JSON parsing for Quorumseal's signed documents and messages.

Ordinary JSON parsers disagree about duplicate keys, large numbers, and invalid Unicode. An attacker could use
differences between parsers to make a signer and a verifier read the same bytes differently, so this package
rejects all ambiguous input. It also limits size and nesting, so that a hostile document cannot exhaust
memory.

``parser_and_writer`` converts between bytes and plain Python values. ``objects`` converts between those
values and typed, immutable classes. It uses ``fields`` to read an object's fields and to detect unknown
fields, and ``values`` to validate names, digests, and timestamps. Invalid input raises ``FormatError``.
"""
