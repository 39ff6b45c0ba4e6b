# SPDX-License-Identifier: Apache-2.0
"""Where add-ons meet the core.  ``quorumseal.cli.table`` names their modules as strings.

A command or a service asks its ``host``; ``inspectors`` look into artifacts in child processes; ``outlets``
are services that follow the log, and ``releases`` has those that publish and withdraw.  An add-on that is
missing, crashes or hangs never stops the core, and never counts as a check that passed.
"""
