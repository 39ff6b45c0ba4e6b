# SPDX-License-Identifier: Apache-2.0
"""Notifies people about requests, releases, and policy changes by email, Slack, and signed webhooks.

Notifications are not stored in a message queue. ``request_events``, ``release_events``, and ``policy_events``
derive the notifications that currently apply from the log. ``duty_events`` repeats who owes what.

Each channel (see ``quorumseal.channels``) has its own ``dispatcher``, which sends the notifications that it
has not yet sent, and retries for up to a week. After an outage, people therefore receive the notifications
that still apply, and none that are out of date. ``dispatcher.serve`` starts the dispatchers.
A dispatcher asks ``topics`` which messages are due, and passes them to ``sending``, which remembers what it
has sent. ``combining`` turns everything that is due to one person into one email.

A message has no button that approves, because a decision needs a key and a review.
"""
