# SPDX-License-Identifier: Apache-2.0
"""Settings, and the wiring of a running coordinator."""
