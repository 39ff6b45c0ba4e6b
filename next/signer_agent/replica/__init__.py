# SPDX-License-Identifier: Apache-2.0
"""An agent's one store: the log, what it has signed, and attachments."""
