# SPDX-License-Identifier: Apache-2.0
"""For those who use a release (docs/specification.md, The command).  The kernel judges; this directory reads.

``explanations``     a sentence and a next step for each error
``knowledge``        the trust file, and the status files at hand
``bundles``          which bundle to try, and whether its name is honest
``verification``     ``quorumseal.verify()``
``verified_screen``  its answer, for people and as JSON
``manifest``         many files at once
``verify_command``, ``manifest_command`` and ``trust_command`` are thin.
"""
