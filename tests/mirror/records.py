#!/usr/bin/env python3
"""A mirror of a real Kafka cluster has every record at its offset, at both isolation levels, while brokers and nodes
are killed and the connection changes from plaintext to TLS, PLAIN and SCRAM. Usage: records.py BUILD_DIR"""

import json
import pathlib
import subprocess
import sys
import time

from kafka_source import KafkaSource, java

# isort: split
from cluster import TestFailure, check, newest_version, say, wait_until
from locksmith import Locksmith

LIMIT_S = 600
SESSION_S = 5  # the brokers' connections.max.reauth.ms


class Records:
    """Records.java."""

    def __init__(self, source, target):
        program = pathlib.Path(__file__).with_name("Records.java")
        command = [*java("512m"), program, source.bootstrap, target.cluster.kafka_bootstrap()]
        self.process = target.spawn(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def attempt(self, command):
        print(command, file=self.process.stdin, flush=True)
        answer = self.process.stdout.readline().strip()
        check(answer, "Records.java has ended; its message is above")
        say("%s: %s" % (command, answer[:300]))
        return answer

    def run(self, command):
        check(self.attempt(command).startswith("ok"), command + " has failed")

    def wait_equal(self):
        wait_until("the copy equals the source", lambda: self.attempt("compare").startswith("ok"), LIMIT_S, 2)


def connection_file(source, protocol, mechanism=None, **more):
    config = {"bootstrap.servers": source.bootstrap_of(protocol), "security.protocol": protocol}
    if protocol.endswith("SSL"):
        config["ssl.ca.location"] = source.ca
    if protocol == "SSL":
        config |= {"ssl.certificate.location": source.client_cert, "ssl.key.location": source.client_key}
    if mechanism:
        config |= {"sasl.mechanism": mechanism, "sasl.username": source.user, "sasl.password": source.password}
    config |= {key.replace("_", "."): value for key, value in more.items()}
    path = source.dir / "mirror.properties"
    path.write_text("".join("%s=%s\n" % item for item in config.items() if item[1] is not None))
    return path


def wrong_settings_name_their_cause(source, target):
    by_name = source.bootstrap_of("SASL_SSL").replace("127.0.0.1", "localhost")
    for says, protocol, mechanism, more in [
        ("was refused", "SASL_PLAINTEXT", "PLAIN", {"sasl_password": "wrong"}),
        ("was refused", "SASL_SSL", "SCRAM-SHA-512", {"sasl_password": "wrong"}),
        ("hostname mismatch", "SASL_SSL", "PLAIN", {"bootstrap_servers": by_name}),
        ("certificate is not accepted", "SASL_SSL", "PLAIN", {"ssl_ca_location": None}),
        ("certificate", "SSL", None, {"ssl_certificate_location": None, "ssl_key_location": None}),
        ("TLS", "PLAINTEXT", None, {"bootstrap_servers": source.bootstrap_of("SSL")}),
        ("TLS", "SSL", None, {"bootstrap_servers": source.bootstrap}),
        ("SASL", "PLAINTEXT", None, {"bootstrap_servers": source.bootstrap_of("SASL_PLAINTEXT")}),
        ("does not expect SASL", "SASL_PLAINTEXT", "PLAIN", {"bootstrap_servers": source.bootstrap}),
    ]:
        line = "mirror check --source-config %s" % connection_file(source, protocol, mechanism, **more)
        got, out, errors = target.attempt(line)
        say(errors.strip())
        check(got == 1 and says in errors, "%s with %s: %d, %s%s" % (protocol, more, got, out, errors))
    unchecked = {"bootstrap_servers": by_name, "ssl_endpoint_identification_algorithm": ""}
    target.run("mirror check --source-config %s" % connection_file(source, "SASL_SSL", "PLAIN", **unchecked))


def wait_progress(target):
    """Until the mirror follows, and has copied more records than when this began."""

    def ends():
        code, out, _ = target.attempt("mirror status old --partitions --json")
        status = json.loads(out) if code == 0 else {}
        check(status.get("state") != "stopped", out)
        return status.get("state") == "following" and sum(p["end"] for t in status["topics"] for p in t["partitions"])

    before = wait_until("the mirror follows", ends, LIMIT_S, 0.5)
    wait_until("the mirror copies", lambda: ends() > before, LIMIT_S, 0.5)


def change_connection(source, target, protocol, mechanism=None):
    say("connecting with %s %s" % (protocol, mechanism or ""))
    line = "mirror update old --source-config %s" % connection_file(source, protocol, mechanism)
    wait_until("the mirror is updated", lambda: target.attempt(line)[0] == 0, LIMIT_S, 1)
    time.sleep(SESSION_S + 1)  # so that what follows needs a second login
    wait_progress(target)


def restart_node(target, number):
    say("killing node %d" % number)
    target.cluster.nodes[number].kill()
    time.sleep(2)
    target.cluster.nodes[number].start()
    wait_progress(target)


def restart_broker(source, target, number):
    say("killing broker %d" % number)
    source.kill(number)
    source.start(number)
    wait_progress(target)


def run(source, target):
    records = Records(source, target)
    target.until("cluster upgrade", f"version {newest_version()}")
    records.run("prepare")
    records.run("delete 12")
    wrong_settings_name_their_cause(source, target)

    target.run("mirror create old --from %s --topics '.*'" % source.bootstrap)
    records.run("start")
    wait_progress(target)
    restart_node(target, 2)
    change_connection(source, target, "SSL")
    restart_broker(source, target, 2)
    change_connection(source, target, "SASL_PLAINTEXT", "PLAIN")
    restart_node(target, 1)
    change_connection(source, target, "SASL_SSL", "SCRAM-SHA-256")
    restart_broker(source, target, 1)
    change_connection(source, target, "SASL_SSL", "SCRAM-SHA-512")
    say("killing all nodes")
    target.cluster.power_cut()
    target.cluster.restart_all()
    wait_progress(target)
    records.run("stop")

    records.run("begin")
    records.run("write")
    records.wait_equal()
    records.run("commit")
    records.run("delete 123")
    records.wait_equal()


def main():
    build_dir = str(pathlib.Path(sys.argv[1]).resolve())
    try:
        with KafkaSource(brokers=2, secure=True) as source, Locksmith.of_new_cluster(build_dir, 3) as target:
            run(source, target)
    except TestFailure as e:
        sys.exit("FAILED: %s" % e)
    say("ok")


if __name__ == "__main__":
    main()
