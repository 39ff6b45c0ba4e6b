# SPDX-License-Identifier: Apache-2.0
"""What the coordinator decides: admission, timeouts, break-glass limits, and the contents of bundles.

The kernel (``quorumseal.kernel``) enforces what a verifier can prove even if the coordinator is hostile. This
package adds everything else that a team needs. These rules are not part of the signed format, and no verifier
depends on them, so they can change between versions. The coordinator enforces them in two ways. It can refuse
to log a statement, and it can withhold the commit entry that makes an approved request effective.

Theory of operation
-------------------

The rules read the state that ``quorumseal.replay`` derives from the log. Three parties run this same code.
The coordinator uses it to decide what to append. A signer's agent uses it on its own replica of the log, to
predict whether the coordinator will accept a statement before anybody signs. The audit uses it to compare
what the coordinator did with what it should have done. Like the kernel, the code is pure: the caller passes
in the time and the store, and a failed check raises ``QuorumsealError`` with a stable code and facts.

Only ``state_machine`` creates entries. A typical release passes through it in four steps:

1. A signer submits a request. ``admission`` decides whether to accept it, with the help of ``deadlines``,
   ``break_glass``, and ``version_conflicts``. The request opens a ceremony.
2. Signers submit approvals and rejections, which ``admission`` checks as well. ``pending_approvers`` works
   out who still has to decide.
3. After each decision, and whenever a timer is due, ``termination`` decides whether the ceremony must end.
   The state machine then appends either an abort entry, or a commit entry and a status entry.
4. Witnesses cosign the log. Once enough of them have, ``bundle_builder`` builds the release's bundle and the
   status file from the log alone. From then on, ``release_validity`` tells whether the release is valid.

If the product has targets, a publisher then delivers the release. ``delivery`` derives from the publisher's
receipts what has been delivered and what is due.

A policy change takes a different path. ``proposals`` collects the signatures of the policy administrators
outside the log, and the fully signed policy becomes one entry. A policy entry ends every open ceremony, but
not the ``work`` that it stood for. ``repetition`` says who may request the same files again, and
``job_resumption`` lets the coordinator do that for a CI job.
"""
