"""A real Apache Kafka cluster on loopback, as the source of a mirror. Broker 1 is also the only controller,
except before Kafka 3, which uses ZooKeeper."""

import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / "integration"), str(TESTS / "bench")]

import versus  # noqa: E402
from cluster import check, free_ports, wait_until  # noqa: E402

CLUSTER_ID = "Y2Fpcm4tbWlycm9yLTAwMQ"
SECURE_PROTOCOLS = ("SSL", "SASL_PLAINTEXT", "SASL_SSL")
SCRAM_MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512")
START_LIMIT_S = 600


def java(heap="384m", version=versus.VERSION):
    """The command that runs a class or a source file with Kafka's jars."""
    jars = versus.class_path(version=version)
    return ["java", "-Xmx" + heap, "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars]


class KafkaSource:
    """With @secure, each broker has three more listeners. SSL requires a client certificate, the certificates name
    only 127.0.0.1, and SASL sessions last five seconds. @properties go to every broker."""

    user = "mirror"
    password = "correct-horse"

    def __init__(self, brokers=1, secure=False, properties=None, version=versus.VERSION):
        self.version = version
        self.has_zookeeper = version.startswith("2.")
        self.dir = pathlib.Path(tempfile.mkdtemp(prefix="cairn-kafka-"))
        self.secure = secure
        self.properties = properties or {}
        protocols = ("PLAINTEXT", *SECURE_PROTOCOLS) if secure else ("PLAINTEXT",)
        self.ports = {i: dict(zip(protocols, free_ports(len(protocols)), strict=True)) for i in range(1, brokers + 1)}
        self.controller = "127.0.0.1:%d" % free_ports(1)[0]
        self.processes = {}
        self.bootstrap = self.bootstrap_of("PLAINTEXT")
        self.ca, self.client_cert, self.client_key = (
            self.dir / name for name in ("ca.crt", "client.crt", "client.key")
        )

    def bootstrap_of(self, protocol):
        return ",".join("127.0.0.1:%d" % ports[protocol] for ports in self.ports.values())

    def __enter__(self):
        try:
            if self.secure:
                self._make_certificates()
            if self.has_zookeeper:
                self._start_zookeeper()
            for broker in self.ports:
                self._format(broker)
                self.start(broker, wait=False)
            for broker in self.ports:
                self._wait(broker)
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for broker in list(self.processes):
            self.kill(broker)
        shutil.rmtree(self.dir, ignore_errors=True)

    def start(self, broker, wait=True):
        self.processes[broker] = subprocess.Popen(
            [*java(version=self.version), "kafka.Kafka", self._config_file(broker)]
        )
        if wait:
            self._wait(broker)

    def kill(self, broker):
        process = self.processes.pop(broker)
        process.kill()
        process.wait()

    def stop(self, broker):
        """After a kill, ZooKeeper would refuse the broker until its old session has expired."""
        process = self.processes.pop(broker)
        process.terminate()
        process.wait()

    def _wait(self, broker):
        def listens():
            check(self.processes[broker].poll() is None, "Kafka has ended; its message is above")
            for port in self.ports[broker].values():
                socket.create_connection(("127.0.0.1", port)).close()
            return True

        wait_until("Kafka broker %d listens" % broker, listens, START_LIMIT_S, 0.5)

    def _start_zookeeper(self):
        host, port = self.controller.split(":")
        config = self.dir / "zookeeper.properties"
        lines = f"dataDir={self.dir}/zookeeper", f"clientPortAddress={host}", f"clientPort={port}"
        config.write_text("\n".join((*lines, "admin.enableServer=false")))
        server = ["-Dzookeeper.jmx.log4j.disable=true", "org.apache.zookeeper.server.ZooKeeperServerMain", config]
        self.processes["zookeeper"] = subprocess.Popen([*java("128m", self.version), *server])

    def _config_file(self, broker):
        return self.dir / ("%d.properties" % broker)

    def _format(self, broker):
        self._config_file(broker).write_text("".join("%s=%s\n" % item for item in self._config(broker).items()))
        if self.has_zookeeper:
            return
        command = [*java(version=self.version), "kafka.tools.StorageTool", "format", "-t", CLUSTER_ID]
        command += ["-c", self._config_file(broker)]
        for mechanism in SCRAM_MECHANISMS if self.secure else ():
            command += ["--add-scram", "%s=[name=%s,password=%s]" % (mechanism, self.user, self.password)]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)

    def _config(self, broker):
        listeners = ["%s://127.0.0.1:%d" % item for item in self.ports[broker].items()]
        config = {
            "process.roles": "broker,controller" if broker == 1 else "broker",
            "node.id": broker,
            "log.dirs": self.dir / ("data%d" % broker),
            "listeners": ",".join(listeners + ["CONTROLLER://" + self.controller] * (broker == 1)),
            "listener.security.protocol.map": ",".join(
                ["CONTROLLER:PLAINTEXT", *(p + ":" + p for p in self.ports[broker])]
            ),
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": "1@" + self.controller,
            "initial.broker.registration.timeout.ms": START_LIMIT_S * 1000,
            "auto.create.topics.enable": "false",
            "group.initial.rebalance.delay.ms": 0,
            "log.cleaner.dedupe.buffer.size": 8 << 20,
            "log.cleaner.backoff.ms": 200,
            "offsets.topic.replication.factor": len(self.ports),
            "offsets.topic.num.partitions": 2,
        }
        for topic in "transaction.state.log", "share.coordinator.state.topic":
            config |= {
                topic + ".replication.factor": len(self.ports),
                topic + ".min.isr": 1,
                topic + ".num.partitions": 2,
            }
        if self.has_zookeeper:
            for key in "process.roles", "controller.listener.names", "controller.quorum.voters":
                del config[key]
            config["listeners"] = ",".join(listeners)
            config["broker.id"] = config.pop("node.id")
            config["zookeeper.connect"] = self.controller
            config["zookeeper.connection.timeout.ms"] = START_LIMIT_S * 1000
        return config | (self._security() if self.secure else {}) | self.properties

    def _security(self):
        config = {
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": self.dir / "broker.pem",
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.ca,
            "listener.name.ssl.ssl.client.auth": "required",
            "sasl.enabled.mechanisms": ",".join(("PLAIN", *SCRAM_MECHANISMS)),
            "connections.max.reauth.ms": 5000,
        }
        module = "org.apache.kafka.common.security.%sLoginModule required%s;"
        for listener in "listener.name.sasl_plaintext", "listener.name.sasl_ssl":
            login = ' user_%s="%s"' % (self.user, self.password)
            config[listener + ".plain.sasl.jaas.config"] = module % ("plain.Plain", login)
            for mechanism in SCRAM_MECHANISMS:
                config["%s.%s.sasl.jaas.config" % (listener, mechanism.lower())] = module % ("scram.Scram", "")
        return config

    def _make_certificates(self):
        def issue(name, *options):
            key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", name + ".key"]
            command = ["openssl", "req", "-x509", *key, "-out", name + ".crt", "-subj", "/CN=" + name, *options]
            subprocess.run(command, cwd=self.dir, check=True, capture_output=True)

        issue("ca")
        signed = ["-CA", "ca.crt", "-CAkey", "ca.key", "-addext", "basicConstraints=CA:FALSE"]
        issue("broker", *signed, "-addext", "subjectAltName=IP:127.0.0.1")
        issue("client", *signed)
        parts = (self.dir / "broker.key", self.dir / "broker.crt")
        (self.dir / "broker.pem").write_text("".join(part.read_text() for part in parts))
