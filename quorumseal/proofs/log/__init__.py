# SPDX-License-Identifier: Apache-2.0
"""How a log proves what it holds: its tree, its checkpoints, and their cosignatures."""
