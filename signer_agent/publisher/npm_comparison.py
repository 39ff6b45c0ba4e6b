# SPDX-License-Identifier: Apache-2.0
"""Lists how an npm registry's metadata differs from what the publisher uploads, for ``to_npm.sh``.

The argument is the approved tarball, and standard input is the output of ``npm_package.cjs describe``. The
output has one line for each difference. Values are written as ASCII JSON, because an attacker chooses them.
"""

import json
import sys
from pathlib import Path

from quorumseal.interop.npm_metadata import expected_metadata, served_metadata

if __name__ == "__main__":
    registry_url, uploaded, listed = json.load(sys.stdin)
    served = served_metadata(listed, registry_url)
    tarball = Path(sys.argv[1]).read_bytes()

    for name, value in expected_metadata(uploaded, tarball).items():
        if served[name] != value:
            sys.stdout.write(f"  {name}: {json.dumps(served[name]):.500}, not {json.dumps(value):.500}\n")
