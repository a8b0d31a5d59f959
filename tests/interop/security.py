#!/usr/bin/env python3
"""Other people's clients against a locked node: security.py [--build-dir DIR] [NAME]...

Each client connects over TLS with each mechanism, writes and reads in a group with only the rights that this needs, is refused
a forbidden topic, and is refused with a wrong password. `tools` are Kafka's own kafka-acls and kafka-configs."""
import argparse
import os
import shlex
import shutil
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [HERE, os.path.join(HERE, "../integration")]

import libraries  # noqa: E402
from clients import ALL  # noqa: E402
from cluster import check, say  # noqa: E402
from locked import PASSWORD, Issuer, Locked  # noqa: E402

PROGRAMS = os.path.join(HERE, "programs", "security")
MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "OAUTHBEARER", "certificate")
REAUTH_MS = 4000


def run(cluster, command, status=0, **environment):
    done = subprocess.run(command, cwd=cluster.dir, env={**os.environ, **environment}, timeout=600, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL)
    check(done.returncode == status, "%s ended with %d: %s" % (command[-8:], done.returncode, done.stdout[-2000:]))
    return done.stdout


def each_mechanism(cluster, command, reauthenticates=True, **environment):
    """A client that can authenticate again pauses for longer than its session lasts."""
    cluster.cairn("config set connections.max.reauth.ms=%d" % (REAUTH_MS * reauthenticates))
    out = run(cluster, command + [cluster.kafka_bootstrap(), PASSWORD, str(REAUTH_MS * reauthenticates), *MECHANISMS], **environment)
    check(all("ok " + name in out for name in (*MECHANISMS, "wrong password")), out)
    check("session has expired" not in cluster.nodes[1].log(), "the client has not authenticated again")
    cluster.cairn("config set connections.max.reauth.ms=")


def librdkafka(cluster):
    ALL[0].prepare()
    each_mechanism(cluster, ["/usr/bin/python3", os.path.join(PROGRAMS, "login.py")], False)


def librdkafka_2(cluster):
    (client,) = (c for c in ALL if c.name == "confluent-kafka-2")
    client.prepare()
    each_mechanism(cluster, [sys.executable, os.path.join(PROGRAMS, "login.py")], **client.environment())


def libcairn(cluster):
    cluster.cairn("config set connections.max.reauth.ms=%d" % REAUTH_MS)
    secrets = {"OAUTHBEARER": {"token_file": "token"},
               "certificate": {"tls_cert_file": "tls/client-billing/client.crt", "tls_key_file": "tls/client-billing/client.key"}}
    for name in MECHANISMS:
        profile = {"tls_ca_file": "tls/nodes-ca.crt", **secrets.get(name, {"user": "billing", "password": PASSWORD, "mechanism": name})}
        cluster.cairn("produce --topic cards", 1, "is not authorized", profile)
        run(cluster, ["sh", "-c", '(echo one; sleep %d; echo two) | "$0" produce --topic payments --profile profile' %
                      (REAUTH_MS / 1000 + 1), cluster.program])
    check("session has expired" not in cluster.nodes[1].log(), "the client has not authenticated again")
    cluster.cairn("config set connections.max.reauth.ms=")


def jvm(cluster):
    jars = libraries.jars(os.path.join(PROGRAMS, "pom.xml"))
    return ["java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", jars + "/*"]


def java(cluster):
    each_mechanism(cluster, jvm(cluster) + [os.path.join(PROGRAMS, "Login.java")])


def franz_go(cluster):
    shutil.copy(os.path.join(PROGRAMS, "login.go"), cluster.dir)
    for step in "mod init login", "get github.com/twmb/franz-go/pkg/kgo@v1.22.6", "build -mod=mod login.go":
        run(cluster, ["go", *step.split()])
    each_mechanism(cluster, ["./login"])


def tools(cluster):
    def tool(name, line, *says):
        main = "org.apache.kafka.tools." + {"acls": "AclCommand", "configs": "ConfigCommand"}[name]
        out = run(cluster, jvm(cluster) + [main, "--bootstrap-server", cluster.kafka_bootstrap(), "--command-config",
                                          "alice.properties", *shlex.split(line)])
        check(all(text in out for text in says), "kafka-%s %s says: %s" % (name, line, out))

    with open(os.path.join(cluster.dir, "alice.properties"), "w") as f:
        print("security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512", "ssl.truststore.type=PEM",
              "ssl.truststore.location=tls/nodes-ca.crt", "sasl.jaas.config=org.apache.kafka.common.security.scram."
              'ScramLoginModule required username="alice" password="%s";' % PASSWORD, sep="\n", file=f)
    shop = {"user": "shop", "password": "abc", "tls_ca_file": "tls/nodes-ca.crt"}
    tool("configs", "--alter --user shop --add-config SCRAM-SHA-256=[iterations=8192,password=abc]")
    tool("configs", "--alter --user shop --add-config producer_byte_rate=50000")
    tool("configs", "--alter --ip-defaults --add-config connection_creation_rate=900")
    tool("configs", "--describe --entity-type users", "producer_byte_rate=50000", "SCRAM-SHA-256=iterations=8192")
    cluster.cairn("quota list", 0, "900/s")
    tool("acls", "--add --allow-principal User:shop --producer --topic car --resource-pattern-type prefixed")
    cluster.cairn("produce --topic cards", profile=shop)
    tool("acls", "--list", "principal=User:shop, host=*, operation=WRITE", "name=pay, patternType=PREFIXED")
    tool("acls", "--remove --force --topic cards --resource-pattern-type match")
    cluster.cairn("produce --topic cards", 1, "is not authorized", shop)
    tool("configs", "--alter --user shop --delete-config SCRAM-SHA-256")
    cluster.cairn("topic list", 1, "password is wrong", shop)


TESTS = {"libcairn": libcairn, "librdkafka": librdkafka,
         "librdkafka-2": librdkafka_2, "java": java, "franz-go": franz_go, "tools": tools}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", default="build/release")
    parser.add_argument("names", nargs="*", default=TESTS, help=", ".join(TESTS))
    args = parser.parse_args()
    with Locked(os.path.abspath(args.build_dir)) as cluster:
        issuer = Issuer(cluster, "RS256")
        issuer.publish()
        with open(os.path.join(cluster.dir, "token"), "w") as f:
            f.write(issuer.token("billing-app"))
        cluster.cairn("cluster cert --dir tls --node 1=127.0.0.1 --client billing")
        cluster.config["tls.dir"] = os.path.join(cluster.dir, "tls/node-1")
        cluster.begin()
        for line in ("user create alice --admin", "user create billing", "topic create payments", "topic create cards",
                     "acl allow billing --read pay* --write pay* --read group:billing* --read subject:pay*",
                     "acl allow billing-app --read pay* --write pay* --read group:billing* --read subject:pay*",
                     "config set tls=required authentication=required authorization=enforce 'tls.principal.rules=* => {CN}' --force"):
            cluster.cairn(line)
        for name in args.names:
            TESTS[name](cluster)
            say("ok " + name)


if __name__ == "__main__":
    main()
