# SPDX-License-Identifier: Apache-2.0
"""The encodings and cryptographic formats on which the kernel is built.

``strict_json`` parses JSON so that every implementation reads the same bytes in the same way. ``signatures``
verifies who signed a payload. ``log`` verifies that a transparency log contains an entry, and that witnesses
cosigned the log. These packages know nothing about policies, quorums, or releases, which are the subject of
``quorumseal.kernel``. Section 5 of docs/reference/specification.md defines the formats.
"""
