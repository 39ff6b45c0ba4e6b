# SPDX-License-Identifier: Apache-2.0
"""Evaluates the evidence that a requester attaches to a request, such as test reports and scan results.

Anyone can write a report, so evidence is treated as the requester's unverified claim. The only exception is
build provenance whose signature has been verified.

``evaluation`` is the entry point. In a sandboxed process, ``files`` turns each file into
``EvidenceReport`` objects (see ``report_model``). XML is parsed by ``junit``. JSON is parsed by
``json_reader``, unwrapped by ``attestations`` if it is an in-toto statement, and passed to
``vulnerability_scans``. A file in any other format is only listed, except that the packages in a software
bill of materials (SBOM) are counted. ``checks`` decides from the reports whether the ``tests`` and
``vulnerabilities`` checks pass, and turns the results into findings.

Signatures are verified outside the sandbox. ``provenance`` verifies a Sigstore attestation, and requires a
verified build for every artifact of the release.
"""
