# SPDX-License-Identifier: Apache-2.0
"""The protobuf message types, which ``scripts/generate`` generates from ``protos/``."""
