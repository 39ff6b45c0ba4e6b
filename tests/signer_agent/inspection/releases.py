# SPDX-License-Identifier: Apache-2.0
"""Files of releases, for the tests of all services."""

import json

from tests.signer_agent.inspection.archives import entry, tgz


def package(version: str, **scripts: str) -> bytes:
    """Return an npm package; a ``postinstall`` script causes the critical finding ``install-script``."""
    manifest = json.dumps({"name": "widget", "version": version, "scripts": scripts})
    return tgz(entry("package/package.json", manifest), entry("package/index.js", f"// {version}"))


def junit(passed: int, *failed: str) -> bytes:
    """Return a test report; a failed test gives the warning ``tests-failed``."""
    cases = [f'<testcase name="test {number}"/>' for number in range(passed)]
    cases += [f'<testcase name="{name}"><failure/></testcase>' for name in failed]
    return f"<testsuite>{''.join(cases)}</testsuite>".encode()
