"""One Kafka broker and one Cairn node, set up alike: SASL PLAIN, access rules enforced, and the same three users."""

import contextlib
import os
import socket
import subprocess
import tempfile

from cluster import check, free_ports, wait_until
from locked import Locked

ADMIN, VIEWER, NOBODY = USERS = "admin", "viewer", "nobody"
PASSWORD = "correct-horse"
RETENTION_CHECK_MS = 1000
JVM = ["-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]


def kafka_config(directory, address, controller):
    logins = " ".join(f'user_{user}="{PASSWORD}"' for user in USERS)
    module = "org.apache.kafka.common.security.plain.PlainLoginModule"
    config = {
        "process.roles": "broker,controller",
        "node.id": 1,
        "log.dirs": os.path.join(directory, "data"),
        "listeners": f"CLIENT://{address},CONTROLLER://{controller}",
        "listener.security.protocol.map": "CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@{controller}",
        "inter.broker.listener.name": "CLIENT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": f"User:{ADMIN}",
        "group.initial.rebalance.delay.ms": 0,
        "group.consumer.assignment.interval.ms": 0,
        "group.share.assignment.interval.ms": 0,
        "group.streams.assignment.interval.ms": 0,
        "group.streams.min.session.timeout.ms": 1000,
        "group.streams.min.heartbeat.interval.ms": 100,
        "group.consumer.assignor.offload.enable": "false",
        "group.share.assignor.offload.enable": "false",
        "log.cleaner.dedupe.buffer.size": 8 << 20,
        "log.retention.check.interval.ms": RETENTION_CHECK_MS,
        "log.initial.task.delay.ms": 0,
        "offsets.topic.replication.factor": 1,
        "offsets.topic.num.partitions": 1,
    }
    for listener in "client", "controller":
        config[f"listener.name.{listener}.plain.sasl.jaas.config"] = (
            f'{module} required username="{ADMIN}" password="{PASSWORD}" {logins};'
        )
    for topic in "transaction.state.log", "share.coordinator.state.topic":
        config |= {f"{topic}.replication.factor": 1, f"{topic}.min.isr": 1, f"{topic}.num.partitions": 1}
    return "".join(f"{key}={value}\n" for key, value in config.items())


@contextlib.contextmanager
def kafka(class_path):
    """Yields the broker's address."""
    ports = free_ports(2)
    address, controller = (f"127.0.0.1:{port}" for port in ports)
    java = ["java", *JVM, "-cp", class_path]
    with tempfile.TemporaryDirectory(prefix="cairn-differential-") as directory:
        path = os.path.join(directory, "server.properties")
        with open(path, "w") as f:
            f.write(kafka_config(directory, address, controller))
        storage = ["kafka.tools.StorageTool", "format", "-t", "Y2Fpcm4tYmVuY2gtMDAwMQ", "-c", path]
        subprocess.run(java + storage, check=True, stdout=subprocess.DEVNULL)
        with subprocess.Popen([*java, "kafka.Kafka", path]) as broker:

            def listens():
                check(broker.poll() is None, "Kafka has ended; its message is above")
                socket.create_connection(("127.0.0.1", ports[0])).close()
                return True

            try:
                wait_until("Kafka listens", listens, 300, 0.5)
                yield address
            finally:
                broker.kill()


@contextlib.contextmanager
def cairn(build_dir):
    """Yields the node's address."""
    with Locked(build_dir) as cluster:
        cluster.config["topic.default.partitions"] = 1
        cluster.config["retention.check.interval.ms"] = RETENTION_CHECK_MS
        cluster.begin()
        for user in USERS:
            cluster.cairn(f"user create {user}" + " --admin" * (user == ADMIN), stdin=PASSWORD)
        cluster.cairn("config set authentication=required authorization=enforce --force")
        yield cluster.nodes[1].kafka_address
