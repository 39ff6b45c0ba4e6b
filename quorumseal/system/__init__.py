# SPDX-License-Identifier: Apache-2.0
"""Access to files, settings files, and HTTP servers, with limits on size and time."""
