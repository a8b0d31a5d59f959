#!/usr/bin/env python3
"""The manual's page on single sign-on, against a real Keycloak: keycloak.py BUILD_DIR"""

import contextlib
import http.client
import http.server
import itertools
import json
import os
import re
import sys
import threading
import time
import urllib.request
from pathlib import Path

from browser import Browser, Keys
from confluent_kafka import Consumer, KafkaError, Producer
from keycloak_server import PASSWORD, SECRET, TOKEN_LIFETIME_S, keycloak
from scene import Scene, check, free_ports, same, wait_until
from sign_in import arrive

# isort: split
from login import PAGE, User, page_commands  # scene has put its folder on the path

SKEW_S = 30  # for so long after its expiry, a node still accepts a token


class RoundRobin(http.server.ThreadingHTTPServer):
    """Passes each request on to the next node that runs."""

    daemon_threads = True

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            nodes = self.server.scene.running()
            node = nodes[next(self.server.turns) % len(nodes)].id
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            connection = http.client.HTTPConnection("127.0.0.1", self.server.scene.port(node), timeout=120)
            with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
                connection.request(self.command, self.path, body or None, dict(self.headers))
                response = connection.getresponse()
                if re.match(r"/api/v1/(activity/)?topics", self.path) and response.status == 200:
                    self.server.served.add(node)
                self.send_response_only(response.status)
                for name, value in response.getheaders():
                    if name.lower() not in ("connection", "transfer-encoding"):
                        self.send_header(name, value)
                self.end_headers()
                self.wfile.write(response.read())

        def do_POST(self):
            self.do_GET()

        def do_DELETE(self):
            self.do_GET()

    def __init__(self, scene, port):
        super().__init__(("127.0.0.1", port), self.Handler)
        self.scene, self.turns = scene, itertools.count()
        self.served = set()  # the nodes that have listed topics
        threading.Thread(target=self.serve_forever, daemon=True).start()


def configure(s, issuer, console_url):
    text = re.search(r"^```properties\n(.*?)^```", PAGE, re.S | re.M)[1]
    secret = Path(s.dir, "secret")
    secret.write_text(SECRET)
    text = text.replace("https://login.example.com/realms/main", issuer).replace("/etc/cairn/oidc-secret", str(secret))
    text = text.replace("https://cairn.example.com:9404/", console_url)
    s.config.update(re.findall(r"^([\w.]+) = (.*)", text, re.M))
    s.begin()
    for line in page_commands()[0]:
        wait_until(line, lambda line=line: s.cairn(line, None))


def enter_password(b, user):
    arrive(b, "#username").send_keys(user)
    b.find_element("css selector", "#password").send_keys(PASSWORD, Keys.ENTER)


def approve(b, user, process):
    url = next(line.strip() for line in iter(process.stdout.readline, "") if line.startswith("  http"))
    b.execute_cdp_cmd("Network.clearBrowserCookies", {})
    b.get(url)
    enter_password(b, user)
    arrive(b, "[name=accept]").click()


def console(s, b, url, proxy):
    def lists_topics_everywhere():
        proxy.served.clear()
        first_turns = itertools.count()

        def reload():
            proxy.turns = itertools.count(next(first_turns))  # otherwise each load might go the same way
            b.refresh()
            b.shows("Log out dave", "dev-events")
            return proxy.served == {node.id for node in s.running()}

        wait_until("each node has served the session", reload, 120)

    b.execute_cdp_cmd("Network.clearBrowserCookies", {})
    b.get(url + "#/topics")
    b.shows("Sign in with")
    b.press("Sign in with")
    enter_password(b, "dave")
    arrive(b, ".console")
    b.shows("Log out dave")  # a reload would interrupt the sign-in
    lists_topics_everywhere()
    b.switch_to.new_window("tab")
    b.get(url + "#/topics")
    lists_topics_everywhere()
    check(s.nodes[2].term() == 0, "the node did not stop cleanly")
    s.nodes[2].start()
    wait_until("the node serves clients", lambda: s.cairn("topic list -b unix:node2/admin.sock", None), 120)
    lists_topics_everywhere()
    b.press("Log out")
    for _ in s.nodes:
        b.shows("Sign in with")
        b.refresh()


def across_expiries(s, user, issuer):
    """librdkafka and `cairn` go on until no node would accept their first tokens."""

    def fetch_token(_):
        form = b"grant_type=client_credentials&client_id=billing&client_secret=billing-secret"
        with urllib.request.urlopen(issuer + "/protocol/openid-connect/token", form, 120) as response:
            document = json.load(response)
        return document["access_token"], time.time() + document["expires_in"]

    options = {
        "bootstrap.servers": s.kafka_bootstrap(),
        "security.protocol": "SASL_PLAINTEXT",
        "sasl.mechanism": "OAUTHBEARER",
        "oauth_cb": fetch_token,
        "log_level": 2,
    }
    producer = Producer({**options, "enable.idempotence": True})
    consumer = Consumer({**options, "group.id": "dev-billing", "auto.offset.reset": "earliest"})
    consumer.subscribe(["dev-events"])
    follower = user.start("consume dev-events --from earliest --follow")

    def send(topic, value):
        errors = []
        producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error and error.code()))
        producer.flush(120)
        return errors

    def receive():
        message = consumer.poll(1)
        return message is not None and message.error() is None and message.value()

    end = None
    for value in map(str, itertools.count()):
        same("the delivery of " + value, send("dev-events", value), [None])
        wait_until("librdkafka receives " + value, lambda value=value: receive() == value.encode(), 120)
        same("what cairn prints", follower.stdout.readline(), value + "\n")
        end = end or time.monotonic() + 2 * TOKEN_LIFETIME_S + SKEW_S
        if time.monotonic() > end:
            break
        time.sleep(1)
    same("a forbidden topic", send("prod-events", "x"), [KafkaError.TOPIC_AUTHORIZATION_FAILED])
    consumer.close()
    return follower


def revoked(user, follower):
    """A copy of the login shows that the provider has ended it."""
    (path,) = user.files()
    follower.terminate()  # it would replace the copy's refresh token
    follower.wait()
    copy = path.read_text()
    check("warning" not in user.run("logout", says="Logged out"), "Keycloak has not revoked the login")
    path.touch(0o600)
    path.write_text(copy)
    user.finish(user.start("consume dev-events --follow"), 1, "the login has expired")


def main():
    os.environ["no_proxy"] = "*"
    port, proxy_port = free_ports(2)
    url = f"http://127.0.0.1:{proxy_port}/"
    with keycloak(Path(sys.argv[1], "tests/console/keycloak").resolve(), port, url) as issuer, Scene(sys.argv[1]) as s:
        configure(s, issuer, url)
        user = User(s)
        with Browser(s) as b:
            user.follow_page(lambda process: approve(b, "vera", process))
            for name, topic in ("ada", "prod-events"), ("dave", "dev-events"):
                process = user.start("login")
                approve(b, name, process)
                user.finish(process, says="Logged in as " + name)
                user.run(f"topic create {topic} --partitions 1")
            user.run("topic delete prod-events", 1)
            console(s, b, url, RoundRobin(s, proxy_port))
        revoked(user, across_expiries(s, user, issuer))


if __name__ == "__main__":
    main()
