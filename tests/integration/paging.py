"""A real Prometheus and Alertmanager, with the manual's own configuration, watch a cluster with TLS and ACLs."""

import collections
import http.server
import json
import re
import shutil
import ssl
import subprocess
import threading
import time
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path

import alert_rules
from cairntest import Cairn, Cluster, check, free_ports, say, wait_until

MANUAL = (alert_rules.ROOT / "deploy/site/run/monitoring.md").read_text()
GROUPS = [f"payments-{n}" for n in range(30)] + ["search"]  # so many that every node coordinates some
HTTP = "http.listen"
OBJECTIVE_S = 120
LIMIT_S = 600


class Pager(http.server.HTTPServer):
    """Alertmanager's webhook. It keeps each notification about a group, as (team, alert, status)."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            for alert in json.loads(self.rfile.read(int(self.headers["Content-Length"])))["alerts"]:
                if "group" in alert["labels"]:
                    page = (self.path.strip("/"), alert["labels"]["alertname"], alert["status"])
                    self.server.pages[alert["labels"]["group"]].append(page)
            self.send_response(200)
            self.end_headers()

        def log_message(self, *_):
            pass

    def __init__(self):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.pages = collections.defaultdict(list)
        threading.Thread(target=self.serve_forever, daemon=True).start()


def get(url, context=None):
    handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context)
    with urllib.request.build_opener(*handlers).open(url, timeout=30) as response:
        return json.load(response)


def start_server(cluster, name, flags, url):
    command = [alert_rules.debian_program(cluster.dir, name, name, "./usr/share/prometheus"), *flags.split()]
    if command[0] != name:  # Debian's Alertmanager looks for its templates only in /usr/share
        mount = 'mount --bind usr/share /usr/share && exec "$@"'
        command = ["unshare", "--map-root-user", "--mount", "sh", "-c", mount, "-", *command]
    log = Path(cluster.dir, f"{name}.log")
    with log.open("w") as output:
        server = subprocess.Popen(command, cwd=cluster.dir, stderr=output)
    cluster.checkers.append(server)

    def answers():
        check(server.poll() is None, f"{name} has ended: {log.read_text()}")
        return get(url) is not None

    wait_until(f"{name} answers", answers, LIMIT_S, 0.5, (OSError,))


class Monitoring:
    """The manual's files, with addresses on loopback."""

    def __init__(self, cluster, pager):
        folder = Path(cluster.dir)
        self.address, alertmanager = (f"127.0.0.1:{port}" for port in free_ports(2))
        scraping, routing = re.findall(r"(?ms)^```yaml\n(.*?)^```", MANUAL)
        scraping = re.sub(r"10\.0\.0\.(\d):9404", lambda m: cluster.nodes[int(m[1])].config[HTTP], scraping)
        (folder / "prometheus.yml").write_text(scraping.replace("localhost:9093", alertmanager))
        (folder / "alertmanager.yml").write_text(
            routing.replace("https://pager.example.com", f"http://127.0.0.1:{pager.server_port}")
        )
        shutil.copy(alert_rules.RULES, folder)
        shutil.copy(folder / "certs/nodes-ca.crt", folder)
        flags = f"--config.file=prometheus.yml --storage.tsdb.path=tsdb --web.listen-address={self.address}"
        start_server(cluster, "prometheus", flags, f"http://{self.address}/api/v1/alerts")
        flags = f"--config.file=alertmanager.yml --storage.path=silences --web.listen-address={alertmanager}"
        flags += " --cluster.listen-address="
        start_server(cluster, "prometheus-alertmanager", flags, f"http://{alertmanager}/api/v2/alerts")

    def query(self, expression):
        return get(f"http://{self.address}/api/v1/query?query={urllib.parse.quote(expression)}")["data"]["result"]

    def await_count(self, expression, count):
        what = f"{expression} has {count} series"
        wait_until(what, lambda: len(self.query(expression)) == count, LIMIT_S, 1, (OSError,))
        say(what)

    def firing(self):
        """When each group's open page became active."""
        alerts = get(f"http://{self.address}/api/v1/alerts")["data"]["alerts"]
        return {
            a["labels"]["group"]: a["activeAt"] for a in alerts if "group" in a["labels"] and a["state"] == "firing"
        }


