# SPDX-License-Identifier: Apache-2.0
"""The coordinator's database: SQLite or PostgreSQL."""
