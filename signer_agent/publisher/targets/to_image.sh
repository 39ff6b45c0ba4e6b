# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Copies an approved container image from the target's staging repository to HOST/NAME, and attaches its proofs.
# A Python module does the work, because it has the registry client.
exec "$QUORUMSEAL_PYTHON" -P -m signer_agent.publisher.image_target "$@"
