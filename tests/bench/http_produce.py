#!/usr/bin/env python3
"""The nodes' CPU time for each record, over HTTP and over the Kafka protocol.

Each request has 100 records of 300 bytes without a key, and is built once. The protocols take turns, and the median
round counts. It fails if a record is not stored. Times are only printed; the target is three times Kafka's."""

import argparse
import base64
import json
import socket
import statistics
import struct
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "console"))

from meters import thread_seconds
from scene import Scene, check, say
from wire import Kafka, native

RECORDS = 100
RECORD_BYTES = 300


def payment():
    """An object of RECORD_BYTES without its blanks."""
    value = {"id": "pay_0123456789abcdef", "customer": "cus_0123456789", "amount": 12950, "currency": "EUR"}
    value |= {"captured": True, "created": "2026-03-01T12:00:00Z", "card": {"brand": "visa", "last4": "4242"}}
    value |= {"items": [{"sku": "A-1001", "count": 2}, {"sku": "B-2002", "count": 1}], "note": ""}
    return value | {"note": "x" * (RECORD_BYTES - len(json.dumps(value, separators=(",", ":"))))}


def kafka_request(value):
    records = b""
    for i in range(RECORDS):
        record = b"\0\0" + native._varint(2 * i) + b"\1" + native._varint(2 * len(value)) + value + b"\0"
        records += native._varint(2 * len(record)) + record
    body = struct.pack(">hiqqqhii", 0, RECORDS - 1, -1, -1, -1, -1, -1, RECORDS) + records
    batch = struct.pack(">qiibI", 0, len(body) + 9, -1, 2, native.crc32c(body)) + body
    return struct.pack(">hhihhhiih5siii", 0, 7, 1, 0, -1, -1, 30000, 1, 5, b"bench", 1, 0, len(batch)) + batch


def send_kafka(node, request, count):
    with Kafka(node) as door:
        for _ in range(count):
            check(door.exchange(request)[23:25] == b"\0\0", "a batch was refused")


def http_request(path, kind, body):
    head = f"POST {path} HTTP/1.1\r\nHost: localhost\r\nContent-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n"
    return (head + body).encode()


def send_http(port, request, count):
    with socket.create_connection(("127.0.0.1", port), timeout=60) as connection, connection.makefile("rb") as answers:
        for _ in range(count):
            connection.sendall(request)
            head = b"".join(iter(lambda: answers.readline().strip(b"\r\n").replace(b" ", b"") + b";", b";"))
            body = answers.read(int(head.split(b"Content-Length:")[1].split(b";")[0]))
            check(body.count(b'"error":null') + body.count(b'"error_code":200') == RECORDS, body[:300])


def ways(s, node):
    value = payment()
    raw = json.dumps(value, separators=(",", ":")).encode()
    v3_path = f"/v3/clusters/{s.api('/v3/clusters')['data'][0]['cluster_id']}/topics/bench/records"

    def v2(kind, item):
        body = json.dumps({"records": [{"value": item}] * RECORDS})
        return send_http, s.port(node.id), http_request("/topics/bench", f"application/vnd.kafka.{kind}.v2+json", body)

    v3_body = json.dumps({"value": {"type": "JSON", "data": value}}) * RECORDS
    return {
        "Kafka": (send_kafka, node, kafka_request(raw)),
        "v2 json": v2("json", value),
        "v2 binary": v2("binary", base64.b64encode(raw).decode()),
        "v3 JSON": (send_http, s.port(node.id), http_request(v3_path, "application/json", v3_body)),
    }


def microseconds_per_record(s, args, way):
    def cpu():
        return sum(sum(thread_seconds(node.process.pid).values()) for node in s.nodes.values())

    send, where, request = way
    begin = cpu()
    with ThreadPoolExecutor(args.connections) as pool:
        list(pool.map(lambda _: send(where, request, args.requests), range(args.connections)))
    return (cpu() - begin) * 1e6 / (args.connections * args.requests * RECORDS)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build_dir")
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--connections", type=int, default=4)
    parser.add_argument("--requests", type=int, default=200, help="of each connection in a round")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--follower", action="store_true", help="send HTTP requests to a node that must forward them")
    args = parser.parse_args()
    with Scene(args.build_dir, args.nodes) as s:
        s.begin()
        s.run("topic create bench --partitions 1 --config retention.bytes=100000000")
        leader = s.leader("bench", 0)[0]
        all_ways = ways(s, s.nodes[leader.id % args.nodes + 1] if args.follower else leader)
        all_ways["Kafka"] = ways(s, leader)["Kafka"]
        rounds = [{k: microseconds_per_record(s, args, way) for k, way in all_ways.items()} for _ in range(args.rounds)]
    cost = {name: statistics.median(r[name] for r in rounds) for name in all_ways}
    for name, microseconds in cost.items():
        say(f"{name}: {microseconds:.2f} µs of CPU for each record, {microseconds / cost['Kafka']:.2f} times Kafka's")


if __name__ == "__main__":
    main()
