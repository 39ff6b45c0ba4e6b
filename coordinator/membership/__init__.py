# SPDX-License-Identifier: Apache-2.0
"""Invitations, enrollments and proposals: what comes before a policy.  They are ``papers``, outside the log.

``roll`` says who may call.  ``enrollments`` and ``proposals`` take what members send, ``operations`` what the
operator does beside a running server, and ``membership`` keeps that server up to date.
"""
