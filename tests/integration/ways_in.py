"""Asking for logins closes every way in, and locks out neither the administrators nor a working client."""

import base64
import http.client
import json
import os
import subprocess
import tempfile
from pathlib import Path

from cairntest import Cairn, Cluster, check, say, wait_until
from locked import PASSWORD, Http, Issuer, Locked
from locksmith import own_network
from wire import Kafka, Native

ENTRY_POINT = Path(__file__).resolve().parents[2] / "deploy/container-start"
INTERN = {"user": "intern", "password": PASSWORD}
ALICE = {"user": "alice", "password": PASSWORD}


def web(node, path, body=None, user=None, method=None):
    """One request on a connection of its own. Returns the status and the text."""
    addresses = dict(line.split() for line in Path(node.data_dir, "addresses").read_text().splitlines())
    headers = {"Content-Type": "application/json"}
    if user:
        headers["Authorization"] = "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()
    connection = http.client.HTTPConnection(addresses["http"], timeout=60)
    connection.request(method or ("POST" if body else "GET"), path, body and json.dumps(body), headers)
    response = connection.getresponse()
    result = response.status, response.read().decode()
    connection.close()
    return result


def refused(answer, words):
    check(answer[0] >= http.HTTPStatus.BAD_REQUEST and words in answer[1], f"expected {words!r}, got {answer}")


def accepted(answer):
    check(answer[0] == http.HTTPStatus.OK, answer)


def console_keeps_an_administrator(node):
    for key, value in ("authentication", "required"), ("authorization", "enforce"):
        refused(web(node, "/api/v1/configs", {"changes": {key: value}}), "has no administrator")
    refused(web(node, "/api/v1/users/intern", {"password": PASSWORD}), "must be an administrator")
    accepted(web(node, "/api/v1/users/root", {"password": PASSWORD, "admin": True}))
    accepted(web(node, "/api/v1/users/intern", {"password": PASSWORD}, "root"))
    refused(web(node, "/api/v1/users/root", {"admin": False}, "root"), "without an administrator")
    refused(web(node, "/api/v1/users/root", None, "root", "DELETE"), "without an administrator")
    accepted(web(node, "/api/v1/users/alice", {"password": PASSWORD, "admin": True}, "root"))
    accepted(web(node, "/api/v1/users/root", None, "alice", "DELETE"))


def http_clients_count_after_they_disconnect(cluster, node):
    cluster.cairn("config alter authentication=optional")
    for path, client in ("/metrics", "metrics"), ("/subjects", "registry"):
        accepted(web(node, path))
        cluster.cairn("config alter authentication=required", 1, f'ANONYMOUS "{client}" at 127.0.0.1')
        accepted(web(node, path, user="alice"))
    wait_until("the change passes", lambda: "is now" in cluster.cairn("config alter authentication=required", None), 60)
    check(json.loads(cluster.cairn("config describe authorization --json"))[0]["value"] == "enforce", "it shows off")


def a_denial_names_its_grant(cluster, node):
    for topic in "orders", "empty":
        cluster.cairn(f"topic create {topic} --partitions 1")
    cluster.cairn("topic delete orders --yes", 1, "cairn acl allow intern --delete topic:orders", INTERN)
    for line, grant in (
        ("consume --topic=empty", "--read topic:empty"),
        ("produce orders", "--write topic:orders"),
        ("consume orders --count 1", "--read topic:orders"),
        ("consume orders --group shop --count 1", "--read group:shop"),
        ("topic create more", "--create topic:more"),
        ("user list", "--describe cluster"),
    ):
        cluster.cairn(line, 1, f"for these rights:\ncairn acl allow intern {grant}", INTERN)
        cluster.cairn(f"acl allow intern {grant}")
        cluster.cairn(line, profile=INTERN)
    cluster.cairn("acl allow intern --write topic:more")
    cluster.cairn("produce more --fixed-key k", stdin="v\n", profile=INTERN)
    check(
        "topic:more" not in cluster.cairn("acl missing", None), "a look at the topic's keys counts as a missing right"
    )
    with Kafka(node) as kafka:
        check(not kafka.scram("intern", PASSWORD).errors() and kafka.ask("metadata", 9, name="cards").errors(), "cards")
    for advice in (
        "--describe topic:cards  # from 127.0.0.1",
        "--write topic:cards",
        "--read topic:cards --read group:GROUP",
        "--all 'topic:APPLICATION_ID-*' --write 'transactional-id:APPLICATION_ID-*'",
    ):
        cluster.cairn("acl missing", 0, advice)
    refused(web(node, "/subjects/a/versions", {"schema": '"int"'}, "intern"), "cairn acl missing")
    check(node.log().count(" acl_missing ") == 1, "the log does not explain the first denial, or not only that")


def the_last_administrator_stays(cluster, node):
    for line in "user delete alice", "user alter alice --no-admin":
        cluster.cairn(line, 1, "without an administrator", ALICE)
    with Kafka(node) as kafka:
        check(not kafka.scram("alice", PASSWORD).errors(), "alice cannot log in")
        for mechanism, is_last in (2, False), (1, True):
            deletion = {"name": "alice", "mechanism": mechanism}
            answer = kafka.ask("alter_user_scram_credentials", upsertions=[], **deletion)
            check(bool(answer.errors()) == is_last, f"deleting {deletion}: {answer}")


