#!/usr/bin/env python3
"""Measures requests with one record of 300 bytes from many connections. Each node leads 24 partitions and gets load.

The servers take turns, and the figures are medians of the rounds. CPU times are those of all nodes together, divided by
the Produce requests. With several shards, shard 0 gets no records, so that the main thread (the hub) does only the work
that no other thread can do. All connections move to the I/O threads, as they do when the hub is busy. A small machine
cannot show the rate of a larger one, so the last column estimates a node's limit from its busiest thread. Before the
first round, each cluster gets load until its caches are full and retention is deleting, as in production.

    tests/bench/small_requests.py --old OTHER/cairnd --shards 1 --shards 4     two programs, with the ratios
    tests/bench/small_requests.py --old OTHER/cairnd --rounds 1 --seconds 1    a first look, in a minute
    tests/bench/small_requests.py --load 100x1 --load 100x1+4      also with four tailing consumers at each node
    tests/bench/small_requests.py --nodes 1 --kafka --floor        beside a warm Kafka (needs Maven, a JDK and root)
    tests/bench/small_requests.py --load 100x5 --load 100x1000     the peak rate, and the rate under overload
"""

import argparse
import collections
import contextlib
import pathlib
import re
import resource
import statistics
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "integration"))
sys.path.append(str(pathlib.Path(__file__).resolve().parents[1]))

import steady_state
import versus
from cairntest import Cairn
from cluster import Cluster, free_ports, wait_until
from report import figure
from small_load import ALL_THREADS, HUB, Load, Server, measure

BUILD = pathlib.Path(__file__).resolve().parents[2] / "build" / "release"
PARTITIONS = 24  # for each node
COMPARED = ("requests/s", HUB, ALL_THREADS)


def start_floor(stack, build):
    directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="cairn-bench-"))
    (port,) = free_ports(1)
    process = versus.start(stack, [build / "tests/bench/small_floor", str(port), f"{directory}/log"])
    return Server("floor (one node)", {port: process.pid}, "-")


def led_on_hub(build, cluster, partitions):
    """The partitions whose leader is on shard 0. A record in each shows in which log it is."""
    for partition in range(partitions):
        Cairn(cluster, build / "client/cairn").run(
            f"produce -t small -p {partition}", stdin=f"<partition {partition}>\n"
        )
    found = []
    for node in cluster.running():
        log = b"".join(path.read_bytes() for path in pathlib.Path(node.data_dir).glob("shard-0/wal-*.log"))
        numbers = {int(number) for number in re.findall(rb"<partition (\d+)>", log)}
        found += [number for number in numbers if cluster.leader("small", number)[0] is node]
    return sorted(found)


def start_cairn(stack, build, name, cairnd, nodes, shards, config):
    cluster = stack.enter_context(Cluster(str(cairnd.resolve()), nodes, shards, {**steady_state.CONFIG, **config}))
    cluster.start()
    cluster.wait_formed()
    steady_state.create_topic(build, cluster, "small", PARTITIONS * nodes)
    on_hub = led_on_hub(build, cluster, PARTITIONS * nodes) if shards > 1 else []
    steady_state.fill(build, cluster, "small", on_hub)
    return Server(name, {node.kafka_port: node.process.pid for node in cluster.running()}, "small", on_hub)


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


def print_tables(results, pairs):
    """@pairs has the names of the servers to compare."""
    medians = {
        key: {column: statistics.median(found[column] for found in rounds) for column in rounds[0]}
        for key, rounds in results.items()
    }
    loads = {load: f"{load.connections} x {load.in_flight} + {load.consumers}" for load, _ in results}
    heading = "connections x in flight + consumers"
    columns = list(next(iter(medians.values())))
    print(f"| {heading} | server | {' | '.join(columns)} |\n{'|---' * (2 + len(columns))}|")
    for (load, name), found in medians.items():
        print(f"| {loads[load]} | {name} | {' | '.join(figure(value) for value in found.values())} |")
    if pairs:
        print(f"\n| {heading} | ratio of the medians | {' | '.join(COMPARED)} |\n{'|---' * (2 + len(COMPARED))}|")
    for new, old in pairs:
        for load, label in loads.items():
            cells = [f"{medians[load, new][column] / medians[load, old][column]:.2f}" for column in COMPARED]
            print(f"| {label} | {new} / {old} | {' | '.join(cells)} |")


def parse_load(text):
    match = re.fullmatch(r"(\d+)x(\d+)(?:\+(\d+))?", text)
    if not match:
        raise argparse.ArgumentTypeError("expected CONNECTIONSxIN_FLIGHT[+CONSUMERS], such as 100x8 or 100x1+4")
    return Load(*map(int, match.groups("0")))


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build-dir", type=pathlib.Path, default=BUILD)
    parser.add_argument("--cairnd", type=pathlib.Path, help="the program to measure (default: that of the build)")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="a config of that program")
    parser.add_argument("--old", type=pathlib.Path, metavar="CAIRND", help="also this program")
    parser.add_argument("--kafka", action="store_true", help="also Apache Kafka")
    parser.add_argument("--floor", action="store_true", help="also a server that only reads, syncs and responds")
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=3, help="each has all partitions (default 3)")
    parser.add_argument("--shards", type=int, action="append", help="a cluster with this many (default 1)")
    parser.add_argument("--io-threads", type=int, default=4, help="default 4, as on 8 cores")
    parser.add_argument("--load", type=parse_load, action="append", help="default: 100x1, 100x8 and 100x64")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=2, help="of each measurement (default 2)")
    parser.add_argument("--warm-up-limit", type=int, default=300, metavar="SECONDS", help="for Kafka (default 300)")
    args = parser.parse_args()
    args.load = args.load or [Load(100, 1), Load(100, 8), Load(100, 64)]
    if args.floor and any(load.consumers for load in args.load):
        parser.error("--floor serves no consumers")
    return args


def main():
    args = parse_arguments()
    build = args.build_dir.resolve()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    config = {"io.threads": args.io_threads, "io.threshold.bytes.per.second": 0}
    new_config = {**config, **dict(setting.split("=", 1) for setting in args.set)}
    results = collections.defaultdict(list)
    pairs = []
    with contextlib.ExitStack() as stack:
        servers = [start_floor(stack, build)] if args.floor else []
        for shards in args.shards or [1]:
            new, old = f"Cairn (shards={shards})", f"old (shards={shards})"
            servers.append(
                start_cairn(stack, build, new, args.cairnd or build / "node/cairnd", args.nodes, shards, new_config)
            )
            if args.old:
                servers.append(start_cairn(stack, build, old, args.old, args.nodes, shards, config))
                pairs.append((new, old))
            if args.floor:
                pairs.append((new, servers[0].name))
        if args.kafka:
            kafka = start_kafka(stack, build, args.nodes)
            servers.append(kafka)
            if not versus.warm_up_kafka(
                lambda: measure(build, kafka, args.load[0], 3 * args.seconds)[ALL_THREADS], args.warm_up_limit
            ):
                print("KAFKA MAY NOT BE WARM: raise --warm-up-limit.")
        for number in range(args.rounds):
            for load in args.load:
                for server in reversed(servers) if number % 2 else servers:
                    results[load, server.name].append(measure(build, server, load, args.seconds))
    print_tables(results, pairs)


if __name__ == "__main__":
    main()
