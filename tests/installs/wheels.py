# SPDX-License-Identifier: Apache-2.0
"""Writes small wheels for pip to install."""

from collections.abc import Mapping
from pathlib import Path
from zipfile import ZipFile


def write_wheel(directory: Path, name: str, version: str, files: Mapping[str, str]) -> Path:
    path = directory / f"{name}-{version}-py3-none-any.whl"
    metadata = f"{name}-{version}.dist-info"
    with ZipFile(path, "w") as wheel:
        for file_name, text in files.items():
            wheel.writestr(file_name, text)
        wheel.writestr(f"{metadata}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: {version}\n")
        wheel.writestr(f"{metadata}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(f"{metadata}/RECORD", "")
    return path
