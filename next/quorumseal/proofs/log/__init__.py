# SPDX-License-Identifier: Apache-2.0
"""How a log proves what it holds: tree, checkpoints, cosignatures, fork proofs."""
