"""Starts three nodes, two gateways and the payment system. Sends payments while services and a node are killed and a
gateway is away. Then proves that every payment was charged once, declined, or is dead with its reason."""
import collections
import random
import sys
import time

import payment_system as system
from screen import Lags, Screen, percentile
from stage import EXAMPLES, main, parser_for, positive

GATEWAYS = ["eu", "us"]
GROUPS = ["adapter-eu", "adapter-us", "ledger", *system.CONSUMERS]
SUBSCRIPTIONS, MONTHS = 10, 3


def make_plan(dice, count, rate):
    for i in range(count):
        at_ms = i * 1000 // rate
        thief = i % 2000 < 250 and i % 10 == 0  # 25 payments in a few seconds
        body = {"customer": f"thief{i // 2000}" if thief else f"c{dice.randrange(count // 3 + 1)}",
                "merchant": f"shop{dice.randrange(20)}", "currency": "EUR" if dice.random() < 0.8 else "USD",
                "amount": 7 if i % 300 == 1 else dice.randrange(100, 20000)}  # no gateway takes 7 cents
        line = {"at_ms": at_ms, "path": "/payments", "key": f"key{i}", "body": body}
        yield line
        if i % 50 == 2:  # the frontend repeats it: at once, or at the end, when the gateway's key may have expired
            yield {**line, "at_ms": dice.choice([at_ms, at_ms + 500, count * 1000 // rate])}
        if i % 100 == 3:
            yield {"at_ms": at_ms + dice.randrange(10, 1000), "key": f"refund{i}", "body": {},
                   "path": "/refunds/" + system.id_of("pay", body["merchant"], line["key"])}


class Show:
    def __init__(self, stage, arguments):
        self.stage, self.arguments = stage, arguments
        self.dice = random.Random(arguments.seed)
        self.seconds = arguments.payments / arguments.rate
        self.outage_ms = 0
        self.last_counts = {}
        self.last_gateway = None  # its status a second ago, if payments were waiting for it then
        self.busy = collections.Counter()

    def start(self):
        stage, arguments = self.stage, self.arguments
        print("Starting three nodes, PostgreSQL, two gateways and the services ...")
        stage.env["CAIRN_BREAK"] = arguments.mistake or ""
        system.shorten_waits(stage, self.seconds)
        stage.start_cluster(system.TOPICS)
        stage.start_postgres()
        stage.serve("merchants", "demo", "merchants")
        for name in system.CONSUMERS:
            system.start_consumer(stage, name, arguments.python)
        system.start_core(stage, GATEWAYS, seed=arguments.seed, limit=arguments.rate * 5 // 4)
        stage.start("subscriptions", "payments", "subscriptions", url=stage.url("api"))
        self.lags = Lags(stage, GROUPS)
        stage.until(lambda: self.lags.settled(True), "all services are in their groups")
        system.publish(stage, "payments.subscriptions", "subscription.changed", [
            (f"sub{i}", 0, {"customer": f"c{i}", "merchant": "magazine", "amount": 999, "currency": "EUR",
                            "first_month": "2024-11", "last_month": "2025-01"}) for i in range(SUBSCRIPTIONS)])

    def outage(self, how):
        self.outage_ms = self.outage_ms or time.time() * 1000
        self.stage.note("gateway-eu " + ("accepts calls and never answers" if how == "hang" else "refuses connections"))
        self.stage.revive("gateway-eu")
        system.control(self.stage, **{how + "_ms": self.arguments.outage * (1000 if how == "hang" else 500)})

    def plan_faults(self):
        stage, dice, outage = self.stage, self.dice, self.arguments.outage
        begin = self.seconds / 4
        stage.after(begin, self.outage, "hang")
        stage.after(begin + outage / 2, self.outage, "refuse")
        stage.after(begin + outage / 2, stage.crash, "adapter-eu")
        stage.after(begin + outage, stage.note, "gateway-eu is back")
        node = f"node{dice.randint(1, 3)}"
        victims = ["ledger", node, "adapter-us", "email", "api", "gateway-us", "webhooks", "reconcile-eu", "fraud",
                   "subscriptions", "dashboard", "audit", "push"]
        if self.arguments.random_kills:
            victims = [node] + dice.choices(victims + ["adapter-eu", "ledger", "gateway-eu", "api"] * 3, k=20)
            times = [dice.uniform(0, self.seconds + outage / 2) for _ in victims]
        else:  # after the outage, so that the API's times show the effect of the outage alone
            step = max(self.seconds - begin - outage, 2) / len(victims)
            times = [begin + outage + step * (i + 0.5) for i in range(len(victims))]
        for at, victim in zip(times, victims):
            stage.after(at, stage.crash, victim, min(5, self.seconds / 3) if victim == node else dice.uniform(0.2, 1.5))

    def measure(self, gateway, adapter):
        """The adapter can use the whole limit only while payments are waiting and the gateway is there."""
        busy = gateway and adapter and not gateway["outage"] and not adapter["outage"] and adapter["ready"] > 0
        if busy and self.last_gateway and gateway["offered"] > self.last_gateway["offered"]:
            self.busy.update({k: gateway[k] - self.last_gateway[k] for k in ("offered", "admitted", "refused")},
                             seconds=1)
        self.last_gateway = gateway if busy else None

    def rate(self, name, count):
        then, before = self.last_counts.get(name, (0, None))
        self.last_counts[name] = (time.monotonic(), count)
        return "?" if None in (count, before) or count < before else round((count - before) / (time.monotonic() - then))

    def content(self):
        api = self.stage.status("api")
        yield from self.lags.table()
        yield f"{'api':<14}{self.rate('api', api.get('accepted')):>10}   {api.get('accepted', '?')} payments accepted"
        for name in ("reconcile-eu", "reconcile-us"):
            status = self.stage.status(name)
            yield (f"{name:<14}{self.rate(name, status.get('lines')):>10}{status.get('unsettled', '?'):>10}   "
                   f"{status.get('published', '?')} missing results published")
        yield ""
        for name in GATEWAYS:
            gateway, adapter = self.stage.status(f"gateway-{name}"), self.stage.status(f"adapter-{name}")
            state = "AWAY" if not gateway else "HANGS" if gateway["outage"] else f"up, limit {gateway['limit']:.0f}/s"
            calls = "AWAY" if not adapter else "backs off" if adapter["outage"] else \
                f"{adapter['allowed']} calls allowed, {adapter['running']} running"
            yield f"gateway-{name}: {state:<20} adapter: {calls}"
            if name == "eu":
                self.measure(gateway, adapter)
        row = "{:<4}{:>14} = {:>14} + {:>12} + {:>8} + {:>12}".format
        yield row("", "ACCEPTED", "CHARGED", "DECLINED", "DEAD", "IN FLIGHT")
        for currency, cents in sorted(api.get("cents", {}).items()):
            columns = ["accepted"], ["charged", "refunded"], ["declined"], ["dead"], ["requested", "pending"]
            yield row(currency, *(f"{sum(cents.get(state, 0) for state in column) / 100:,.2f}" for column in columns))

    def finished(self):
        stage = self.stage
        return self.lags.settled("customers" not in stage.processes and not stage.timers and
                                 len(stage.lines("subscriptions.jsonl")) == SUBSCRIPTIONS * MONTHS and
                                 system.gateways_idle(stage, GATEWAYS))

    def print_figures(self):
        answers = self.stage.lines("customers.answers")
        before, during = (percentile([a["took_us"] / 1000 for a in answers if begin <= a["time_ms"] < end], 99)
                          for begin, end in ((0, self.outage_ms),
                                             (self.outage_ms, self.outage_ms + self.arguments.outage * 1000)))
        print(f"The API's p99: {before:.1f} ms before the outage, {during:.1f} ms during it ({during / before:.2f} times).")
        if self.busy["admitted"]:
            print(f"In {self.busy['seconds']} s with a backlog, the adapter used "
                  f"{self.busy['admitted'] / self.busy['offered']:.1%} of the gateway's limit; "
                  f"{self.busy['refused'] / (self.busy['admitted'] + self.busy['refused']):.1%} of its calls were refused.")

    def run(self):
        self.start()
        self.stage.send("customers", "api", make_plan(self.dice, self.arguments.payments, self.arguments.rate))
        self.plan_faults()
        screen = Screen(self.stage, self.content)
        screen.until(self.finished, "all services have caught up", 300 + 5 * (self.seconds + self.arguments.outage))
        screen.draw(last=True)
        if not self.arguments.random_kills:
            self.print_figures()
        print(self.stage.run(sys.executable, EXAMPLES / "payments/proof.py"), end="")


if __name__ == "__main__":
    parser = parser_for("payments", __doc__)
    parser.add_argument("--payments", type=positive, default=30000, help="how many to send")
    parser.add_argument("--rate", type=positive, default=400, help="payments a second; a gateway takes a quarter more")
    parser.add_argument("--outage", type=positive, default=20, help="seconds for which a gateway is away")
    parser.add_argument("--random-kills", action="store_true", help="kill more, and at any time")
    parser.add_argument("--python", action="store_true", help="run the e-mail, fraud and webhook services in Python")
    parser.add_argument("--break", dest="mistake", choices=["key", "commit", "ledger", "reconcile"],
                        help="build in a classic mistake: the proof must fail")
    main(parser, lambda stage, arguments: Show(stage, arguments).run())
