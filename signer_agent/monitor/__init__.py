# SPDX-License-Identifier: Apache-2.0
"""Compares what registries serve with what a quorum approved, and reports everything else.

The monitor detects an attacker who bypasses the release pipeline, for example with a stolen registry token.
It prevents nothing, and it signs nothing.

The monitor keeps no history. A result depends only on the log, the signed ``shipped.txt``, and what the
registries serve now, and no item affects the conclusion about another.

One check (``check``) has four steps. First, the ``readers`` list the ``items`` at each location, through the
``fetcher``. Second, ``organization`` and ``approvals`` read the log. Third, ``downloads`` fetches the items
that a listing does not describe well enough. Fourth, ``findings`` judges each item, and ``advice`` says how
to limit the damage. ``command`` runs one check, and ``watcher`` runs one every minute.
"""
