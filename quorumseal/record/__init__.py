# SPDX-License-Identifier: Apache-2.0
"""Builds the release record, which summarizes everything that the log says about one product version.

The terminal, the dashboard, notifications, and audit packs all display this record, so they cannot disagree
about a release. The record is also the output of ``--json``, so its field names are a public interface.

``release_record.make_record`` builds the record from all requests for the version, including holds and
revocations. It uses ``request_summary`` to summarize each request and its approvals, and ``timeline`` to list
the events. ``finding_types`` defines the review results that approvers sign, and ``severity`` ranks them.
``attachment_reader`` reads the findings and free-form text that signed statements refer to by digest.
``source_ties`` collects what ties compiled files to their source, and ``plain_rejections`` finds the vetoes
that are shown as part of a rejection.
``key_kinds`` names the kind of key behind an approval. ``duties`` says who has to do what next, with the
rules in ``steps`` and the types of ``next_steps``. ``unfinished`` finds the versions that may have a duty.

This package only collects facts. ``quorumseal.rules`` decides who can approve a request and whether a
release is valid.
"""
