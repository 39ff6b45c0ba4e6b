# SPDX-License-Identifier: Apache-2.0
"""Who signed these bytes: ``keys`` of five schemes, and the envelopes of ``dsse``."""
