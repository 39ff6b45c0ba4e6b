# SPDX-License-Identifier: Apache-2.0
import json
import subprocess
from collections.abc import Callable, Iterator

import pytest

from tests.differential.json_mutations import Json
from tests.verifier_go.programs import programs


@pytest.fixture
def judge_in_go(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Callable[[Json], Json]]:
    """Yield a function that verifies a case with the Go verifier, using one process for all cases."""
    thrifty = {"GOMAXPROCS": "1", "GOGC": "1000"}
    judge = programs(tmp_path_factory).judge
    pipe = subprocess.PIPE
    with subprocess.Popen([judge], stdin=pipe, stdout=pipe, text=True, bufsize=1, env=thrifty) as process:

        def ask(case: Json) -> Json:
            assert process.stdin
            assert process.stdout
            process.stdin.write(json.dumps(case) + "\n")
            return dict(json.loads(process.stdout.readline()))

        yield ask
