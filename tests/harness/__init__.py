# SPDX-License-Identifier: Apache-2.0
"""What tests share: people with real keys, what they sign, and a log that writes whatever it is told."""
