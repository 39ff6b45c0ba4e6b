# SPDX-License-Identifier: Apache-2.0
"""The commands for joining an organization and for changing its policy and keys.

``join`` has two stages. First, ``enrollment`` sets up the agent home directory and sends the signer's public
keys to the coordinator. Then ``join_confirmation`` has the signer compare a verification code with colleagues
before the agent trusts the organization's root of trust. The initial signers also sign the first policy.
``rejoining`` uses a new invitation in a home that has joined before, unless ``stolen_home`` refuses that.
``introductions`` handles the lines that a new signer and the administrators send each other.

Every later policy starts as a proposal. ``policy edit`` drafts a proposal, and the other administrators add
their signatures with ``policy sign``. Both use ``proposals`` to display and sign it. ``key rotate`` enrolls a
new key, and ``key block`` makes the coordinator reject a stolen key. The next proposal then lists the new key
or revokes the blocked key.

This package handles the options, prompts, and screens. ``quorumseal.policy`` drafts and checks policies,
and ``quorumseal.messages`` describes them.
"""
