# SPDX-License-Identifier: Apache-2.0
from quorumseal.frozen import replace
from tests.harness.agents import AgentFactory, code_of, write_key
from tests.harness.documents import signer
from tests.harness.keys import key, secret


def test_the_next_key_takes_over_once_the_policy_lists_it(laptops: AgentFactory) -> None:
    home, org = laptops.home("rita"), laptops.org
    settings = replace(home.read_settings(), next_key=str(home.directory / "next.key"))
    home.write_settings(settings)
    assert laptops.synced("rita").listed_key() == key("rita")  # The file of the next key does not exist.

    others = [listed for listed in org.state.policy.signers if listed.name != "rita"]
    org.change(signers=(*others, signer("rita/next", "managers")))
    assert code_of(laptops.synced("rita").listed_key) == "usage.file"
    write_key(home.directory / "next.key", "rita/next")
    assert laptops.synced("rita").open_signing_key().public == secret("rita/next").public

    home.write_settings(replace(settings, next_key=None))
    assert code_of(laptops.synced("rita").listed_key) == "key.unlisted"
