"""Starts three nodes and the order system. Sends orders by events, as sagas, and to be paid later, while services and nodes
are killed. Compares the checkout with a synchronous one. Then proves that no order is lost, no stock is sold twice, and an
order that is paid as it expires has one outcome."""
import json
import random
import re
import sys

import payment_system as system
from screen import Lags, Screen, percentile
from stage import EXAMPLES, main, parser_for, positive

TOPICS = {**system.TOPICS, "orders.events": 3, "orders.commands": 3, "orders.sagas": 3}
SERVICES = ["inventory", "payment", "notification", "warehouse", "analytics", "coordinator", "expiry"]
RATE = 40  # orders a second on a normal day
SLOW_MS = 1000


def start(stage, nodes=3):
    """Returns the lags, when all services are in their groups."""
    stage.start_cluster(TOPICS, nodes)
    stage.cairn("topic", "create", "orders.outcomes", "--partitions=3", "--once-by=header:once-id", "--config=retention.ms=-1")
    stage.cairn("schedule", "create", "orders.timeouts", "--target=orders.outcomes")
    for name in SERVICES:
        stage.start(name, "orders", name)
    system.start_core(stage, ["eu"])
    for name in ("checkout", "story"):
        stage.serve(name, "orders", name)
    lags = Lags(stage, [*SERVICES, "adapter-eu", "ledger"])
    stage.until(lambda: lags.settled(True), "all services are in their groups")
    return lags


def is_idle(stage):
    """No timer is pending, and the gateway has nothing more to tell."""
    done = stage.attempt("cairn", "schedule", "describe", "orders.timeouts", "--json")
    return done.returncode == 0 and json.loads(done.stdout)["pending"] == 0 and system.gateways_idle(stage, ["eu"])


