# SPDX-License-Identifier: Apache-2.0
"""The signer's commands: ``list``, ``review``, ``approve`` and ``reject``."""
