"""Runs the `cairn` command against a test cluster."""

import json
import os
import shlex
import subprocess
from pathlib import Path

from .cluster import check, say
from .waiting import SCALE, TestFailure, wait_until

LIMIT_S = 120
ROLLING_RESTART = Path(__file__).resolve().parents[2] / "deploy/rolling-restart"


class Cairn:
    """A command line is a string, which is split as a shell would split it, or a list of arguments.

    The command runs in the cluster's directory and does not see the user's profile or CAIRN variables. By default it
    is the one built with the cluster's `cairnd`, and each command asks another node. A line's own --timeout overrides
    `timeout`.
    """

    def __init__(self, cluster, program=None, bootstrap=None, timeout="60s"):
        self.cluster = cluster
        self.program = str(program or Path(cluster.cairnd).absolute().parents[1] / "client" / "cairn")
        self.bootstrap = bootstrap
        self.timeout = timeout
        self.environment = {key: value for key, value in os.environ.items() if not key.startswith(("CAIRN", "XDG_"))}
        self.environment["HOME"] = cluster.dir

    def words(self, line, bootstrap=None):
        arguments = shlex.split(line) if isinstance(line, str) else [str(word) for word in line]
        timeout = ["--timeout", self.timeout] if self.timeout and "--timeout" not in arguments else []
        bootstrap = self.bootstrap or bootstrap or self.cluster.next_bootstrap()
        return [self.program, "--bootstrap", bootstrap, *timeout, *arguments]

    def start(self, line, **pipes):
        """Starts the command in the background, with all addresses. It is killed when the cluster closes."""
        words = self.words(line, self.cluster.bootstrap())
        process = subprocess.Popen(words, cwd=self.cluster.dir, env=self.environment, text=True, **pipes)
        self.cluster.checkers.append(process)
        return process

    def attempt(self, line, stdin=""):
        """Returns the CompletedProcess, whatever its status. With bytes as `stdin`, the output is bytes too."""
        return subprocess.run(
            self.words(line),
            input=stdin,
            capture_output=True,
            text=isinstance(stdin, str),
            cwd=self.cluster.dir,
            env=self.environment,
            timeout=2 * LIMIT_S * SCALE,
            check=False,
        )

    def run(self, line, status=0, says="", stdin=""):
        """Returns the standard output. The exit status must be `status`, unless that is None, and `says` must be part
        of the output or the errors."""
        done = self.attempt(line, stdin)
        printed = done.stdout + done.stderr
        text = printed if isinstance(printed, str) else printed.decode(errors="replace")
        wanted = f"status {status}" + (f" and {says!r}" if says else "")
        check(
            status in (None, done.returncode) and says in text,
            f"cairn {line}: expected {wanted}, got status {done.returncode}: {text[-2000:]}",
        )
        return done.stdout

    def json(self, line, status=0, stdin=""):
        line = line + " --json" if isinstance(line, str) else [*line, "--json"]
        return json.loads(self.run(line, status, stdin=stdin))

    def until(self, line, status=0, says="", stdin="", limit_s=LIMIT_S):
        """Like run(), but repeats the command until its result is as expected."""
        errors = (TestFailure, OSError)
        return wait_until(f"cairn {line}", lambda: [self.run(line, status, says, stdin)], limit_s, 0.2, errors)[0]

    def rolling_restart(self, *nodes):
        """Runs `cairn-rolling-restart`, and yields each node when the script wants it restarted."""
        path = f"{Path(self.program).parent}:{os.environ['PATH']}"
        environment = self.environment | {"CAIRN_BOOTSTRAP": self.cluster.bootstrap(), "PATH": path}
        command = [ROLLING_RESTART, *(f"{node.id}=echo restart {node.id}; read" for node in nodes)]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        with subprocess.Popen(command, env=environment, text=True, **pipes) as script:
            for line in script.stdout:
                say(line.strip())
                if line.startswith("restart "):
                    yield self.cluster.nodes[int(line.split()[1])]
                    print(file=script.stdin, flush=True)
        check(script.returncode == 0, f"cairn-rolling-restart ended with {script.returncode}")
