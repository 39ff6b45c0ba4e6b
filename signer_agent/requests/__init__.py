# SPDX-License-Identifier: Apache-2.0
"""The requester's commands.

Each ``…_command`` is thin: ``drafts`` makes what is asked for, and ``request`` shows and sends it.
``reapproval`` asks again for all that a revoked key made void.
"""
