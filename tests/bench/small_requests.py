#!/usr/bin/env python3
"""Measures requests with one record of 300 bytes from many connections, to 24 partitions that one node leads.

Cairn runs without I/O threads, and configured as for 8 cores. It takes turns with the floor, a server that only reads,
syncs and responds. The figures are medians of the rounds, and CPU times are those of the leader. A small machine cannot
show the rate of a larger one, so the last column estimates it from the busiest thread.

    tests/bench/small_requests.py --old OTHER/cairnd     beside another program
    tests/bench/small_requests.py --nodes 1 --kafka      beside a warm Kafka (needs Maven, a JDK and root)
    tests/bench/small_requests.py --load 100x5 --load 100x1000     the peak rate, and the rate under overload
"""

import argparse
import collections
import contextlib
import json
import pathlib
import resource
import statistics
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))

import versus
from cluster import Cluster, check, free_ports, wait_until
from meters import thread_seconds

BUILD = pathlib.Path(__file__).resolve().parents[2] / "build" / "release"
PARTITIONS = 24  # for each node
CONFIG = {"log.max.bytes": "16G", "log.file.bytes": "64M", "log.reserve.bytes": "256M"}
CORES = {"no I/O threads": {"io.threads": 0}, "as for 8 cores": {"io.threads": 4}}
BUSIEST = "busiest thread, us"
ALL_THREADS = "all threads, us"

# @pids has the process of each Kafka port.
Server = collections.namedtuple("Server", "name pids topic")


def measure(build, pids, topic, load, seconds):
    """@load is the number of connections, and that of requests in flight on each."""
    command = [str(word) for word in (build / "tests/bench/small_load", min(pids), topic, *load, seconds)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        port = client.stdout.readline()
        check(port, "the client failed; its message is above")
        before = thread_seconds(pids[int(port)])
        result = client.stdout.readline()
        after = thread_seconds(pids[int(port)])
    check(result, "the client failed; its message is above")
    found = json.loads(result)
    threads = [(after[thread] - before.get(thread, 0)) * 1e6 / found["requests"] for thread in after]
    return {
        "requests/s": found["requests"] / seconds,
        "p50, us": found["p50_us"],
        "p99, us": found["p99_us"],
        "client, us": found["cpu_ns"] / 1e3 / found["requests"],
        ALL_THREADS: sum(threads),
        BUSIEST: max(threads),
        "estimated limit, requests/s": 1e6 / max(threads),
    }


def start_floor(stack, build):
    directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="cairn-bench-"))
    (port,) = free_ports(1)
    process = versus.start(stack, [build / "tests/bench/small_floor", str(port), f"{directory}/log"])
    return Server("floor (one node)", {port: process.pid}, "-")


def start_cairn(stack, name, cairnd, nodes, config):
    cluster = stack.enter_context(Cluster(str(cairnd.resolve()), nodes, config={**CONFIG, **config}))
    cluster.start()
    cluster.wait_formed()
    cluster.create_topic("small", PARTITIONS * nodes, nodes)
    return Server(name, {node.kafka_port: node.process.pid for node in cluster.running()}, "small")


def start_kafka(stack, build, nodes):
    """It does not sync, which is its default."""
    config = {
        "auto.create.topics.enable": "true",
        "num.partitions": PARTITIONS * nodes,
        "default.replication.factor": nodes,
    }
    side, _ = versus.start_kafka(stack, ["java", "-cp", versus.class_path()], None, nodes, config)
    ports = [int(address.split(":")[1]) for address in side.servers.split(",")]
    # The first client creates the topic. Kafka names its leaders before they accept records.
    first = [build / "tests/bench/small_load", str(min(ports)), "small", str(PARTITIONS), "1", "1"]
    quiet = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL}
    wait_until("Kafka accepts records", lambda: subprocess.run(first, check=False, **quiet).returncode == 0, 300, 1)
    return Server("Kafka without fsync", dict(zip(ports, side.pids, strict=True)), "small")


def print_table(results):
    columns = list(next(iter(results.values()))[0])
    print(f"| connections x in flight | server | {' | '.join(columns)} |\n{'|---' * (2 + len(columns))}|")
    for (load, name), rounds in results.items():
        cells = [versus.figure(statistics.median(found[column] for found in rounds)) for column in columns]
        print(f"| {load[0]} x {load[1]} | {name} | {' | '.join(cells)} |")


def parse_load(text):
    connections, in_flight = text.split("x")
    return int(connections), int(in_flight)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=BUILD)
    parser.add_argument("--old", type=pathlib.Path, metavar="CAIRND", help="also this program, as for 8 cores")
    parser.add_argument("--kafka", action="store_true", help="also Apache Kafka")
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=3, help="each has all partitions (default 3)")
    parser.add_argument("--load", type=parse_load, action="append", help="default: 100x1 and 1000x1")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=2, help="of each measurement (default 2)")
    parser.add_argument("--warm-up-limit", type=int, default=300, metavar="SECONDS", help="for Kafka (default 300)")
    args = parser.parse_args()
    loads = args.load or [(100, 1), (1000, 1)]
    build = args.build_dir.resolve()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    results = collections.defaultdict(list)
    with contextlib.ExitStack() as stack:
        servers = [start_floor(stack, build)]
        for name, config in CORES.items():
            servers.append(start_cairn(stack, f"Cairn, {name}", build / "node/cairnd", args.nodes, config))
        if args.old:
            servers.append(start_cairn(stack, "other program", args.old, args.nodes, CORES["as for 8 cores"]))
        if args.kafka:
            kafka = start_kafka(stack, build, args.nodes)
            servers.append(kafka)
            print(
                versus.warm_up_kafka(
                    lambda: measure(build, kafka.pids, kafka.topic, loads[0], 3 * args.seconds)[ALL_THREADS],
                    args.warm_up_limit,
                )
            )
        for number in range(args.rounds):
            for load in loads:
                for server in reversed(servers) if number % 2 else servers:
                    results[load, server.name].append(measure(build, server.pids, server.topic, load, args.seconds))
    print_table(results)


if __name__ == "__main__":
    main()
