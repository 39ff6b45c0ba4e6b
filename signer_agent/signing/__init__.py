# SPDX-License-Identifier: Apache-2.0
"""Signing steps that several commands share.

A command builds an unsigned statement, called a draft. ``statements`` checks the draft against the rules,
signs it, and sends it to the coordinator. It also validates the text that a signer can attach, such as the
reason for a rejection.

``pending_proposals`` finds the valid policy proposals that are waiting for signatures.
"""
