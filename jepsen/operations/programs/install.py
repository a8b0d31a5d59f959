"""Installs the client libraries as tests/interop does, and builds this folder's programs: install.py DIR LIBRARY...
Prints the command of each program as JSON. It runs as a process of its own, because both folders have a cluster.py."""

import fcntl
import json
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
TESTS = HERE.parents[2] / "tests"
sys.path[:0] = [str(TESTS / "interop"), str(TESTS / "integration"), str(TESTS)]

import clients
import reassign
from exactly_once import FRANZ_GO


def librdkafka(_folder: Path) -> list[str]:
    client = clients.Confluent2()
    client.prepare()
    return ["env", f"PYTHONPATH={client.home}", sys.executable, "-B", str(HERE / "librdkafka.py")]


def java(folder: Path) -> list[str]:
    client = clients.Java("4.4.0")
    client.prepare()
    path = f"{folder}:{client.jars}/*"
    subprocess.run(["javac", "-J-XX:TieredStopAtLevel=1", "-cp", path, "-d", folder, HERE / "Clients.java"], check=True)
    return [
        "java",
        "-Xmx384m",
        "-XX:+UseSerialGC",
        "-XX:TieredStopAtLevel=1",
        "-XX:-UsePerfData",
        "-cp",
        path,
        "Clients",
    ]


def franz_go(folder: Path) -> list[str]:
    shutil.copy(HERE / "franz.go", folder)
    (folder / "go.mod").write_text("module franz\n\ngo 1.27\n")
    for step in "get " + FRANZ_GO, "build -mod=mod -buildvcs=false":
        subprocess.run(["go", *step.split()], cwd=folder, check=True)
    return [str(folder / "franz")]


def kafkajs(_folder: Path) -> list[str]:
    client = clients.KafkaJs()
    client.prepare()
    return ["env", f"NODE_PATH={client.home}/node_modules", "node", str(HERE / "kafkajs.js")]


def kafka_tools(_folder: Path) -> list[str]:
    return ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", reassign.fetch("4.4.0") + "/*"]


if __name__ == "__main__":
    INSTALL = {f.__name__.replace("_", "-"): f for f in (librdkafka, java, franz_go, kafkajs, kafka_tools)}
    Path(sys.argv[1]).mkdir(parents=True, exist_ok=True)
    with open(__file__) as lock:  # runs that start together share the cache of downloads
        fcntl.flock(lock, fcntl.LOCK_EX)
        print(json.dumps({library: INSTALL[library](Path(sys.argv[1])) for library in sys.argv[2:]}))
