# SPDX-License-Identifier: Apache-2.0
"""The coordinator's background services. Each is named after its table in ``coordinator.toml``."""

from typing import Final

from coordinator.dashboard import service as dashboard
from coordinator.dashboard.settings import read_dashboard_settings
from coordinator.notifications import dispatcher as notifications
from coordinator.release_key import service as release_key
from coordinator.services import oidc_admission
from quorumseal.release_key.signing_protocol import read_commands

SERVICES: Final = {
    "ci": oidc_admission.serve,
    "dashboard": dashboard.serve,
    "notifications": notifications.serve,
    "release_key": release_key.serve,
}
SETTINGS_READERS: Final = {
    "ci": oidc_admission.find_job_key,
    "dashboard": read_dashboard_settings,
    "notifications": notifications.find_settings,
    "release_key": read_commands,
}
"""For each service, the function that reads its table and raises an error if the table is invalid."""
TABLES: Final = (*SERVICES, "artifacts", "s3")
