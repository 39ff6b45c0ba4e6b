# SPDX-License-Identifier: Apache-2.0
"""Lets people join an organization and approve requests with a passkey, without installing any software.

``page/`` contains the source of the approval page, which verifies the signed documents that it displays.
``page_file`` combines that source into one HTML file, and ``page_command`` is the command that writes the
file. The file must be hosted separately from the coordinator, because whoever serves it controls what an
approver sees before signing. Agents run ``page_integrity`` about once a day to detect a modified page.

``invitation`` creates the link with which a person joins. ``routes`` implements the coordinator's HTTP API
for the approval page.
"""
