# SPDX-License-Identifier: Apache-2.0
"""The coordinator's own rules, and the state of a log.  No verifier knows them, so they may change.

The coordinator decides by them, agents predict by them, and the audit compares with them.  Like the kernel,
they are pure, and refuse with a code and facts.  Read in this order:

What is signed    ``notes``, ``settings``, ``calendar``, ``attachments``, ``statements``, ``file_names``,
                  ``images``
What is kept      ``history``, ``labels``, ``policies``, ``witnessing``, ``cases``, ``outcomes``
What counts       ``declarations``, ``blocks``, and ``state``, which folds a log
What follows      ``standing`` of a release, ``versions``, ``turns``, ``endings``
What is written   ``admission``, ``proposals``, ``step``, and from the log alone ``publication``
"""
