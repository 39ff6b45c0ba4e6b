# SPDX-License-Identifier: Apache-2.0
"""Every group of the README's administrators signs a private policy, and releases under it."""

import json
import subprocess
from pathlib import Path

import pytest

from conformance.generator.organization import initial_policy, root_of
from conformance.generator.scene import under
from quorumseal.policy.bootstrap import draft_first_policy
from tests.harness.documents import START
from tests.harness.keys import key
from tests.harness.operator_cli import run_operator_command
from tests.harness.team_of_seven import GROUPS, README_POLICY, SEVEN
from tests.policy.harness import enrollment
from tests.verifier_go.programs import programs


@pytest.mark.slow
@pytest.mark.parametrize("replaces_root", [False, True])
def test_both_verifiers_accept_only_the_groups_with_four_people_and_every_role(
    replaces_root: bool,
    tmp_path: Path,
    tmp_path_factory: pytest.TempPathFactory,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.chdir(tmp_path)
    go_verifier = programs(tmp_path_factory).verifier
    enrollments = [enrollment(name) for name in SEVEN]
    root = draft_first_policy(README_POLICY, enrollments, origin="acme/1", log_key=key("log"), at=START).root
    assert root is not None
    first = initial_policy(root=root, by=" ".join(SEVEN))

    accepted = []
    for group in GROUPS:
        if replaces_root:
            private = first.next(" ".join(group), root=root_of(*group, threshold=1), root_by=" ".join(group))
        else:
            private = first.next(" ".join(group))
        scene = under(private).release()
        for name, data in scene.files.items():
            Path(name).write_bytes(data)

        words = [*scene.words, "--json", "--at", f"{scene.now:%Y-%m-%dT%H:%M:%SZ}"]
        python = run_operator_command(f"verify {' '.join(words)}", exit_code=None)
        go = subprocess.run([go_verifier, *words], capture_output=True, check=False)
        assert python.exit == go.returncode, group
        if python.exit == 0:
            accepted.append(group)
        else:
            assert python.json["code"] == json.loads(go.stdout)["code"] == "root.quorum"

    with_every_role = [group for group in GROUPS if len({SEVEN[name] for name in group}) == 3]
    assert (len(GROUPS), len(accepted)) == (127, 51)
    assert accepted == [group for group in with_every_role if len(group) >= 4]
