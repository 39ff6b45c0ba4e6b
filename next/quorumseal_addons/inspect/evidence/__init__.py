# SPDX-License-Identifier: Apache-2.0
"""What a requester attaches: ``files`` become reports, from which ``checks`` and a ``judgement`` follow.

All of it is the requester's word, but for ``provenance`` whose signature was verified.
"""
