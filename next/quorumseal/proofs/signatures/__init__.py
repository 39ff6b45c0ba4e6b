# SPDX-License-Identifier: Apache-2.0
"""Who signed these bytes: keys, envelopes, key files, timestamps."""
