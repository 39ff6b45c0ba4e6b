# SPDX-License-Identifier: Apache-2.0
"""What installers run and fetch by themselves: one file for each kind of package.

``npm``, ``python``, ``java``, ``debian`` and ``containers`` each find their ``autostart``s.
``linux_system`` knows the directories whose files a system runs.
"""
