# SPDX-License-Identifier: Apache-2.0
"""What a requester attaches.  All is the requester's word, but for provenance whose signature was verified.

``files`` makes a ``report`` of each: by ``junit``, or of a JSON ``document`` in one of the ``forms``:
``scans``, ``package_lists``, ``openvex``, and ``attestations`` with their ``provenance``.
The ``judgement`` has the findings about ``claims`` and about ``builds``, and the ``checks`` that follow.
"""
