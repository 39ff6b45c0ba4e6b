# SPDX-License-Identifier: Apache-2.0
"""Runs the tutorial and the guide about threshold keys."""

import re
import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.docs.guide import Example, Guide, RunningExample, answer
from tests.harness.ports import free_address
from tests.harness.process_org import OPERATOR, THREE, ProcessOrg
from tests.harness.threshold_org import PASSPHRASE, ThresholdOrg
from tests.harness.waiting import eventually
from tests.signer_agent.publisher.harness import require

pytestmark = [pytest.mark.slow, pytest.mark.deep("guides")]


def test_every_role_signs_a_file_and_an_image_and_two_administrators_cannot(team: ProcessOrg) -> None:
    for program in ("cosign", "crane", "gpgv"):
        require(program)
    guide = Guide("tutorials/threshold-signature.md", team)
    directory = team.computer("you")
    registry = free_address().replace("127.0.0.1", "localhost")
    guide.values |= {"localhost:7443": team.address, "localhost:5000": registry}
    # The test must be the parent of the background programs, so that it can stop them.
    guide.values |= dict.fromkeys(re.findall(r" &>\w+\.log &", guide.text), "")
    guide.values["crane registry"] = "exec crane registry"
    (directory / "policy.toml").write_text(guide.block("toml").replace("localhost:5000", registry))
    invited = guide.run("you", "quorumseal coordinator init", add=f"--listen {team.address}")
    coordinator = guide.start("you", "quorumseal coordinator run")
    guide.start("you", "crane registry")
    eventually(lambda: "can now join" in coordinator.printed)
    *people, publisher = re.findall(r"\w+@acme@\S+", invited)
    answer(guide.start("you", "for"), publisher, *people, "yes")
    answer(guide.start("you", "for"), "yes", "yes", "yes")
    for command in ("sed", "echo", "echo"):
        guide.run("you", command)
    agents = [guide.start("you", "quorumseal agent run") for _ in range(4)]

    guide.run("you", "echo")
    for line, name in re.findall(r"((\w+):\S{128})", guide.run("you", "for")):
        guide.values[f"{name}:..."] = line
    guide.run("you", "quorumseal release-key create")
    guide.run("you", "quorumseal policy sign")
    guide.run("you", "quorumseal release-key accept")
    for name in ("bob", "carol"):
        answer(RunningExample(team, "you", Example(f"quorumseal release-key accept --home {name}")), "yes")
    eventually(lambda: "Give your users" in team.run("you", "release-key accept --home bob").text, pause=0.5)
    guide.run("you", "quorumseal release-key accept")

    for command in ("echo", "tar", "crane append"):
        guide.run("you", command)
    for command in ("request", "approve", "approve"):
        answer(guide.start("you", f"quorumseal {command}"), "yes")
    eventually(lambda: re.search("Delivered|Could not deliver", agents[-1].printed))
    for command in ("quorumseal fetch", "cp", "cp", "gpgv", "sha256sum"):
        guide.run("you", command)
    for command in ("trusted-root", "verify-blob-attestation", "verify"):
        guide.run("you", f"cosign {command}")

    guide.run("you", "quorumseal policy show")
    guide.run("you", "sed")
    for command in ("edit", "sign"):
        answer(guide.start("you", f"quorumseal policy {command}"), "yes")
    for name in ("alice", "bob"):
        answer(guide.start("you", f"quorumseal release-key accept --home {name}"), "yes")
    guide.run("you", "echo")
    for command in ("request", "approve"):
        answer(guide.start("you", f"quorumseal {command}"), "yes")
    only_carol = "waiting for the key share holder carol"
    eventually(lambda: only_carol in team.run("you", "fetch widget@1.1 --home alice").text, pause=0.5)
    guide.run("you", "quorumseal fetch")
    assert [path.name for path in directory.glob("widget@1.1*")] == ["widget@1.1.quorumseal.json"]
    guide.check_all_ran()


def last_command(printed: str) -> str:
    """Return the arguments of the command with which a screen ends."""
    _, program, arguments = printed.strip().splitlines()[-1].partition("quorumseal ")
    assert program, printed
    return arguments


