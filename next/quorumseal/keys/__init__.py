# SPDX-License-Identifier: Apache-2.0
"""Where private keys are: in files, in an ssh-agent, on security keys and tokens."""
