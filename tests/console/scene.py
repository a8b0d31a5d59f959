"""For the tests of the console: a cluster of real nodes, its HTTP API, and things to look at."""
import base64
import http.client
import json
import os
import subprocess
import sys
import time
import urllib.parse

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../integration"))
from cluster import check, free_ports, say, wait_until  # noqa: E402,F401
from locked import PASSWORD, Locked  # noqa: E402
from wire import Native  # noqa: E402

MARKUP = "<img src=x onerror=\"window.hit=1\"></td></pre><script>window.hit=1</script>'&amp;"
LARGE = "ü" * 5000000
AVRO = '{"type":"record","name":"Payment","fields":[{"name":"id","type":"string"},{"name":"amount","type":"long"}]}'


def b64(data):
    return base64.b64encode(data).decode()


HOSTILE = [
    {"key": MARKUP, "value": MARKUP, "headers": [{"key": MARKUP, "value": MARKUP}, {"key": "none", "value": None}]},
    {"key_base64": b64(b"\xff\xfe"), "value_base64": b64(b"caf\xe9 \xed\xa0\x80")},
    {"key": "controls", "value": "a\0b\x1b[2Jc\r\n\x7f\u202eevil\U000e0041"},
    {"key": "large", "value": LARGE},
    {"key": None, "value": ""},
    {"key": "", "value": None},
    {"key": "number", "value": '{"id":12345678901234567890,"__proto__":{"a":[]}}'},
    {"key": "deep", "value": "[" * 10000 + "]" * 10000},
    {"key": "headers", "value": '{"progress":1}', "headers": [{"key": "h", "value": "%40d" % i} for i in range(1000)]},
]


def same(what, got, wanted):
    check(got == wanted, "%s:\n  got    %.700r\n  wanted %.700r" % (what, got, wanted))


