# SPDX-License-Identifier: Apache-2.0
"""Tests that a registry's host name cannot resolve to this computer or to a link-local address."""

import pytest

from quorumseal.oci.registry import is_forbidden


@pytest.mark.parametrize(
    "address",
    ["::1", "::ffff:127.0.0.1", "::", "127.8.9.1", "169.254.169.254", "::ffff:169.254.0.1", "fe80::1%eth0"],
)
def test_every_form_of_a_loopback_or_link_local_address_is_forbidden(address: str) -> None:
    assert is_forbidden(address)


@pytest.mark.parametrize("address", ["192.0.2.1", "2001:db8::1"])
def test_a_remote_ip_address_is_not_forbidden(address: str) -> None:
    assert not is_forbidden(address)
