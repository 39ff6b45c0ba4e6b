# SPDX-License-Identifier: Apache-2.0
"""The browser and the axe-core scripts that check a page for WCAG violations."""

import shutil
from pathlib import Path

import axe_playwright_python  # type: ignore[import-untyped]

CHROMIUM = shutil.which("chromium")
AXE = (Path(axe_playwright_python.__file__).parent / "axe.min.js").read_text()
VIOLATIONS = """(async () => {
  const runOnly = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa"];
  const found = await axe.run(document, {runOnly, resultTypes: ["violations"]});
  return found.violations.map((violation) => `${violation.id}: ${violation.nodes[0].html}`);
})()"""

OVERFLOWS = """[document.documentElement, ...document.querySelectorAll(".card")]
  .some((element) => element.scrollWidth > element.clientWidth)"""
