# SPDX-License-Identifier: Apache-2.0
"""Compares what registries serve with what a quorum approved, and reports everything else.

The monitor detects an attacker who bypasses the release pipeline, for example with a stolen registry token.
It prevents nothing, and it signs nothing.

One check (``check``) has five steps. First, the ``readers`` list the ``items`` at each location, through the
``fetcher``. Second, ``organization`` and ``approvals`` read the log. Third, the ``ledger`` adds the items
that earlier checks saw, so that an attacker gains nothing by removing one. Fourth, ``downloads`` fetches the
items that a listing does not describe well enough. Fifth, ``findings`` judges each item, and ``advice`` says
how to limit the damage. ``command`` runs one check, and ``watcher`` runs one every minute.
"""
