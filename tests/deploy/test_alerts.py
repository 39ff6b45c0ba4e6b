# SPDX-License-Identifier: Apache-2.0
"""Evaluates the shipped alerts with ``promtool test rules``, and checks their links to the runbooks."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.deploy.alert_rules import ALERTS, ROOT, RULES

HEALTHY = {
    "quorumseal_serving": "1x90",
    'up{job="quorumseal"}': "1x90",
    "quorumseal_oldest_write_seconds": "0x90",
    "quorumseal_log_entries": "100+5x90",
    "quorumseal_open_break_glass": "0x90",
    "quorumseal_backup_age_seconds": "86400+60x90",
    "quorumseal_certificate_expiry_timestamp_seconds": "9000000x90",
}
WARNINGS = {
    "NoBundle": "health.no_bundle",
    "NoCosignature": "health.no_cosignature",
    "Undelivered": "health.undelivered",
    "PolicyEnds": "health.policy",
    "LogRoom": "health.log_room",
    "ArtifactRoom": "health.artifact_room",
    "ArtifactStorage": "health.artifact_storage",
    "NotWithdrawn": "health.not_withdrawn",
    "StatusFileLarge": "status.large",
}
FAULTS = {
    "Down": {"quorumseal_serving": "0x90"},
    "StandbyMissing": {'up{job="quorumseal"}': "0x90"},
    "Fault": {'quorumseal_fault{code="log.rolled_back"}': "1x90"},
    "ServiceFails": {'quorumseal_fault{code="service.failed"}': "1x90"},
    "HolderAwaited": {'quorumseal_awaited_holder{holder="sec-1",reason="not-running"}': "1x90"},
    "WritesWait": {"quorumseal_oldest_write_seconds": "6x90"},
    "Defect": {'quorumseal_call_seconds_count{outcome="failed"}': "0+1x90"},
    "LogShrank": {"quorumseal_log_entries": "100 90x89"},
    "BreakGlass": {"quorumseal_open_break_glass": "1x90"},
    "NoBackup": {"quorumseal_backup_age_seconds": "172800+60x90"},
    "CertificateEnds": {"quorumseal_certificate_expiry_timestamp_seconds": "86400x90"},
    **{name: {f'quorumseal_warning{{code="{code}"}}': "1x90"} for name, code in WARNINGS.items()},
}


def test_each_alert_links_to_its_own_runbook() -> None:
    headings = re.findall(r"(?m)^## (Quorumseal\w+)$", (ROOT / "docs/how-to/runbooks.md").read_text())
    assert sorted(headings) == sorted(ALERTS)
    for name, rule in ALERTS.items():
        assert rule["annotations"]["runbook_url"].endswith(f"docs/how-to/runbooks.md#{name.lower()}")


def test_each_warning_of_the_progress_monitor_has_an_alert() -> None:
    sources = (ROOT / "coordinator" / path for path in ("server/progress.py", "artifacts/service.py"))
    raised = re.findall(r'"(health\.\w+)"', "".join(source.read_text() for source in sources))
    assert {*raised, "status.large"} == {*WARNINGS.values()}


@pytest.mark.slow
def test_each_fault_fires_only_its_own_alert_and_a_healthy_coordinator_fires_none(tmp_path: Path) -> None:
    if shutil.which("promtool") is None:
        pytest.skip("the alerts are not evaluated, for lack of promtool")
    assert {f"Quorumseal{name}" for name in FAULTS} == ALERTS.keys()
    tests = [
        {
            "interval": "1m",
            "input_series": [{"series": key, "values": text} for key, text in (HEALTHY | series).items()],
            "promql_expr_test": [
                {
                    "expr": 'count by (alertname) (ALERTS{alertstate="firing"})',
                    "eval_time": "70m",
                    "exp_samples": [{"labels": f'{{alertname="Quorumseal{name}"}}', "value": 1}]
                    if name
                    else [],
                },
                {  # A new key's operators need some time to accept it.
                    "expr": 'ALERTS{alertname="QuorumsealHolderAwaited",alertstate="firing"}',
                    "eval_time": "55m",
                    "exp_samples": [],
                },
            ],
        }
        for name, series in {"": {}, **FAULTS}.items()
    ]
    (tmp_path / "tests.yml").write_text(yaml.safe_dump({"rule_files": [str(RULES)], "tests": tests}))
    done = subprocess.run(
        ["promtool", "test", "rules", tmp_path / "tests.yml"], capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
