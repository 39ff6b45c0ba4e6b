# SPDX-License-Identifier: Apache-2.0
"""The channels through which the coordinator and the registry monitor send notifications.

``notification`` defines what a notification contains, and schedules reminders before a deadline.
``email_channel`` sends email, and ``webhooks`` sends Slack messages and signed webhooks. ``settings`` reads
the channels from a settings file.
"""
