# SPDX-License-Identifier: Apache-2.0
"""One record of a release, from which every screen is drawn."""
