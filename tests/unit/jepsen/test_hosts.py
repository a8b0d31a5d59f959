#!/usr/bin/env python3
"""`jepsen/run --hosts` connects to nothing if it is used wrongly, or if the user does not agree."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

RUN = Path(__file__).resolve().parents[3] / "jepsen/run"
CASES = (  # the options, the exit status, and a part of the output
    (["--hosts=a,b"], 2, "3 or 5"),
    (["--hosts=a,b,-oProxyCommand=false"], 2, "[USER@]HOST"),
    (["--hosts=a,b,c;true"], 2, "[USER@]HOST"),
    (["--hosts=a,b,c", "--faults=clock"], 2, "choose from kill, stop, pause, restart, partition, power, reboot"),
    (["--hosts=a,b,c", "--workload=sick"], 2, "with the workloads queue"),
    (["--power-command=true"], 2, "need --hosts"),
    (["--hosts=a,b,me@c", "--faults=power"], 1, "as root on a, b, me@c"),
    (["--hosts=a,b,c", "--faults=power"], 1, "does not test their write caches"),
)

with tempfile.TemporaryDirectory() as name:
    folder = Path(name)
    for program in ("ssh", "client/cairn", "jepsen/jepsen_client"):
        (folder / program).parent.mkdir(exist_ok=True)
        (folder / program).write_text("#!/bin/sh\n: >connected\nexit 255\n")
        (folder / program).chmod(0o755)

    def run(options, answer):
        command = [sys.executable, "-B", RUN, "--build-dir=.", "--out=out", "--client=cairn", *options]
        output = dict(stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        return subprocess.run(command, input=answer, cwd=folder, env={**os.environ, "PATH": name}, **output)

    for options, status, text in CASES:
        done = run(options, "n\n")
        assert done.returncode == status and text in done.stdout and not (folder / "connected").exists(), done
    done = run(["--hosts=a,b,c"], "y\n")
    assert done.returncode == 1 and "status 255" in done.stdout and (folder / "connected").exists(), done
