#!/usr/bin/env python3
"""The switch gets a core before the nodes and clients of a run do: test_network.py SWITCH. Needs root."""

import os
import pathlib
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "jepsen"))

import sandbox
from network import Network

SKIPPED = 77
HIGHEST = -20


def missing() -> str | None:
    nice = subprocess.run(["nice", "-n", "-40", "nice"], capture_output=True, text=True, check=True)
    return sandbox.missing() or (None if int(nice.stdout) == HIGHEST else "this needs CAP_SYS_NICE")


def main() -> None:
    if reason := missing():
        print(reason)
        sys.exit(SKIPPED)
    with tempfile.TemporaryDirectory() as folder:
        sandbox.enter(folder)
    inherited = os.getpriority(os.PRIO_PROCESS, 0)
    network = Network(sys.argv[1], 1)
    switch, runner = (os.getpriority(os.PRIO_PROCESS, pid) for pid in (network.process.pid, 0))
    network.close()
    if (switch, runner) != (HIGHEST, inherited):
        sys.exit(f"the switch has the nice value {switch}, and the runner {runner}")


if __name__ == "__main__":
    main()
