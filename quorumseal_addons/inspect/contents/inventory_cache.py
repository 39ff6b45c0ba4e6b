# SPDX-License-Identifier: Apache-2.0
"""Caches inventories on disk, so that a review does not need the files of the previous release."""

import os
from contextlib import suppress
from pathlib import Path
from typing import Final

from quorumseal.errors import QuorumsealError
from quorumseal.system.files import replace_file
from quorumseal_addons.inspect.contents.inventory import Inventory
from quorumseal_addons.inspect.contents.inventory_encoding import read_inventory_bytes, write_inventory

MAX_INVENTORIES: Final = 2000
"""A typical inventory takes 6 to 134 kB, and a release can have up to a thousand artifacts."""
MAX_INVENTORY_BYTES: Final = 4 << 20


class InventoryCache:
    """A least-recently-used cache of inventories, which tolerates missing and corrupt files.

    If ``directory`` is None, nothing is cached.
    """

    def __init__(self, directory: str | None = None) -> None:
        self._directory = Path(directory) if directory else None

    def find(self, key: str) -> Inventory | None:
        """Return the inventory that is cached under ``key``, or None if it is missing or corrupt."""
        if self._directory is None:
            return None
        file = self._directory / key
        with suppress(OSError):
            try:
                inventory = read_inventory_bytes(file.read_bytes())
            except ValueError:
                file.unlink()  # Without the cache file, the next review searches for the artifact again.
                return None
            os.utime(file)  # Eviction removes the file with the oldest modification time.
            return inventory
        return None

    def keep(self, key: str, inventory: Inventory) -> None:
        """Cache an inventory unless it is incomplete or too large. Write errors are ignored."""
        if self._directory is None or inventory.incomplete:
            return
        data = write_inventory(inventory)
        with suppress(OSError, QuorumsealError):
            self._directory.mkdir(mode=0o700, exist_ok=True)
            if len(data) <= MAX_INVENTORY_BYTES:
                replace_file(str(self._directory / key), data)
            if len(files := [*self._directory.iterdir()]) > MAX_INVENTORIES:
                min(files, key=lambda file: file.stat().st_mtime).unlink()
