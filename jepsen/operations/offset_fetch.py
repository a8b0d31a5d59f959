"""Sends OffsetFetch. The admin client of librdkafka 2.16 cannot be used: it crashes when the coordinator has moved."""

import contextlib
import io
import socket
import struct

from cluster import KAFKA, Cluster
from network import address

OFFSET_FETCH, VERSION = 9, 2
NO_CLIENT_ID = ALL_TOPICS = -1


def request(host: str, group: str) -> io.BytesIO:
    name = group.encode()
    body = struct.pack(f">hhihh{len(name)}si", OFFSET_FETCH, VERSION, 0, NO_CLIENT_ID, len(name), name, ALL_TOPICS)
    with socket.create_connection((host, KAFKA), timeout=10) as connection, connection.makefile("rb") as stream:
        connection.sendall(struct.pack(">i", len(body)) + body)
        size, _correlation_id = struct.unpack(">ii", stream.read(8))
        return io.BytesIO(stream.read(size - 4))


def decode(response: io.BytesIO, group: str) -> list[list] | None:
    def number(layout: str) -> int:
        return struct.unpack(">" + layout, response.read(struct.calcsize(layout)))[0]

    def text() -> str:
        return response.read(max(number("h"), 0)).decode()

    rows, errors = [], []
    for _ in range(number("i")):
        topic = text()
        for _ in range(number("i")):
            rows.append([group, topic, number("i"), number("q")])
            text()  # the commit's metadata
            errors.append(number("h"))
    return None if number("h") or any(errors) else rows


def fetch_offsets(cluster: Cluster, group: str) -> list[list] | None:
    """Returns [group, topic, partition, offset] for each committed offset, or None if no node coordinates the group."""
    for node in cluster.nodes:
        with contextlib.suppress(OSError, struct.error):
            rows = decode(request(address(node.number), group), group)
            if rows is not None:
                return rows
    return None
