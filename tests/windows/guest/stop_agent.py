# SPDX-License-Identifier: Apache-2.0
"""Runs ``agent run``. After one line of input, it raises the signal that the argument names."""

import signal
import sys
import threading

from quorumseal.__main__ import main

name = sys.argv[1]


def stop() -> None:
    sys.stdin.readline()
    signal.raise_signal(getattr(signal, name))


threading.Thread(target=stop, daemon=True).start()
sys.argv[1:] = ["agent", "run"]
main()
