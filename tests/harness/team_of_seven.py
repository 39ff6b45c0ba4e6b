# SPDX-License-Identifier: Apache-2.0
"""The README's policy and its seven administrators."""

import re
import tomllib
from itertools import combinations
from pathlib import Path
from typing import Final

_README: Final = (Path(__file__).parents[2] / "README.md").read_text(encoding="utf-8")
README_POLICY: Final[str] = re.findall(r"(?s)```toml\n(.*?)```", _README)[0]
SEVEN: Final[dict[str, str]] = {name: role for name, [role] in tomllib.loads(README_POLICY)["people"].items()}
GROUPS: Final = [group for size in range(1, 8) for group in combinations(SEVEN, size)]
