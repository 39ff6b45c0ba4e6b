# SPDX-License-Identifier: Apache-2.0
"""Obtains the release key's signatures for each valid release, and publishes them next to the bundle.

``service`` runs ``export_queue``, which follows the log and decides which releases to sign or withdraw.
``exporter`` requests the signatures and verifies them before they are published.
``policy_updates`` keeps each signing host informed of the active policy.

For a threshold key, ``threshold_signer`` runs the signing rounds, and reaches the key share holders through
``holder_mailboxes``. The coordinator never sees a share.
"""
