# SPDX-License-Identifier: Apache-2.0
"""What the templates show, worked out from records and policies.  Nothing here reads a clock or a file.

``row`` is a release in a list, ``release`` its page, and ``totals`` stand above a list.
``organisation`` has people and rules, and ``notes`` what an auditor wants explained.
"""
