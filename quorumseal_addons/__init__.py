# SPDX-License-Identifier: Apache-2.0
"""What the core never imports.  Each add-on is a directory here, and one entry in ``quorumseal.addon_registry``."""
