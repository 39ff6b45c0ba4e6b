# SPDX-License-Identifier: Apache-2.0
"""The agent holds a signer's key, reads the whole log, and signs only what it has shown."""
