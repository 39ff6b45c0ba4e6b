# SPDX-License-Identifier: Apache-2.0
"""What a copy of the log proves, before anything is asked of it.

``replay`` folds the log into a ``scratch`` store, while ``conduct`` holds the coordinator to its own rules.
``comparison`` holds others' files against it, and ``trees`` says which checkpoints it bears out.
An ``audit`` is all that, seen through one ``period``; ``words`` names requests and statements for people.
"""
