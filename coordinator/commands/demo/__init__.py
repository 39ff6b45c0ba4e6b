# SPDX-License-Identifier: Apache-2.0
"""The demo, which runs a coordinator and five signer agents on this computer with the real commands.

``command`` is ``quorumseal try``, and ``story`` has the steps that the user sees. ``computers`` runs each
person's commands, ``processes`` starts them quickly, and ``samples`` writes the packages to release.
"""
