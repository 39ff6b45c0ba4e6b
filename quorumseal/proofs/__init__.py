# SPDX-License-Identifier: Apache-2.0
"""What bytes prove: their one reading, who signed them, and that the log holds them."""
