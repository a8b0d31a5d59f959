"""Starts the payment system on a stage. The demonstrations and the tests share this."""
import hmac
import json
import time

from stage import EXAMPLES, PYTHON

TOPICS = {"payments.requests": 3, "payments.results": 3, "payments.alerts": 1, "payments.subscriptions": 1}
CONSUMERS = ["email", "push", "fraud", "webhooks", "audit", "dashboard"]
IN_PYTHON = ["email", "fraud", "webhooks"]


def id_of(prefix, scope, key):
    return f"{prefix}_{hmac.digest(scope.encode(), key.encode(), 'sha256').hex()[:24]}"


def shorten_waits(stage, seconds):
    """A run of a few seconds should not spend most of its time on waiting for the last late webhook."""
    if seconds < 5:
        stage.env.update(CAIRN_LATE_MS="400", CAIRN_SETTLEMENT_MS="500")


def allow_retries(stage, group):
    """With short delays, because somebody is watching. A real system would keep the defaults."""
    first_ms = int(stage.env.get("CAIRN_RETRY_MS", 100))
    stage.cairn("group", "retries", group, "on", "--order=key", "--attempts=16", f"--first-delay={first_ms}ms",
                f"--longest-delay={20 * first_ms}ms", "--from=earliest")


def start_core(stage, gateways, **gateway_options):
    """What moves and books money."""
    stage.start("ledger", "payments", "ledger")
    stage.serve("api", "payments", "api")
    stage.until(lambda: "ready" in stage.log("ledger"), "the ledger has its tables")
    for name in gateways:
        stage.serve(f"gateway-{name}", "gateway", "serve", books=f"gateway-{name}.db",
                    webhook_url=stage.url("api") + "/webhooks", **gateway_options)
        allow_retries(stage, f"adapter-{name}")
        for service in ("adapter", "reconcile"):
            stage.serve(f"{service}-{name}", "payments", service, gateway=name, url=stage.url(f"gateway-{name}"))


def start_consumer(stage, name, python=False):
    options = {"url": stage.url("merchants")} if name == "webhooks" else {}
    if name == "webhooks":
        allow_retries(stage, name)
    if python and name in IN_PYTHON:
        stage.start(name, PYTHON, EXAMPLES / f"payments/python/{name}_service.py", **options)
    else:
        stage.start(name, "payments", name, **options)


def control(stage, gateway="gateway-eu", **orders):
    stage.until(lambda: stage.http(gateway, "/control", orders)[0] == 200, f"{gateway} accepts {orders}")


def publish(stage, topic, kind, events):
    """@events: (correlation id, age in milliseconds, data)."""
    now_ms = int(time.time() * 1000)
    stage.cairn("produce", "--topic", topic, "--json", text="".join(
        json.dumps({"key": data["customer"], "timestamp_ms": now_ms - age_ms,
                    "value": json.dumps({"id": f"{name}:{kind}", "type": kind, "version": 1, "time": now_ms - age_ms,
                                         "source": "demo", "correlation_id": name, "data": data})}) + "\n"
        for name, age_ms, data in events))


def gateways_idle(stage, gateways):
    """They have nothing more to tell, and reconciliation has seen all that they did."""
    for name in gateways:
        reconcile, gateway = stage.status(f"reconcile-{name}"), stage.status(f"gateway-{name}")
        if not gateway or not reconcile or gateway["pending"] or gateway["webhooks"] or reconcile["unsettled"] or \
                reconcile["lines"] != gateway["lines"]:
            return False
    return True
