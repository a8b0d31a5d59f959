#!/usr/bin/env python3
"""Third-party programs against three nodes: integrations.py BUILD_DIR [NAME]...

Each one reads the topic "source" in the group NAME, and copies its records to the topic NAME."""

import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent), str(HERE.parent / "integration")]

from cairntest import Cairn, Cluster, check, say, wait_until

# isort: split
from clients import WAIT_LIMIT_S
from libraries import CACHE, PREPARE_LIMIT_S, python_packages

RECORDS = 60


def python_with(package):
    return ["env", f"PYTHONPATH={python_packages(package)}", sys.executable]


def aiokafka(servers, _directory):
    return [*python_with("aiokafka==0.15.0"), HERE / "programs/copy_aiokafka.py", servers, "aiokafka"]


def clickhouse(servers, directory):
    """In chDB 26.12 the Kafka engine never starts its consumer. 26.9 needs Python 3.14 or older."""
    return [*python_with("chdb-core==26.9.0"), HERE / "programs/copy_clickhouse.py", servers, "clickhouse", directory]


def otelcol(servers, _directory):
    """Neither Debian nor conda-forge has the collector. It compiles faster without optimization."""
    home = shutil.copytree(HERE / "programs/otelcol", Path(CACHE, "otelcol"), dirs_exist_ok=True)
    build = ["go", "build", "-mod=mod", "-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w"]
    subprocess.run(build, cwd=home, check=True, timeout=2 * PREPARE_LIMIT_S)
    brokers = {"brokers": servers.split(",")}
    source = {"group_id": "otelcol", "initial_offset": "earliest", "logs": {"topics": ["source"], "encoding": "raw"}}
    config = {
        "receivers": {"kafka": brokers | source},
        "exporters": {"kafka": brokers | {"logs": {"topic": "otelcol", "encoding": "raw"}}},
        "service": {
            "pipelines": {"logs": {"receivers": ["kafka"], "exporters": ["kafka"]}},
            "telemetry": {"metrics": {"level": "none"}},  # It would listen on a fixed port.
        },
    }
    return [home / "otelcol", "--config", "yaml:" + json.dumps(config)]


TESTS = {"aiokafka": aiokafka, "clickhouse": clickhouse, "otelcol": otelcol}


def wait_for_copy(cairn, name, program):
    """All three deliver at least once, so an election may repeat a record."""

    def is_copied():
        check(program.poll() is None, f"{name} ended with {program.returncode}")
        lines = cairn.until(f"consume {name}").split()
        return {json.loads(line)["n"] for line in lines} == set(range(RECORDS))

    wait_until(f"{name} has copied every record", is_copied, WAIT_LIMIT_S, 1)
    wait_until(f"{name} has committed its offsets", lambda: committed(cairn, name) == RECORDS, WAIT_LIMIT_S, 1)


def committed(cairn, group):
    return sum(row["committed"] or 0 for row in json.loads(cairn.until(f"group lag {group} --json"))["offsets"])


def main():
    with Cluster.started(sys.argv[1]) as cluster:
        cairn = Cairn(cluster)
        cluster.create_topic("source", 3)
        cluster.wait_leaders("source")
        cairn.run("produce source --key-delimiter =", stdin="".join(f'{n}={{"n":{n}}}\n' for n in range(RECORDS)))
        for name in sys.argv[2:] or TESTS:
            cluster.create_topic(name, 3)
            cluster.wait_leaders(name)
            with (
                tempfile.TemporaryDirectory() as directory,
                subprocess.Popen(TESTS[name](cluster.kafka_bootstrap(), directory)) as program,
            ):
                try:
                    wait_for_copy(cairn, name, program)
                finally:
                    program.kill()
            say("ok " + name)


if __name__ == "__main__":
    main()
