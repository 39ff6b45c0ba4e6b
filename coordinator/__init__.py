# SPDX-License-Identifier: Apache-2.0
"""The coordinator collects statements, logs them, and publishes bundles.  It has no key that approves."""
