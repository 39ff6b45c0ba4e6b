# SPDX-License-Identifier: Apache-2.0
"""Where add-ons meet the core.  ``quorumseal.addon_registry`` names their modules as strings.

A command or a service asks its ``host``.  A command may also make ``proposals``.
``inspectors`` and the readers of ``images`` and ``diffs`` each run as a ``child_process``.
``outlets`` are the coordinator's services that follow the log; ``releases`` has those that publish and
withdraw, and ``deliveries`` what they keep.  ``calls`` reach them from an agent, and ``passkeys`` is for
people who have no agent.

An add-on that is missing, crashes or hangs never stops the core, and never counts as a check that passed.
"""