def prepare(node):
    node.config |= {HTTP: f"127.0.0.1:{free_ports(1)[0]}", "tls.dir": f"{node.cluster.dir}/certs/node-{node.id}"}


def secure(cluster, cairn):
    """As the manual's installation does, and then the page's own commands."""
    cairn.until("user create alice --admin", stdin="a long password\n")
    cairn.until("config alter tls=required authentication=required authorization=enforce join.allowed.nodes=4 --force")
    password = Path(cluster.dir, "cairn-password")
    password.write_text("another long password\n")
    for line in re.search(r"(?ms)^```sh prometheus\n(.*?)^```", MANUAL)[1].splitlines():
        cairn.run(line.removeprefix("cairn ").partition("<")[0], stdin=password.read_text())
    trust = ssl.create_default_context(cafile=f"{cluster.dir}/certs/nodes-ca.crt")
    try:
        check(False, f"anybody gets {get(f'https://{cluster.nodes[1].config[HTTP]}/metrics/targets', trust)}")
    except urllib.error.HTTPError as error:
        check(error.code == http.HTTPStatus.UNAUTHORIZED, f"without a login: {error}")


def paged_once(env):
    with Cluster(env.cairnd) as cluster, Pager() as pager:
        hosts = " ".join(f"--node {n}=127.0.0.1" for n in range(1, 5))
        subprocess.run([Cairn(cluster).program, *f"cluster cert --dir {cluster.dir}/certs {hosts}".split()], check=True)
        for node in cluster.nodes.values():
            prepare(node)
        cluster.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        cairn = Cairn(cluster)
        cairn.until("topic create payments --partitions 1")
        for group in GROUPS:
            cairn.until(f"group reset-offsets {group} --topic payments --to-earliest --execute -y")
        cairn.run(f"config alter group.payments-*.lag.objective.seconds={OBJECTIVE_S}")
        cairn.run(f"config alter group.search.lag.objective.seconds={OBJECTIVE_S}")
        secure(cluster, Cairn(cluster, bootstrap="unix:node1/admin.sock"))
        profile = Path(cluster.dir, "profile")
        profile.touch(0o600)
        profile.write_text("tls_ca_file = certs/nodes-ca.crt\nuser = alice\npassword = a long password\n")
        cairn.environment["CAIRN_PROFILE"] = str(profile)
        cairn.bootstrap = cluster.bootstrap()
        monitoring = Monitoring(cluster, pager)
        monitoring.await_count("up == 1", 3)

        cairn.until("produce payments", stdin="nobody reads this\n")
        began = time.monotonic()
        cluster.nodes[1].kill()
        added = cluster.add_node()
        prepare(added)
        added.start()
        monitoring.await_count(f'up{{instance="{added.config[HTTP]}"}} == 1', 1)
        check(len(monitoring.query("up")) == len(cluster.nodes), "the node that is down is no longer a target")
        cluster.nodes[1].start()
        monitoring.await_count("up == 1", 4)
        cairn.until("rebalance apply --yes")
        monitoring.await_count(f'count(cairn_group_status{{instance="{added.config[HTTP]}"}})', 1)

        wait_until("a group pages", monitoring.firing, LIMIT_S, 1)
        say(f"with an objective of {OBJECTIVE_S} s, the first alert fired after {time.monotonic() - began:.0f} s")
        wait_until("all groups have paged", lambda: len(pager.pages) == len(GROUPS), LIMIT_S, 1)
        open_pages = monitoring.firing()
        for node in cluster.nodes.values():
            node.term()
            node.start()
            cairn.until("produce payments", stdin="nor this\n")
        for node in cluster.nodes.values():  # so that Prometheus certainly sees the series vanish
            node.term()
        monitoring.await_count("max_over_time(cairn_group_alarm[80s])", 0)
        cluster.start()
        monitoring.await_count('count by (group) (cairn_group_alarm{code="group_lag_objective"})', len(GROUPS))

        check(monitoring.firing() == open_pages, f"pages were resolved: {open_pages} became {monitoring.firing()}")
        for group in GROUPS:
            team = "platform" if group == "search" else "payments"
            check(pager.pages[group] == [(team, "CairnGroupLate", "firing")], f"{group}: {pager.pages[group]}")


TESTS = {"paged_once": paged_once}
