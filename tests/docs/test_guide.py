# SPDX-License-Identifier: Apache-2.0
"""The runner for guides notices when a page differs from what the program does."""

from pathlib import Path

import pytest

from tests.docs.guide import Example, Guide, check_output, read_examples
from tests.harness.process_org import ProcessOrg

PRINTED = "✓ Approved widget 1.0 on 4 Jan 2027,\n  10:15 UTC.\nsha256:0123456789abcdef\nNext: wait\n"
PAGE = """\
```console
$ quorumseal request widget@1.0 widget-1.0.tar.gz
[...]
Type "yes" to sign, "d" to view the diff, or press Enter to cancel: yes
```

```sh
quorumseal list | grep -q widget
quorumseal doctor
```
"""


def test_guide_commands_are_extracted_from_console_and_shell_blocks() -> None:
    page = "1. Step\n\n   ```console\n   $ a \\\n       b\n   out\n   $ c\n   ```\n```sh\n# note\nd\n```\n"
    assert read_examples(page) == [Example("a b", "out\n"), Example("c"), Example("d")]


@pytest.mark.parametrize(
    "shown",
    [
        "✓ Approved widget 1.0 on 26 Dec 2026, 09:00 UTC.",
        "✓ Approved ...\n[...]\nNext: wait",
        "sha256:fe01...",
    ],
)
def test_guide_output_matching_tolerates_dates_digests_wrapping_and_marked_omissions(shown: str) -> None:
    check_output(shown, PRINTED)


@pytest.mark.parametrize(
    "shown", ["✓ Approved widget 1.1", "Next: wait\n[...]\n✓ Approved", "10:15 UTC.\nNext: wait"]
)
def test_guide_output_matching_fails_on_changed_words_order_or_unmarked_omissions(shown: str) -> None:
    with pytest.raises(AssertionError, match="The page shows"):
        check_output(shown, PRINTED)


@pytest.mark.slow
def test_the_guide_runner_answers_prompts_and_reports_commands_that_were_not_run(
    team: ProcessOrg, tmp_path: Path
) -> None:
    (tmp_path / "page.md").write_text(PAGE)
    guide = Guide(str(tmp_path / "page.md"), team.create_organization())
    team.build("1.0")
    guide.run("alice", "quorumseal request")
    guide.run("bob", "quorumseal list")
    with pytest.raises(AssertionError, match="quorumseal doctor"):
        guide.check_all_ran()
