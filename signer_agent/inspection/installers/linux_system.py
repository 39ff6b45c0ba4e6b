# SPDX-License-Identifier: Apache-2.0
"""Lists the paths from which a Linux system automatically runs code or loads security-relevant configuration.

The table maps a phrase for ``ExecutionHook.when`` to a pattern that matches the paths.
"""

import re
from collections.abc import Mapping
from typing import Final


def _compile(places: Mapping[str, str]) -> dict[str, re.Pattern[str]]:
    return {when: re.compile(pattern, re.VERBOSE) for when, pattern in places.items()}


ON_REQUEST: Final = "as a system service"
WITH_EVERY_INSTALLATION: Final = "whenever packages are installed"
_PLACES: Final = _compile(
    {
        "inside every program that starts": r"etc/ld\.so\.(preload|conf(\.d/.+)?)$",
        "whenever Python starts": r"""
            (.*/)?(dist|site)-packages/([^/]+\.(pth|start)|(site|user)customize(/__init__)?\.[^/]+)$""",
        "whenever a user starts a shell": r"""
            etc/(profile$|profile\.d/|environment$|bash\.?bashrc$|bash_completion\.d/|zsh|csh|fish/)
            | usr/share/fish/vendor_conf\.d/
            | (root|home/[^/]+)/\.(bash|profile|zsh)""",
        "on a schedule, as root": r"etc/(cron|anacron) | var/spool/(cron|at)/",
        "to control logins and privileges": r"""
            etc/(sudoers|pam\.(d/|conf)|ssh/|security/|polkit-1/|doas\.conf|nsswitch\.conf$|passwd$|shadow$)
            | usr/(share|lib)/(pam-configs|polkit-1/(rules\.d|actions)|sudo)/
            | (.*/)?\.ssh/(authorized_keys|rc|config) | (usr/)?lib/([^/]+/)?security/pam_""",
        "to control which certificates are trusted": r"""
            usr/local/share/ca-certificates/ | etc/(pki/ca-trust/source|ca-certificates/update\.d)/""",
        "inside tools such as Git and text editors": r"""
            etc/(gitconfig$|emacs/site-start\.d/|vim/|gdb/) | usr/share/vim/vimfiles/plugin/""",
        "when the computer starts": r"""
            etc/(init\.d/|rc\.local$|rc[\dS]?\.d/|inittab$|modules-load\.d/|grub\.d/)
            | (etc|run|(usr/)?lib)/systemd/(system|user)/[^/]+\.(wants|requires|d)/
            | (etc|run|(usr/)?lib)/systemd/[^/]+-(generators|sleep|shutdown|preset)/
            | etc/acpi/ | (etc/pm|usr/lib/pm-utils)/(sleep|power)\.d/
            | (etc|usr/lib)/(tmpfiles|sysctl|binfmt|sysusers)\.d/
            | (etc|(usr/)?lib|usr/share)/(modprobe\.d|initramfs-tools|kernel|dracut)/""",
        ON_REQUEST: r"""
            (etc|run|(usr/)?lib)/systemd/(system|user)/[^/]+\.(service|timer|socket|path)$
            | usr/share/dbus-1/(system-)?services/""",
        "when a user logs in": r"""
            etc/(update-motd\.d/|skel/) | (etc|usr/lib)/environment\.d/
            | etc/xdg/autostart/ | etc/X11/Xsession | usr/share/(gdm/)?autostart/
            | (root|home/[^/]+)/\.config/autostart/""",
        "when a device is connected": r"(etc|(usr/)?lib)/udev/rules\.d/",
        "when the network changes": r"""
            etc/(network/i|dhcp/.*hooks|ppp/ip-|resolvconf/) | (etc|usr/lib)/NetworkManager/dispatcher\.d/""",
        WITH_EVERY_INSTALLATION: r"""
            etc/(apt/|needrestart/|dpkg/dpkg\.cfg|yum|dnf) | usr/share/(keyrings|libalpm)/""",
        "as root whenever logs are rotated": r"etc/logrotate\.d/",
    }
)

_ANY_PLACE: Final = re.compile("|".join(f"(?:{pattern.pattern})" for pattern in _PLACES.values()), re.VERBOSE)
"""The union of all patterns. Most files match none of them, and one search is faster than many."""


def find_trigger(name: str) -> str:
    """Return a phrase that describes when Linux acts on the named file, or ``""`` if it never does."""
    if not _ANY_PLACE.match(name):
        return ""
    return next((when for when, pattern in _PLACES.items() if pattern.match(name)), "")
