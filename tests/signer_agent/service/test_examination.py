# SPDX-License-Identifier: Apache-2.0
from collections.abc import Callable

import pytest

from quorumseal.record.marks import Mark
from quorumseal.wire import connection
from signer_agent.service.examination import examine
from tests.stage.agents import Laptops, branch_of, code_of
from tests.stage.documents import DAY, rejection
from tests.stage.office import ROLES


def swallow_a_veto(laptops: Laptops) -> None:
    asked, laptops.link.take = laptops.office.ask(), lambda _: None
    code_of(lambda: laptops.synced("dan").send(rejection("dan", asked, laptops.office.now, ROLES), ()))


def fork(laptops: Laptops) -> None:
    other = branch_of(laptops.office)
    laptops.office.ask()
    laptops.synced("dan")
    other.ask(version="2.0")
    laptops.link.office = other


FAULTS: dict[str, Callable[[Laptops], object]] = {
    "": lambda _: None,
    "others on this machine can reach": lambda laptops: (laptops.home("dan").folder / "signing.key").chmod(
        0o644
    ),
    "Others can replace": lambda laptops: laptops.home("dan").folder.chmod(0o777),
    "Your key is blocked": lambda laptops: laptops.office.block("dan", "alice bob"),
    "The policy expires": lambda laptops: laptops.office.change(expires=laptops.office.now + DAY),
    "rejection of widget 1.0 is not in the log": swallow_a_veto,
    "two histories": fork,
}


@pytest.mark.parametrize("says", FAULTS)
def test_each_fault_is_named_and_the_rest_is_examined(
    laptops: Laptops, monkeypatch: pytest.MonkeyPatch, says: str
) -> None:
    monkeypatch.setattr(connection, "connect", lambda *_, **__: laptops.link)
    FAULTS[says](laptops)
    found = list(examine(laptops.home("dan").folder))
    faults = {each.says for each in found if each.mark is not Mark.FACT}
    assert [says in each for each in faults] == [True] * bool(says)
    assert found[-1].says.startswith("The policy")
