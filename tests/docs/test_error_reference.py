# SPDX-License-Identifier: Apache-2.0
"""The generator of the error reference notices new codes and removed codes, and says what to do."""

from pathlib import Path

import pytest

from docs.tools.error_reference import collect_entries


@pytest.mark.parametrize(
    ("name", "source", "advice"),
    [
        ("coordinator/a.py", 'require(False, "key.new")', r"key.new \(coordinator/a.py\) has no entry"),
        ("signer_agent/a.py", 'CODE = "novel.problem"', "novel.problem .* is in no section"),
        ("verifier_go/internal/a.go", 'newError("key.new")', "key.new .* has no entry"),
        ("auditor/a.js", "show('key.new')", "key.new .* has no entry"),
        ("quorumseal/a.py", 'QuorumsealError("key." + problem)', "Write each code as a literal string"),
        ("quorumseal/a.py", 'code = f"key.{problem}"', "Write each code as a literal string"),
        ("quorumseal/a.py", "", "policy.expired is no longer in the source. Remove it."),
    ],
)
def test_generating_the_error_reference_fails_with_advice_if_codes_and_entries_differ(
    tmp_path: Path, name: str, source: str, advice: str
) -> None:
    (tmp_path / name).parent.mkdir(parents=True)
    (tmp_path / name).write_text(source)
    with pytest.raises(SystemExit, match=advice):
        collect_entries(tmp_path)
