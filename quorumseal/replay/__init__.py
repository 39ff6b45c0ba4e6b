# SPDX-License-Identifier: Apache-2.0
"""Derives an organization's state from its log.

The log is the only source of truth. Everything else is derived by replaying its entries in order, with a
function that takes a ``LogState`` and an entry and returns the next ``LogState`` (see ``appending``). The
coordinator, every signer's agent, and the audit run this same code, and then apply ``quorumseal.rules`` to
the result. The code is pure: the caller passes in the time and the store.

A ``LogState`` contains only what is current: the active policy, the open ceremonies, the blocked keys, and
the entries that still need cosignatures. (A *ceremony* is one request, the approvals and rejections of that
request, and the commit or abort entry that ends it.) The past stays in a store (``log_store``). When an entry
is saved, the replay attaches index keys to it (``index_keys``), and the rules use those keys to load past
ceremonies, policies, and outcomes on demand (``ceremony_state``, ``policy_lookup``, and ``outcome_list``). An
entry gets an index key only if it takes effect, so a forged entry in the log cannot show up in a query
result. ``log_state`` defines the state, ``indexing`` chooses the keys, and ``snapshots`` saves a state.

Each new entry must first pass the kernel's rules for witnesses (W1 to W5 in docs/reference/specification.md).
An entry that fails them is never stored. The kernel does not interpret entries of the type ``note``, so this
package uses note entries for its own records: a ``salt``, cosignatures (``cosignatures`` and ``stops``), and
signed declarations (``extensions_and_reports``, ``key_blocks``, and ``receipts``). If the log
contains an invalid note entry, the replay stores that entry but ignores it.

After data loss, or when its status file fills up, an organization can start a new log that inherits the
outcomes of the old log. A store keeps all of these logs in one sequence. An entry's *position* counts from
the start of the first log, whereas its *index* counts from the start of its own log.
"""
