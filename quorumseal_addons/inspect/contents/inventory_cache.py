# SPDX-License-Identifier: Apache-2.0
"""The inventories that an agent keeps, so that nobody needs the last release's files to compare with it."""

import os
from contextlib import suppress
from pathlib import Path
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.system.files import replace_file
from quorumseal_addons.inspect.contents.inventory import Inventory
from quorumseal_addons.inspect.contents.inventory_encoding import read_inventory_bytes, write_inventory

MAX_INVENTORIES: Final = 2000
"""One takes 6 to 134 kB; a release has up to a thousand artifacts."""
MAX_INVENTORY_BYTES: Final = 4 << 20


class InventoryCache:
    """A directory that may be lost or damaged at any time.  Without one, it keeps nothing."""

    def __init__(self, directory: str | None = None) -> None:
        self._directory = Path(directory) if directory else None

    def find(self, key: str) -> Inventory | None:
        if self._directory is None:
            return None
        file = self._directory / key
        with suppress(OSError):
            try:
                inventory = read_inventory_bytes(file.read_bytes())
            except ValueError:
                file.unlink()  # so that the next review looks for the artifact again
                return None
            os.utime(file)  # the oldest go first
            return inventory
        return None

    def keep(self, key: str, inventory: Inventory) -> None:
        """Keep one that is complete, and of moderate length."""
        if self._directory is None or inventory.incomplete:
            return
        data = write_inventory(inventory)
        with suppress(OSError, QuorumsealError):
            self._directory.mkdir(mode=0o700, exist_ok=True)
            if len(data) <= MAX_INVENTORY_BYTES:
                replace_file(str(self._directory / key), data)
            if len(files := [*self._directory.iterdir()]) > MAX_INVENTORIES:
                min(files, key=lambda file: file.stat().st_mtime).unlink()
