# SPDX-License-Identifier: Apache-2.0
"""Bundles and the status file, and their way out."""
