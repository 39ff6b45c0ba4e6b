# SPDX-License-Identifier: Apache-2.0
"""The HTML pages of the dashboard, and the page for approving on a phone.

``release_list``, ``release``, and ``organization`` convert release records and policies into the values that
a page displays. ``rendering`` fills in the templates, and escapes every value.

``phone/`` contains the source of the approval page, which verifies the signed documents that it displays.
``approval_page`` combines that source into one HTML file. The file must be hosted separately from the
coordinator, because whoever serves it controls what an approver sees before signing.
"""