class Show:
    def __init__(self, stage, arguments):
        self.stage, self.arguments = stage, arguments
        self.dice = random.Random(arguments.seed)

    def orders(self, name, flow, count, rate):
        for i in range(count):
            sku = f"teapot-{name}" if i % 5 == 0 else f"cup{self.dice.randrange(500)}"  # teapots sell out
            yield {"at_ms": i * 1000 // rate, "path": "/orders", "key": f"{name}-{i}",
                   "body": {"customer": f"c{self.dice.randrange(5000)}", "sku": sku, "flow": flow,
                            "quantity": self.dice.randint(1, 3), "channel": self.dice.choice(["web", "app"])}}

    def await_senders(self):
        stage = self.stage
        self.screen.until(lambda: not stage.once & stage.processes.keys() and not stage.timers, "all orders are sent",
                          self.limit_s)

    def await_services(self):
        self.screen.until(lambda: self.lags.settled(is_idle(self.stage)), "all services have caught up", self.limit_s)

    def roll_out(self):
        self.stage.note("checkout now writes version 2 of order.placed; its consumers are not changed")
        if "checkout" in self.stage.processes:
            self.stage.kill("checkout")
        self.stage.start("checkout", event_version=2)

    def outage(self):
        self.stage.note("the gateway hangs for longer than an order waits")
        system.control(self.stage, hang_ms=int(self.stage.env["CAIRN_PATIENCE_MS"]) * 5 // 4)

    def under_faults(self, flow, victims, surprise):
        stage, dice, seconds = self.stage, self.dice, self.arguments.orders / RATE
        stage.note(f"{self.arguments.orders} orders with the flow '{flow}'")
        plan = list(self.orders(flow, flow, self.arguments.orders, RATE))
        repeats = [{**line, "at_ms": line["at_ms"] + 200} for line in plan[::25]]
        cancellations = [{"at_ms": line["at_ms"] + dice.randrange(20, 400), "key": "cancel", "body": {},
                          "path": "/cancellations/" + system.id_of("ord", line["body"]["customer"], line["key"])}
                         for line in plan[1::15] if flow == "saga"]
        # Every fourth customer never pays. The others pay at any time until shortly after their order expires.
        payments = [{"at_ms": line["at_ms"] + dice.randrange(int(stage.env["CAIRN_PAY_WITHIN_MS"]) * 5 // 4), "key": "pay",
                     "path": "/payments/" + system.id_of("ord", line["body"]["customer"], line["key"]), "body": {}}
                    for i, line in enumerate(plan) if flow == "pay_later" and i % 4 != 3]
        stage.send("customers", "checkout", plan + repeats + cancellations + payments)
        stage.after(seconds / 2, surprise)
        for victim in victims:
            stage.after(dice.uniform(0, seconds), stage.crash, victim, dice.uniform(0.2, 1.5))
        self.await_senders()

    def compare(self, name, rate, latency_ms):
        """Both checkouts get the same orders, and have equal gateways and the same number of calls."""
        stage = self.stage
        stage.note(f"both checkouts get {rate} orders a second, and a charge takes {latency_ms} ms")
        plan = list(self.orders(name, "events", rate * self.arguments.compare, rate))
        for sender, server, gateway in ("customers", "checkout", "gateway-eu"), ("others", "synchronous", "gateway-sync"):
            system.control(stage, gateway, latency_ms=latency_ms)
            stage.send(sender, server, plan, repeat=int(server == "checkout"))
        self.await_senders()
        self.await_services()
        events = map(json.loads, stage.cairn("consume", "--topic", "orders.events").splitlines()[::-1])
        decided = {e["correlation_id"]: e["time"] for e in events if e["type"] in ("order.confirmed", "order.cancelled")}
        ids = {line["key"]: system.id_of("ord", line["body"]["customer"], line["key"]) for line in plan}
        for sender, checkout in ("others", "synchronous"), ("customers", "with the log"):
            answers = [a for a in stage.lines(f"{sender}.answers") if a["key"] in ids]
            # "Declined" and "sold out" are right answers. A customer waits for 5 s.
            good = [a for a in answers if a["status"] in (200, 202, 402, 410) and a["took_us"] < 5e6]
            took = [a["took_us"] / 1000 for a in answers]
            final = [decided.get(ids[a["key"]], float("inf")) - a["time_ms"] if a["status"] == 202 else a["took_us"] / 1000 for a in good]
            yield [f"{rate}/s, {latency_ms} ms", checkout, f"{len(good) / len(answers):.1%}",
                   *(f"{percentile(times, p):.0f} ms" for times in (took, final) for p in (50, 99))]

    def print_story(self):
        """Of an order that was refunded, if there is one."""
        name = max((line["id"] for line in self.stage.lines("notification.jsonl")), key=lambda i: i.endswith("refunded"))
        path = "/orders/" + name.split(":")[0]
        page = self.stage.until(lambda: (a := self.stage.http("story", path))[0] == 200 and a[1], "the story is there")
        print(re.search("<h1>(.*)</h1>", page)[1], f"({self.stage.url('story')}{path})")
        for cells in re.findall(r"<tr><td>(.*?)<td>(.*?)<td>.*?<td>(.*?)<td>", page):
            print("{:>10}  {:<26}{}".format(*cells))

    def run(self):
        stage, arguments = self.stage, self.arguments
        print("Starting three nodes, the payment system and the services ...")
        stage.env.update(CAIRN_SEED=str(arguments.seed), CAIRN_STOCK=str(arguments.orders // 4 + 1), CAIRN_CALLS_MAX="40",
                         CAIRN_PATIENCE_MS=str(min(4000, 1000 + 5 * arguments.orders)))
        stage.env.update(CAIRN_PAY_WITHIN_MS="3000", CAIRN_BREAK=arguments.mistake or "")
        self.limit_s = 300 + arguments.orders / RATE * 5 + arguments.compare * 10
        system.shorten_waits(stage, arguments.orders / RATE)
        self.lags = start(stage)
        self.screen = Screen(stage, self.lags.table)
        self.under_faults("events", [*SERVICES, "checkout", "adapter-eu"], self.roll_out)
        self.under_faults("saga", [*SERVICES, "coordinator", "coordinator", "story", f"node{self.dice.randint(1, 3)}"],
                          self.outage)
        self.await_services()
        self.under_faults("pay_later", ["expiry", "expiry", "inventory", "payment", f"node{self.dice.randint(1, 3)}"],
                          self.outage)
        self.await_services()
        table = []
        if arguments.compare > 0:
            stage.serve("gateway-sync", "gateway", "serve", books="gateway-sync.db")
            stage.serve("synchronous", "orders", "synchronous", url=stage.url("gateway-sync"))
            table = [["LOAD, CHARGE", "CHECKOUT", "SUCCESS", "ANSWER p50", "p99", "DECIDED p50", "p99"],
                     *self.compare("normal", RATE, 100), *self.compare("peak", 3 * RATE, SLOW_MS)]
        self.screen.draw(last=True)
        self.print_story()
        print("", *("{:<16}{:<13}{:>8}{:>12}{:>9}{:>12}{:>10}".format(*row) for row in table), sep="\n")
        print(stage.run(sys.executable, EXAMPLES / "orders/proof.py"), end="")


if __name__ == "__main__":
    parser = parser_for("orders", __doc__)
    parser.add_argument("--orders", type=positive, default=800, help="how many to send in each flow")
    parser.add_argument("--compare", type=int, default=10, help="seconds for each comparison of the checkouts; 0: none")
    parser.add_argument("--break", dest="mistake", choices=["outcome", "timer"],
                        help="build in a classic mistake, so that the proof fails")
    main(parser, lambda stage, arguments: Show(stage, arguments).run())
