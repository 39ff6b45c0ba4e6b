# SPDX-License-Identifier: Apache-2.0
"""The coordinator's background services. Each is named after its table in ``coordinator.toml``."""

from typing import Final

from coordinator.dashboard import service as dashboard
from coordinator.notifications import dispatcher as notifications
from coordinator.release_key import service as release_key
from coordinator.services import oidc_admission, timestamps

SERVICES: Final = {
    "ci": oidc_admission.serve,
    "dashboard": dashboard.serve,
    "notifications": notifications.serve,
    "release_key": release_key.serve,
    "timestamps": timestamps.serve,
}
