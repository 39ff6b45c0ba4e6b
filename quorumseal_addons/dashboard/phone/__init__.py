# SPDX-License-Identifier: Apache-2.0
"""People who decide with a passkey, and install nothing.

``page/`` is what they see, and checks all that it shows.  ``page_file`` makes one file of it, which
``page_command`` writes for a host of its own, and ``comparison`` compares there daily.  ``invitation`` makes
their first link, and ``relay`` answers the page for the coordinator.
"""
