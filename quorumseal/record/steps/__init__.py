# SPDX-License-Identifier: Apache-2.0
"""Finds the next steps for each kind of unfinished work. ``quorumseal.record.duties`` is the only caller.

A version can have three kinds of unfinished work, and each has a module: ``open_requests``,
``abandoned_work`` for requests that ended without a decision, and ``approved_release`` for what follows an
approval. The last two may need a new request, and ``new_request`` chooses who is asked for it.
``deliveries`` has an approved release's steps at its targets. All of these modules take the same ``context``,
which defines the terms that they share.
"""
