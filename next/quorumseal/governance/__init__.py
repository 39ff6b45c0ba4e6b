# SPDX-License-Identifier: Apache-2.0
"""A policy as people write and read it: ``policy.toml``, drafts, differences and advice."""
