# SPDX-License-Identifier: Apache-2.0
"""How agents reach the coordinator: over gRPC, or by files that somebody carries."""
