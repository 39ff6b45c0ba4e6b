# SPDX-License-Identifier: Apache-2.0
"""Gets what the review of a container image needs from a registry, and compares its settings (ADR 77).

``lookup`` asks a registry for an image's platforms, and ``download`` fetches their layers. Each has a worker,
so that a registry's responses are not parsed in the process that signs. ``model`` describes the results.
``settings`` compares how the containers start, which needs no layers.

Nothing here opens a layer. The inspector reviews each platform as one more package, in ``contents``.
"""
