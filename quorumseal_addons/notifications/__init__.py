# SPDX-License-Identifier: Apache-2.0
"""Tells people what needs them: by mail, in Slack, and by signed webhooks.

Nothing is queued.  ``request_news``, ``release_news`` and ``policy_news`` draw what there is to say now, as
``notification``s, with the ``approvals`` in words and ``reminders`` in working time.  One ``courier`` for
each channel (``mail``, ``webhooks``) sends what it has not sent yet.  So whatever was down, nothing is
lost, and nothing is said that has stopped being true.  ``service`` starts the couriers by the ``settings``.
"""
