# SPDX-License-Identifier: Apache-2.0
"""An outsider's word (RFC 3161) that the commit of a release existed by some time.

``service`` starts the ``delivery``, which asks the authority and keeps the directory
``PRODUCT@VERSION.timestamps`` beside the bundle.  ``demand`` is ``verify --require-timestamp``.  Both judge
by ``tokens``, which ``der`` takes apart.
"""
