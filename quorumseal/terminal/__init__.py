# SPDX-License-Identifier: Apache-2.0
"""Output for people: ``screen`` writes it, ``layout`` wraps it, ``foreign_text`` disarms others' text."""
