# SPDX-License-Identifier: Apache-2.0
"""Finds and hashes the files of a release."""
