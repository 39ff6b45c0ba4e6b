# SPDX-License-Identifier: Apache-2.0
"""Finds and hashes the files of a release, which are called its artifacts.

This code runs on the computer of a requester, an approver, or a user who verifies a release. Transfers to
and from the coordinator's artifact storage are in ``quorumseal.rpc.artifact_transfer``.

``digests`` expands the paths on a command line to files and hashes them. During a review, ``local_copies``
locates the approver's own copies of the requested artifacts. It also detects a container image manifest that
is disguised as an ordinary file.
"""