@pytest.mark.parametrize("witnesses", ["", "--holders-as-witnesses"])
def test_holders_join_with_the_initial_signers_and_each_screen_leads_to_the_next_step(
    team: ProcessOrg, witnesses: str
) -> None:
    page = "how-to/threshold-key.md#Create the key"
    guide = Guide(page, team)
    org = ThresholdOrg(team)

    invited = guide.run(OPERATOR, "quorumseal coordinator init", add=f"--listen {team.address} {witnesses}")
    assert last_command(invited) == "coordinator run"
    coordinator = guide.start(OPERATOR, "quorumseal coordinator run")
    eventually(lambda: "can now join" in coordinator.printed)

    invitations = {name: line for line, name in re.findall(r"((\S+)@acme@\S+)", invited)}
    with ThreadPoolExecutor(len(invitations)) as terminals:
        joining = {}
        for name, invitation in invitations.items():
            running = Guide(page, team).start(name, "quorumseal join")
            joining[name] = terminals.submit(answer, running, invitation, "yes")
    joined = {name: screen.result() for name, screen in joining.items()}

    for name in org.holders:
        assert "quorumseal agent run" in joined[name]
        org.start(name)

        assert f"quorumseal {last_command(joined[name])}\n" in guide.text
        (team.computer(name) / "passphrase").write_text(f"the passphrase of {name}\n")
        shared = Guide(page, team).run(name, "quorumseal release-key share", add=PASSPHRASE)
        assert "quorumseal release-key create --product widget" in shared
        assert last_command(shared) == "release-key accept"
        guide.values[f"{name}:..."] = re.findall(rf"{name}:\S+", shared)[0]

    proposed = answer(guide.start("alice", "quorumseal release-key create"), "yes")
    adopted = answer(RunningExample(team, "bob", Example(f"quorumseal {last_command(proposed)}")), "yes")
    assert last_command(adopted) == "release-key accept"

    sent_lines = {name: re.findall(rf"{name}/\d\S+", joined[name])[0] for name in THREE}
    for name in org.holders:
        accepted = Guide(page, team).run(name, "quorumseal release-key accept")
        assert all(line in accepted for line in sent_lines.values())
    assert sent_lines["bob"] in team.run("bob", "doctor", exit_code=None).text
    assert last_command(team.run("sec-1", "join").out) == "release-key accept"

    assert (org.public_keys() / "acme.asc").exists()
    team.release("1.0")
    team.run("alice", "wait widget@1.0")  # If the holders are the witnesses, the bundle needs them too.
    assert (org.signatures("1.0") / "SHA256SUMS.asc").exists()

    # Each holder ran these from its own copy of the page.
    guide.check_all_ran("quorumseal join", "quorumseal release-key share", "quorumseal release-key accept")


def test_holders_are_added_later_and_sign_again_after_a_computer_is_replaced(team: ProcessOrg) -> None:
    guide = Guide("how-to/threshold-key.md", team.create_organization())
    guide.skip_section("Protect the backups")  # The next test runs it.
    org = ThresholdOrg(team)
    passphrase = team.directory / "passphrase"
    passphrase.write_text("the passphrase of sec-1\n")

    def join(invited: str) -> str:
        """Have sec-1 join with the guide's command, and return the option that confirms its keys."""
        joining = Guide("how-to/threshold-key.md", team).start("sec-1", "quorumseal join")
        joined = answer(joining, re.findall(r"sec-1@acme@\S+", invited)[0], "yes")
        return "--key " + str(re.findall(r"sec-1/\S+", joined)[0])

    key = join(guide.run("alice", "quorumseal team add", add="--yes", exit_code=5))
    team.run("alice", f"team add sec-1 holders --machine {key} --yes")
    team.sign_proposal("bob")
    shared = guide.run("sec-1", "quorumseal release-key share", add=f"--passphrase-file {passphrase}")
    guide.values["sec-1:..."] = re.findall(r"sec-1:\S+", shared)[0]
    for name in ("eng-1", "rel-1"):
        org.add_holder(name)
        guide.values[f"{name}:..."] = org.share(name)
    for name in org.holders:
        org.start(name)
    guide.run("alice", "quorumseal release-key create", add="--yes")
    team.sign_proposal("bob")
    guide.run("sec-1", "quorumseal release-key accept")
    for name in ("eng-1", "rel-1"):
        org.accept(name)
    published = (org.public_keys() / "acme.asc").read_bytes()

    org.stop("sec-1")
    shutil.rmtree(team.computer("sec-1") / ".quorumseal")
    key = join(team.run("alice", "team reset sec-1", exit_code=5).text)
    org.start("sec-1")
    team.run("alice", f"team reset sec-1 {key} --yes")
    team.sign_proposal("bob")
    guide.run("sec-1", "quorumseal release-key share", add=f"--passphrase-file {passphrase}")
    answer(guide.start("sec-1", "quorumseal release-key accept"), "yes")
    assert (team.computer("sec-1") / ".quorumseal/public-keys/widget/acme.asc").read_bytes() == published
    team.release("1.0")
    assert (org.signatures("1.0") / "SHA256SUMS.asc").exists()

    # The previous test creates the coordinator, and "join" ran twice above.
    guide.check_all_ran("quorumseal coordinator init", "quorumseal coordinator run", "quorumseal join")


def test_any_two_of_three_people_can_test_a_backup_and_the_holder_still_signs(team: ProcessOrg) -> None:
    require("ssss-split")
    page = "how-to/threshold-key.md#Protect the backups"
    org = ThresholdOrg(team.create_organization())
    org.set_up()

    splitting = Guide(page, team).start("bob", "ssss-split")
    eventually(lambda: splitting.printed.endswith("characters: "))
    splitting.type("the passphrase of sec-1")
    first, second, third = re.findall(r"[123]-[0-9a-f]+", splitting.finish())

    for pair in (first, second), (first, third), (second, third):
        guide = Guide(page, team)
        guide.values["1-..."], guide.values["3-..."] = pair
        (recovered,) = re.findall("Resulting secret: (.*)", guide.run("bob", "ssss-combine"))
        (team.computer("sec-1") / "recovered").write_text(recovered)
        guide.run("sec-1", "quorumseal release-key share", add="--passphrase-file recovered")
        guide.check_all_ran()

    # The holder has the share already, which must not make a test with a wrong passphrase succeed.
    (team.computer("sec-1") / "piece").write_text(first)
    refused = team.run(
        "sec-1", "release-key share --restore widget.share --passphrase-file piece", exit_code=None
    )
    assert refused.exit != 0
    assert "passphrase" in refused.text

    team.release("1.0")
    assert (org.signatures("1.0") / "SHA256SUMS.asc").exists()
