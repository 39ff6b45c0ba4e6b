# SPDX-License-Identifier: Apache-2.0
"""What installers run and fetch by themselves: one file for each kind of package."""
