# SPDX-License-Identifier: Apache-2.0
"""Inspects the artifacts and evidence of a release, and reports what an approver should look at.

Inspection never declares a release safe, and does not try to recognize malicious code. It makes a smaller
promise, which it can keep (ADR 31):

    Every file that differs from the previous release is listed. A change to a file in its format's table of
    controlling files is always reported. Whatever the diff cannot show is named in the signed approval.

Theory of operation
===================

An approver cannot read a whole release, but can usually read what changed. This package reports its results
as *findings*. A finding has a stable code, a severity, one line of text, and details that are quoted from the
release. The approver must accept each warning, and must give a reason for accepting a critical finding. The
findings are signed together with the approver's decision.

An inspection has three stages. First, the readers in ``formats`` turn each artifact into an *inventory*,
which has the name, size, digest, and mode of every file, and says whether a diff can show that file. Second,
``contents`` compares that inventory with the inventory of the *baseline*. It names the changed files that the
diff cannot show, and asks ``installers`` which of the files that control an installer have changed. Third,
the findings are merged so that each code appears once, which prevents a flood of trivial findings from
displacing an important one. Separately, ``evidence`` evaluates the reports that the requester attached,
``sbom`` compares the components that SBOMs list, and ``diff`` shows the changed lines on request.
``broken_builds`` adds warnings about honest accidents, which are no part of the promise.

During the second stage, a finding is still an ``Observation``, whose details are fields instead of text.

The baseline
------------

The baseline is a release that a full quorum approved and that is still valid, according to the agent's own
replica of the log (ADR 75). The baseline's files are identified by digest, and its inventory is always
computed locally. An inventory from the coordinator or from a colleague could already list the attacker's
install script, which would then not look new. If the baseline is unavailable, the release is compared with an
empty inventory. An attacker who removes the baseline therefore causes a warning and keeps every install
script critical. ``contents.without_baseline`` reassesses the other findings (ADR 31).

Parser differentials
--------------------

Approvers see our list of an artifact's files, but users get whatever their installer extracts from it. An
attacker who can make the two differ can get hidden code approved. Two rules prevent that.

* An archive must have exactly one interpretation. A reader accepts only the subset of a format on which
  installers agree, accounts for every byte, and raises ``AmbiguousArchiveError`` for everything else. It
  never guesses which installer will be used. This is why we do not read with ``tarfile`` or ``zipfile``.
* The comparison drops nothing that an installer uses. Names are compared as they are stored, apart from
  version numbers in top-level directories. Modes, owners, links, and empty directories are compared too.

Process isolation
-----------------

An artifact may be crafted to exploit a parser or to exhaust time and memory, so it is never parsed in the
process that has access to the signing key. For each review, the agent starts ``inspector`` as a child
process. The inspector forks a sandboxed process for each artifact, for each comparison, and for the evidence
(see ``sandbox`` and ADR 16). A sandboxed process has limits on time and memory and, on Linux, can make almost
no system calls. A compromised sandboxed process can return false findings, but it cannot mark anything as
verified. On Windows, which cannot fork, each of these processes is a new interpreter. On Windows and macOS,
these processes can access the user's files and the network (ADR 16).

The sandbox restricts how code can be written, and does not cover all of the inspection. A sandboxed process
cannot import modules, so decoders must be loaded before the fork. The Sigstore library and the registry
client run in the inspector itself, and the line-by-line comparison runs directly in the diff worker. The
inspector and the diff worker have no key, but they are not sandboxed.

Failures
--------

Inspection fails closed, because an attacker must gain nothing by making it fail. An artifact that cannot be
parsed completely and a comparison that crashes or times out are critical findings. Unreadable evidence
causes a warning, and prevents the checks that depend on evidence from passing.

``compare_command`` offers the same comparison on the command line, without a coordinator or a request.
"""
