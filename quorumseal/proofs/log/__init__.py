# SPDX-License-Identifier: Apache-2.0
"""The data structures of a transparency log.

The log's entries are the leaves of a Merkle tree (``merkle``). The log commits to its content by signing a
checkpoint, which states the tree's size and root hash (``signed_note``). Witnesses add their own timestamped
signatures to that checkpoint (``cosignature``). Given a cosigned checkpoint and an inclusion proof, a
verifier can confirm that witnesses saw an entry without downloading the log.
"""
