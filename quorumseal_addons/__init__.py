# SPDX-License-Identifier: Apache-2.0
"""Optional features, called add-ons, that the library, the coordinator, and the agent can work without.

Each add-on is a subpackage here, with one entry in ``quorumseal.addon_registry`` that lists its commands,
background services, and hooks. The core never imports an add-on directly. The core loads the modules named in
an add-on's registry entry when they are needed, and add-ons use the interfaces in ``quorumseal.addon_api``.
"""
