# SPDX-License-Identifier: Apache-2.0
from concurrent.futures import ThreadPoolExecutor

from quorumseal.rules.cases import cases_of
from signer_agent.host import HostingAgent
from tests.stage.agents import Laptops
from tests.stage.documents import sign


def test_what_one_thread_of_an_add_on_submits_does_not_change_what_another_is_reading(
    laptops: Laptops,
) -> None:
    host, asked = HostingAgent(lambda: laptops.open("dan")), laptops.office.draft("dan")
    with host.log() as (state, history), ThreadPoolExecutor(1) as other:
        other.submit(host.submit, sign(asked, "dan"), ()).result()
        assert (state.open, cases_of(history, "widget", "1.0")) == ({}, [])
    with host.log() as (state, _):
        assert [*state.open] == [asked.digest]