class Scene(Locked):
    def __init__(self, build_dir, nodes=3):
        super().__init__(os.path.abspath(build_dir), nodes)
        self.user = None
        for node in self.nodes.values():
            node.config["node.rack"] = "abc"[node.id % 3 - 1]

    def port(self, node=1):
        with open(os.path.join(self.nodes[node].data_dir, "addresses")) as f:
            return int(dict(line.split() for line in f)["http"].split(":")[1])

    def open(self, path, method="GET", body=None, headers=(), node=1, host="127.0.0.1"):
        connection = http.client.HTTPConnection(host, self.port(node), timeout=120)
        headers = {"Content-Type": "application/json", **dict(headers)}
        if self.user:
            headers.setdefault("Authorization", "Basic " + b64(("%s:%s" % (self.user, PASSWORD)).encode()))
        connection.request(method, path if path[0] == "/" else "/api/v1/" + path,
                           json.dumps(body) if isinstance(body, dict) else body, headers)
        return connection.getresponse()

    def text(self, path, *more, status=200, **how):
        """A busy machine may cause an election, so a read is tried again after 503."""
        def ask():
            with self.open(path, *more, **how) as answer:
                return (answer.status != 503 or status == 503 or more) and (answer.status, answer.read().decode())
        got, text = wait_until(path + " answers", ask, 60, 0.2)
        check(got == status, "%.200s: status %d, not %d: %.300s" % (path, got, status, text))
        return text

    def api(self, path, *more, **how):
        return json.loads(self.text(path, *more, **how))

    def search(self, topic, node=1, **request):
        """Returns the records, and the other lines."""
        text = self.text("topics/%s/records?progress&%s" % (topic, urllib.parse.urlencode(request, doseq=True)), node=node)
        lines = [json.loads(line) for line in text.split("\n")[:-1]]
        return [r for r in lines if "topic" in r], [r.get("progress", r) for r in lines if "topic" not in r]

    def run(self, line, **how):
        return self.cairn(line, profile={}, **how)

    def background(self, line, **how):
        process = subprocess.Popen([self.program, "--bootstrap", self.bootstrap(), *line.split()],
                                   **{"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, **how})
        self.checkers.append(process)  # ended with the cluster
        return process

    def write(self, topic, records, options=""):
        self.run("produce --topic %s --json %s" % (topic, options), stdin="\n".join(json.dumps(r, ensure_ascii=False) for r in records))

    def read(self, topic, options=""):
        return [json.loads(line) for line in self.run("consume --json --topic %s %s" % (topic, options)).split("\n")[:-1]]

    def commit(self, group, topic_id, offsets):
        body = {"offsets": [{"topic_id": topic_id, "partition": i, "offset": offset} for i, offset in enumerate(offsets)]}

        def committed():
            with self.open("groups/:%s/offsets" % urllib.parse.quote(group, safe=""), "POST", body) as answer:
                if answer.status == 200:
                    return b'"error"' not in answer.read()
            with Native(self.nodes[1]) as door:  # the first call makes the coordinators
                door.ask("find_coordinator", groups="any")
        wait_until("the offsets of %r are set" % group, committed, 60, 0.1)

    def open_transaction(self, name, topic):
        """Leaves a transaction open that has added partition 0 of the topic."""
        def ask(node_of, call, **values):
            def attempt():
                node = node_of()
                if node not in self.nodes:
                    return None
                with Native(self.nodes[node]) as door:
                    answer = door.ask(call, transactional_id=name, timeout_ms=600000, **values)
                return not answer.errors() and [dict(answer)]
            return wait_until(call, attempt, 60, 0.1)[0]

        def coordinator():
            with Native(self.nodes[1]) as door:
                return dict(door.ask("find_coordinator", groups=name, transactional=1)).get("node")
        producer = ask(coordinator, "init_transactions", producer_id=-1, producer_epoch=-1)
        ask(coordinator, "add_to_transaction", topic_id=bytes.fromhex(self.api("topics/" + topic)["id"].replace("-", "")),
            producer_id=producer.get("producer_id", 0), producer_epoch=producer.get("producer_epoch", 0))

    def fill(self):
        """orders: 3,000 records, one for each second. hostile. payments: with a schema. Groups that read orders."""
        self.first_ms = int(time.time()) * 1000 - 3000 * 1000
        self.run("topic create orders --partitions 6")
        self.write("orders", [
            {"key": "cus_%d" % (i % 97), "timestamp_ms": self.first_ms + 1000 * i,
             "headers": [{"key": "source", "value": "app" if i % 5 else "web"}],
             "value": json.dumps({"id": "ord_%04d" % i, "amount": i * 37 % 1000, "currency": "EUR" if i % 3 else "CHF",
                                  "items": [{"sku": "s%d" % (i % 11)}]})} for i in range(3000)], "-X batch_size_bytes=2048")
        self.run("topic create hostile --partitions 1 --config max.message.bytes=12000000")
        self.write("hostile", HOSTILE)
        self.run("topic create payments --partitions 3 --config retention.ms=2592000000")
        self.run("schema register payments-value", stdin=AVRO)
        self.run("produce --topic payments --schema payments-value",
                 stdin="\n".join(json.dumps({"id": "pay_%d" % i, "amount": i}) for i in range(20)))
        self.orders = self.api("topics/orders")["id"]
        for group in "billing", MARKUP, "..", b"caf\xe9":
            self.commit(group, self.orders, [100] * 6)

    def await_samples(self):
        wait_until("the nodes have sampled the groups", lambda: self.api("activity/groups?reads=orders")["total"] >= 4, 90, 0.5)

    def share_some(self):
        """The share group "printers" has two locked records of "jobs", one that is delayed, and one that is dead."""
        self.run("topic create jobs --partitions 1")
        self.run("config set group.printers.share.auto.offset.reset=earliest group.printers.share.record.lock.duration.ms=3600000 "
                 "group.printers.share.session.timeout.ms=1800000")
        self.run("group retries printers on")
        self.write("jobs", [{"value": "job %d" % i} for i in range(4)])
        who = {"group": "printers", "member": "m1"}
        place = {"topic_id": bytes.fromhex(self.api("topics/jobs")["id"].replace("-", "")), "partition": 0}

        def join():
            for node in self.running():
                with Native(node) as door:
                    if not door.ask("consumer_heartbeat", topics="jobs", share=1, rebalance_timeout_ms=60000, **who).errors():
                        return True
            return False

        def settle():
            self.worker = Native(self.leader("jobs", 0)[0])  # its locks end with the connection
            self.worker.ask("queue_fetch", max_records=4, max_wait_ms=1000, acks=[], **who, **place)
            acks = [{"offset": 0, "type": 3, "reason": "paper jam"}, {"offset": 1, "type": 2, "delay_ms": 3600000}]
            self.worker.ask("queue_fetch", acks=acks, **who, **place)
            return [q["delayed"] for q in self.api("groups/printers").get("queues", []) if q["topic"] == "jobs"] == [1]
        wait_until("the member has joined", join, 90, 0.2)
        wait_until("the member has its records", settle, 90, 0.2)

    def fail_some(self):
        """Dead letters of billing: three from orders, one from payments."""
        self.run("group retries billing on --from earliest")
        failures = [("orders", "gateway timeout"), ("orders", "gateway timeout"), ("orders", MARKUP), ("payments", "timeout")]
        self.write("billing.failed", [{"key": "cus_%d" % i, "value": '{"amount": %d}' % i, "headers": [
            {"key": "failed_at", "value": "%s/0/%d" % (topic, i)}, {"key": "failure_reason", "value": reason},
            {"key": "failure_final", "value": "1"}]} for i, (topic, reason) in enumerate(failures)])
        wait_until("they are dead", lambda: len(self.read("dlq.billing")) == 4, 90, 0.5)
