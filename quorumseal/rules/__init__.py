# SPDX-License-Identifier: Apache-2.0
"""The coordinator's rules, and the state that results from replaying the log.

The kernel (``quorumseal.kernel``) enforces what a verifier can prove even if the coordinator is hostile. This
package adds everything else that a team needs: deadlines, quotas, key blocks, veto windows, approval order,
and the collection of signatures for a new policy. These rules are not part of the signed format, and no
verifier depends on them, so they can change between versions. The coordinator enforces them in two ways. It
can refuse to log a statement, and it can withhold the commit entry that makes an approved request effective.

Theory of operation
-------------------

The log is the only source of truth. Everything else is derived by replaying its entries in order, with a
function that takes a ``LogState`` and an entry and returns the next ``LogState`` (see ``log_state``). Three
parties run this same code. The coordinator uses it to decide what to append. A signer's agent uses it on its
own replica of the log, to predict whether the coordinator will accept a statement before anybody signs. The
audit uses it to compare what the coordinator did with what it should have done. Like the kernel, the code is
pure: the caller passes in the time and the store, and a failed check raises ``QuorumsealError`` with a stable
code and facts.

A ``LogState`` contains only what is current: the active policy, the open ceremonies, the blocked keys, and
the entries that still need cosignatures. (A *ceremony* is one request, the approvals and rejections of that
request, and the commit or abort entry that ends it.) The past stays in a store (``log_store``). When an entry
is saved, the replay attaches index keys to it (``index_keys``), and the rules use those keys to load past
ceremonies, policies, and outcomes on demand (``ceremony_state``, ``policy_lookup``, and ``outcome_list``).
An entry gets an index key only if it takes effect, so a forged entry in the log cannot show up in a query
result.

Each new entry must first pass the kernel's rules for witnesses (W1 to W5 in docs/reference/specification.md).
An entry that fails them is never stored. The kernel does not interpret entries of the type ``note``, so this
package uses note entries for its own records: witnesses' cosignatures (``cosignatures``) and *declarations*,
which are signed deadline extensions, reminders, break-glass reports, and key blocks
(``extensions_and_reports`` and ``key_blocks``), and publishers' confirmations (``confirmations``). If the log
contains an invalid note entry, the replay stores that entry but ignores it. Separately, signed documents have
a ``notes`` field that the kernel also ignores. The ``notes`` field carries a request's deadline and the
policy settings, for example (``statement_notes`` and ``policy_settings``). If this version cannot read all of
a ``notes`` field, it refuses to grant anything that depends on the field, but it still accepts rejections and
key blocks.

Only ``state_machine`` creates entries. A typical release passes through it in four steps:

1. A signer submits a request. ``admission`` decides whether to accept it, with the help of
   ``statement_checks``, ``file_names``, and ``version_conflicts``. The request opens a ceremony.
2. Signers submit approvals and rejections, which ``admission`` checks as well. ``pending_approvers`` works
   out who still has to decide.
3. After each decision, and whenever a timer is due, ``termination`` decides whether the ceremony must end.
   The state machine then appends either an abort entry, or a commit entry and a status entry.
4. Witnesses cosign the log. Once enough of them have, ``bundle_builder`` builds the release's bundle and the
   status file from the log alone. From then on, ``release_validity`` tells whether the release is valid.

If the product has targets, a publisher then delivers the release. ``receipts`` admits the declarations about
that, and ``delivery`` derives from them what has been delivered and what is due.

A policy change takes a different path. ``proposals`` collects the signatures of the policy administrators
outside the log, and the fully signed policy becomes one entry. A policy entry ends every open ceremony, and
``approval_renewal`` defines how the interrupted requests and their approvals can be carried over to the new
policy.

After data loss, or when its status file fills up (``size_limits``), an organization can start a new log that
inherits the outcomes of the old log. A store keeps all of these logs in one sequence. An entry's *position*
counts from the start of the first log, whereas its *index* counts from the start of its own log.
"""
