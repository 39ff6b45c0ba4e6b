# SPDX-License-Identifier: Apache-2.0
"""The calls, and who may make them."""