def an_owner_switches_retries(cluster):
    cluster.cairn("user create team")
    cluster.cairn("acl allow team --all group:billing --all 'billing.*' --all dlq.billing")
    team = {"user": "team", "password": PASSWORD}
    for line in "on --attempts 7", "off", "on":
        cluster.cairn("group retries billing " + line, profile=team)
    cluster.cairn("config describe group.billing.share.delivery.count.limit", 0, " 7 ", team)
    for key in "other:saved.share.delivery.count.limit", "billing:saved.consumer.session.timeout.ms":
        cluster.cairn(f"config alter group.{key}=7", 1, "is not authorized", team)


def a_token_takes_no_name_with_a_password(cluster, node, issuer):
    for door in Kafka, Native, Http:
        check(door(node).bearer(issuer.token("alice")).errors(), f"a token becomes alice through {door.__name__}")
    with Kafka(node) as early:
        check(not early.bearer(issuer.token("vera")).errors(), "a token with another name is refused")
        cluster.cairn("user create vera --admin")
        wait_until("the token's connection ends", lambda: "name of a user who has a password" in node.log(), 60)
        wait_until("vera is gone", lambda: "OAUTHBEARER" not in cluster.cairn("client list"), 60)


def ways_in(env):
    with Locked(env.build_dir) as cluster:
        node = cluster.nodes[1]
        cluster.begin()
        cluster.cairn("config alter authentication=")
        console_keeps_an_administrator(node)
        http_clients_count_after_they_disconnect(cluster, node)
        a_denial_names_its_grant(cluster, node)
        an_owner_switches_retries(cluster)
        the_last_administrator_stays(cluster, node)
        issuer = Issuer(cluster, "ES256")  # only now, because an issuer counts as users
        issuer.publish()
        node.term()
        cluster.start()
        cluster.cairn("topic list")
        a_token_takes_no_name_with_a_password(cluster, node, issuer)


def loopback_follows_network(env):
    """Only the Kafka listener is on the network: first guarded, and then insecure with a config of its own."""
    if not own_network():
        say("SKIPPED: this system allows no network namespace")
        return
    with Cluster(env.cairnd, 1, config={"http.listen": "127.0.0.1:0"}) as cluster:
        node = cluster.nodes[1]
        local = node.command
        exposed = f"--kafka.listeners=kafka@0.0.0.0:{node.kafka_port}"
        node.command = lambda extra=(): [
            exposed if word.startswith("--kafka.listeners=") else word
            for word in local(["--advertised.listeners=kafka@" + node.kafka_address, *extra])
        ]
        nobody, root = Cairn(cluster, bootstrap=node.address), Cairn(cluster, bootstrap="unix:node1/admin.sock")
        subprocess.run(
            [root.program, "cluster", "cert", "--dir", f"{cluster.dir}/ca", "--node=1=127.0.0.1"], check=True
        )

        def is_closed():
            nobody.run("user create mallory --admin", 1, "requires authentication", PASSWORD)
            refused(web(node, "/api/v1/users/mallory", {"password": PASSWORD, "admin": True}), "authentication")
            refused(web(node, "/subjects"), "authentication")

        node.start(["--tls.dir=ca/node-1"])
        root.until("topic list")
        is_closed()
        root.run("config alter listener.client.authentication=off")
        nobody.run("user create mallory --admin", 1, "is not authorized", PASSWORD)
        root.run("config alter listener.client.authentication=")
        node.term()
        node.start(["--insecure=true"])
        nobody.until("topic list")
        root.run("config alter listener.kafka.authentication=required --force")
        is_closed()


def image_leaves_test_mode(_):
    """Stand-ins for cairnd and socat show what the image's entry point starts."""
    with tempfile.TemporaryDirectory() as folder:
        for name, script in ("cairnd", "env"), ("socat", "echo forwarded"), ("sha256sum", "true"):
            Path(folder, name).write_text(f"#!/bin/sh\n{script}\n")
            Path(folder, name).chmod(0o755)
        script = ENTRY_POINT.read_text().replace("/var/lib/cairn", folder)

        def is_test_mode(**variables):
            variables["PATH"] = folder + os.pathsep + os.defpath
            done = subprocess.run(["bash", "-c", script], env=variables, text=True, capture_output=True, check=True)
            lines = done.stdout.splitlines()
            is_open = "CAIRND_INSECURE=true" in lines
            check("CAIRND_NODE_ID=1" in lines and is_open == ("forwarded" in lines), f"{variables}: {lines}")
            return is_open

        check(is_test_mode() and is_test_mode(CAIRND_INSECURE="true"), "the plain container is closed")
        check(is_test_mode(CAIRND_TLS_DIR="", KAFKA_NUM_PARTITIONS="3"), "other settings end the test mode")
        check(not is_test_mode(CAIRND_INSECURE="false"), "insecure=false is ignored")
        for name in (
            "CAIRND_TLS_DIR",
            "CAIRND_ADMIN_USER",
            "CAIRND_OAUTH_KEYS_FILE",
            "CAIRND_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL",
            "CAIRND_CONSOLE_OIDC_CLIENT_ID",
            "KAFKA_SSL_KEYSTORE_FILENAME",
            "KAFKA_CFG_SASL_ENABLED_MECHANISMS",
        ):
            check(not is_test_mode(**{name: "x"}), f"{name} leaves the container open")
        Path(folder, "single/tls").mkdir(parents=True)
        check(not is_test_mode(), "certificates in the volume leave the container open")


TESTS = {
    "ways_in": ways_in,
    "loopback_follows_network": loopback_follows_network,
    "image_leaves_test_mode": image_leaves_test_mode,
}
