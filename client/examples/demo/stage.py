"""Runs nodes, PostgreSQL and services on this machine, kills them, and starts them again. All files are in one temporary
directory. All servers listen on a loopback address made from the process id, so several stages can run side by side."""
import argparse
import glob
import http.client
import json
import os
import pathlib
import secrets
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

EXAMPLES = pathlib.Path(__file__).resolve().parent.parent
PYTHON = "/usr/bin/python3"  # Debian's, which has confluent-kafka
EXIT_FENCED = 3


class Failure(Exception):
    pass


class Stage:
    def __init__(self, build):
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="cairn-example-", dir="/tmp"))  # PostgreSQL's user must reach it
        pid = os.getpid()
        self.host = "127.%d.%d.%d" % (64 + (pid >> 16), pid >> 8 & 255, pid & 255)
        self.ports, self.commands, self.processes = {}, {}, {}
        self.once = set()  # these are not started again when they end
        self.exits = {}    # name -> the exit statuses that nobody asked for
        self.timers, self.notes = [], []
        self.begin = time.monotonic()
        build = pathlib.Path(build).resolve()
        self.env = {k: v for k, v in os.environ.items() if not k.startswith(("CAIRN", "PG"))}
        self.env.update(PATH=f"{build}/node:{build}/client:{build}/client/examples/bin:{os.environ['PATH']}",
                        no_proxy="*", PYTHONDONTWRITEBYTECODE="1")

    def __enter__(self):
        return self

    def __exit__(self, kind, error, traceback):
        for name in list(self.processes):
            self.kill(name)
        if isinstance(error, Exception):
            for data in self.dir.glob("*.data"):
                shutil.rmtree(data, ignore_errors=True)
            print(f"The logs are kept in {self.dir}", file=sys.stderr)
        else:
            shutil.rmtree(self.dir)

    def address(self, name: str) -> str:
        return "%s:%d" % (self.host, self.ports.setdefault(name, 18000 + len(self.ports)))

    def url(self, name: str) -> str:
        return "http://" + self.address(name)

    def note(self, text: str) -> None:
        self.notes.append("%5.1f s  %s" % (time.monotonic() - self.begin, text))

    # ---- processes

    def start(self, name: str, *command: Any, once: bool = False, **options: Any) -> None:
        """Without a command, it starts the last one of this name again. Further options replace earlier ones."""
        self.commands[name] = [*(command or self.commands[name]),
                               *(f"--{k.replace('_', '-')}={v}" for k, v in options.items())]
        if once:
            self.once.add(name)
        with open(self.dir / f"{name}.log", "a") as log:  # the process ends with us, even if we are killed
            self.processes[name] = subprocess.Popen(["setpriv", "--pdeathsig=KILL", *self.commands[name]], cwd=self.dir,
                                                    env=self.env, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                                    start_new_session=True)

    def serve(self, name, *command, **options):
        """Starts a program that has an HTTP server, and waits for it."""
        self.start(name, *command, listen=self.address(name), **options)
        self.until(lambda: self.http(name, "/status")[0], f"{name} listens")

    def kill(self, name: str) -> None:
        process = self.processes.pop(name)
        # On SIGQUIT, PostgreSQL ends all its processes at once, and recovers as after a crash.
        process.send_signal(signal.SIGQUIT if name == "postgres" else signal.SIGKILL)
        process.wait()

    def crash(self, name, seconds=1.0):
        if name in self.processes:
            self.kill(name)
            self.note(f"{name} is killed, and starts again in {seconds:.1f} s")
            self.after(seconds, self.revive, name)

    def revive(self, name):
        if name not in self.processes:
            self.start(name)

    def after(self, seconds: float, action: Callable[..., object], *arguments: Any) -> None:
        self.timers.append((time.monotonic() + seconds, action, arguments))
        self.timers.sort(key=lambda timer: timer[0])

    def supervise(self):
        for name, process in list(self.processes.items()):
            status = process.poll()
            if status is None:
                continue
            del self.processes[name]
            self.exits.setdefault(name, []).append(status)
            if name in self.once and status in (0, EXIT_FENCED):
                continue
            if status != 1 or name in self.once or name.startswith("node") or len(self.exits[name]) > 60:
                raise Failure(f"{name} ended with status {status}: {self.log(name)[-2000:]}")
            self.note(f"{name} ended, and starts again: {self.log(name).rpartition(': ')[2].splitlines()[0][:80]}")
            self.after(1, self.revive, name)
        while self.timers and self.timers[0][0] <= time.monotonic():
            _, action, arguments = self.timers.pop(0)
            action(*arguments)

    def until(self, condition: Callable[[], Any], what: str, seconds: float = 120) -> Any:
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            self.supervise()
            if result := condition():
                return result
            time.sleep(0.1)
        raise Failure(f"waited {seconds:.0f} s in vain until {what}")

    def attempt(self, *command: Any, text: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(command, cwd=self.dir, env=self.env, input=text, capture_output=True, text=True,
                              timeout=600)

    def run(self, *command: Any, text: str = "") -> str:
        done = self.attempt(*command, text=text)
        if done.returncode != 0:
            raise Failure(f"{' '.join(map(str, command))}:\n{done.stdout}{done.stderr}")
        return done.stdout

    def cairn(self, *arguments, text=""):
        return self.run("cairn", *arguments, "--timeout=60s", text=text)

    def http(self, name: str, path: str, body: Any = None, headers: Any = None, seconds: float = 30) -> tuple[int, Any]:
        """Returns the status and the body; 0 and None if there is no answer."""
        connection = http.client.HTTPConnection(self.address(name), timeout=seconds)
        try:
            connection.request("GET" if body is None else "POST", path, None if body is None else json.dumps(body),
                               headers or {})
            answer = connection.getresponse()
            text = answer.read().decode()
            return answer.status, json.loads(text) if "json" in answer.headers.get("Content-Type", "") else text
        except (OSError, http.client.HTTPException):
            return 0, None
        finally:
            connection.close()

    def status(self, name):
        return self.http(name, "/status", seconds=1)[1] or {}

    def log(self, name):
        return (self.dir / f"{name}.log").read_text(errors="replace")

    def lines(self, name: str) -> list[Any]:
        """The whole lines of a file of JSON lines."""
        path = self.dir / name
        return [json.loads(line) for line in path.read_text().split("\n")[:-1]] if path.exists() else []

    def send(self, name, server, plan, **options):
        plan = sorted(plan, key=lambda line: line["at_ms"])
        (self.dir / f"{name}.plan").write_text("".join(json.dumps(line) + "\n" for line in plan))
        self.start(name, "demo", "send", f"--name={name}", url=self.url(server), once=True, **options)

    # ---- servers

    def start_cluster(self, topics: dict[str, int], nodes: int = 3) -> None:
        """@topics: name -> partitions."""
        ids = range(1, nodes + 1)
        self.env.update(CAIRN_BOOTSTRAP=",".join(self.address(f"node{i}") for i in ids),
                        CAIRN_KAFKA=",".join(self.address(f"kafka{i}") for i in ids),
                        CAIRN_GATEWAY_SECRET=secrets.token_hex(), CAIRN_WEBHOOK_SECRET=secrets.token_hex())
        for i in ids:
            self.start(f"node{i}", "cairnd", "--config=/dev/null", f"--node.id={i}",
                       f"--data.dir={self.dir}/node{i}.data",
                       "--cluster.seeds=" + ",".join(f"{k}@{self.address(f'peer{k}')}" for k in ids),
                       f"--peer.listen={self.address(f'peer{i}')}", f"--listeners=client@{self.address(f'node{i}')}",
                       f"--kafka.listeners=kafka@{self.address(f'kafka{i}')}", f"--topic.default.replication={nodes}",
                       "--log.file.bytes=32M", "--log.reserve.bytes=64M", "--group.initial.rebalance.delay.ms=0")
        for topic, partitions in topics.items():
            self.until(lambda: self.attempt("cairn", "topic", "create", topic, f"--partitions={partitions}",
                                            "--if-missing",
                                            "--config=retention.ms=-1").returncode == 0, f"the topic {topic} exists")

    def start_postgres(self):
        found = sorted(glob.glob("/usr/lib/postgresql/*/bin/initdb"))
        if not found:
            raise Failure("PostgreSQL is not installed: run deploy/install-deps --examples")
        programs, data, user = os.path.dirname(found[-1]), self.dir / "postgres.data", []
        data.mkdir(mode=0o700)
        if os.geteuid() == 0:  # it refuses to run as root
            user = ["--reuid=postgres", "--regid=postgres", "--clear-groups"]
            self.dir.chmod(0o711)
            shutil.chown(data, "postgres")
        self.env["PATH"] = f"{programs}:{self.env['PATH']}"
        self.env["CAIRN_POSTGRES"] = f"host={data} user=postgres"  # a socket in a private directory needs no password
        self.run("setpriv", *user, "initdb", "--no-sync", "--no-locale", "-EUTF8", "-Atrust", "-Upostgres", data)
        self.start("postgres", *user, "postgres", "-D", data, "-k", data, listen_addresses="", wal_level="logical",
                   max_prepared_transactions=1, fsync="off")  # only processes are killed here, never the machine
        self.await_postgres()

    def await_postgres(self):
        self.until(lambda: self.attempt("pg_isready", "-d", self.env["CAIRN_POSTGRES"]).returncode == 0,
                   "PostgreSQL is up")

    def psql(self, statement):
        return self.run("psql", "-XAtc", statement, self.env["CAIRN_POSTGRES"]).strip()

    def keep(self):
        values = {k: v for k, v in self.env.items()
                  if k.startswith("CAIRN") or k in ("PATH", "no_proxy", "AWS_EC2_METADATA_DISABLED")}
        values.update({name.upper().replace("-", "_"): self.url(name) for name in self.ports
                       if not name.startswith(("node", "peer", "kafka"))}, EXAMPLES=str(EXAMPLES))
        (self.dir / "env").write_text("".join(f"export {k}={shlex.quote(v)}\n" for k, v in values.items()))
        print(f"\nEverything runs until you press Ctrl-C. In another terminal:\n    cd {self.dir} && . ./env", flush=True)
        self.until(lambda: False, "", seconds=float("inf"))


def positive(text):
    if int(text) <= 0:
        raise ValueError(text)
    return int(text)


def parser_for(system: str, description: str) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog=f"deploy/{system}", description=description,
                                     formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--build-dir", help="use the programs of this build, and install and build nothing")
    parser.add_argument("--seed", type=int, default=1, help="chooses the requests and the faults")
    parser.add_argument("--runs", type=positive, default=1, help="run this often, with the next seeds")
    parser.add_argument("--keep", action="store_true", help="leave everything running after the proof")
    return parser


def build(dependencies):
    root = EXAMPLES.parent.parent
    os.environ["PATH"] = "/opt/cairn-toolchain/bin:" + os.environ["PATH"]  # as deploy/toolchain/activate does
    for command in (["deploy/install-deps", dependencies],
                    ["cmake", "--preset=release", "-Bbuild/examples", "--log-level=WARNING", "-DCAIRN_TESTS=OFF",
                     "-DCAIRN_WERROR=OFF", "-DCAIRN_EXAMPLES=ON"],
                    ["ninja", "-Cbuild/examples", "cairnd", "cairn_cli", "example_systems"]):
        if subprocess.run(command, cwd=root).returncode != 0:
            raise Failure(" ".join(command))
    return root / "build/examples"


def main(parser: argparse.ArgumentParser, show: Callable[[Stage, argparse.Namespace], None],
         dependencies: str = "--examples") -> None:
    """Calls show(stage, arguments) for each run, and exits. @dependencies: the option of deploy/install-deps."""
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    sys.stdout.reconfigure(line_buffering=True)
    try:
        programs = arguments.build_dir or build(dependencies)
        if not os.path.isdir(f"{programs}/client/examples/bin"):
            raise Failure(f"{programs} has no example systems: configure it with -DCAIRN_EXAMPLES=ON")
        for _ in range(arguments.runs):
            with Stage(programs) as stage:
                show(stage, arguments)
                print(f"Seed {arguments.seed}: proved after {time.monotonic() - stage.begin:.0f} s.")
                if arguments.keep:
                    stage.keep()
            arguments.seed += 1
    except Failure as failure:
        sys.exit(f"{parser.prog}: FAILED with seed {arguments.seed}: {failure}")
    except KeyboardInterrupt:
        sys.exit(130)
