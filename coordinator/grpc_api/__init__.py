# SPDX-License-Identifier: Apache-2.0
"""The calls of ``protos/``, and who may make them.

``api_server`` listens.  ``calls`` admits a call once ``callers`` knows whose it is, and gives it one of its
caller's ``turns``.  ``answers`` has a method for each call; ``statements``, ``pages`` and ``records`` help.
"""
