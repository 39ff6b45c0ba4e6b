# SPDX-License-Identifier: Apache-2.0
"""An agent's directory and settings."""
