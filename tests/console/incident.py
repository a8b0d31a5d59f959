#!/usr/bin/python3
"""What somebody who was paged does in the console, in Chromium on a laptop's screen."""

import argparse
import base64
import re
import time
from pathlib import Path

from browser import Browser, Keys
from scene import MARKUP, Scene, check, same, say, wait_until
from wire import Native

LIMIT_S = 90
SAMPLE_MS = 10000
SCREEN = {"width": 1366, "height": 768, "deviceScaleFactor": 1, "mobile": False}


class Incident:
    """The watched group "charges" is stuck at offset 2 of payments/1. It has finished payments/0."""

    def __init__(self, scene, browser, screenshots):
        self.s, self.b, self.screenshots = scene, browser, screenshots
        scene.run("topic create payments --partitions 2")
        self.topic = scene.api("topics/payments")["id"]
        for partition in 0, 1:
            records = [{"key": f"card-{partition}-{n}", "value": MARKUP if n == 2 else "paid"} for n in range(5)]
            scene.write("payments", records, f"--partition {partition}")
        scene.commit("debugging", self.topic, [0, 0])
        scene.commit("charges", self.topic, [5, 2])
        scene.run("config alter group.charges.lag.objective.seconds=2 group.debugging.lag.muted=true")
        scene.run("config alter group.charges.consumer.session.timeout.ms=1800000")
        self.heartbeat("charges")

    def heartbeat(self, group, topics="payments", **values):
        def accepted():
            with Native(self.s.nodes[1]) as client:
                member = {"group": group, "member": "m", "topics": topics, "rebalance_timeout_ms": 600000}
                return not client.ask("consumer_heartbeat", **member, **values).errors()

        wait_until(f"a heartbeat of {group} is accepted", accepted, LIMIT_S, 0.2)

    def look(self, name):
        b = self.b
        check(b.js("document.documentElement.scrollWidth <= innerWidth"), f"{name} is wider than the screen")
        b.check_log()
        if self.screenshots:
            image = b.execute_cdp_cmd("Page.captureScreenshot", {})["data"]
            (self.screenshots / f"{name}.png").write_bytes(base64.b64decode(image))

    def offsets(self):
        return [p["committed"] for p in sorted(self.s.api("groups/charges")["offsets"], key=lambda p: p["partition"])]

    def is_ready(self):
        return self.b.js("!document.querySelector('dialog .go').disabled")

    def overview_prefers_watched_groups(self):
        self.s.commit("another", self.topic, [0, 0])  # as far behind, and first by its name
        self.b.visit("")
        self.b.shows("Highest lag of watched groups", "charges", where=".figures")
        self.look("overview")

    def dead_letters_are_a_link(self):
        b = self.b
        self.s.run("group retries refunds on --from earliest")
        self.s.commit("refunds", self.topic, [5, 5])
        self.s.run(
            "produce refunds.failed -H failed_at=payments/0/3 -H failure_final=1 -H failure_reason=declined", stdin="v"
        )
        b.visit("groups")
        b.shows("Stalled watched", "muted", "Dead letters")
        wait_until("the list has a link", lambda: b.text("a[href$='refunds/dead']") == "1", LIMIT_S, 0.2)
        self.look("groups")
        b.visit("groups/refunds")
        b.press("Open dead letters")
        b.shows("Dead letters of refunds", "1 dead letter", "declined")
        self.look("dead-letters")
        b.press("payments/0/3")
        b.shows("Partition 0, offset 3", "card-0-3", where="section")

    def opened_record_has_a_url(self):
        b = self.b
        b.visit("groups/charges")
        b.shows("payments/1 has been stalled")
        self.look("stalled")
        b.press("Show record")
        b.shows("Partition 1, offset 2", MARKUP, where="section")
        b.visit("topics/payments?key=card-0-4")
        b.js("document.querySelector('tbody button').click()")
        b.refresh()
        b.shows("Partition 0, offset 4", "card-0-4", where="section")
        self.look("record")
        b.press("Close")
        check("record=" not in b.current_url, "the closed record is still in the address")
        b.visit("topics/payments?key=none&record=0/99")
        b.shows("does not exist", where="section")

    def one_record_is_skipped(self):
        b = self.b
        b.visit("groups/charges")
        b.press("Skip record")
        b.shows("1 record, at offset 2", MARKUP, "Stop its 1 member first", where="dialog")
        check(not self.is_ready(), "the record can be skipped beside a running member")
        self.heartbeat("charges", epoch=-1)
        b.shows("To confirm", "--topic payments:1 --to-offset 3", where="dialog")
        self.look("skip")
        b.fill("To confirm", "charges", enter=True)
        b.shows("Skipped offset 2 of payments/1")
        same("the offsets", self.offsets(), [5, 3])

    def skip_is_refused_after_a_commit(self):
        b = self.b
        b.shows("Lag: 2 offsets", "Status: Stopped")
        self.look("stopped")
        b.press("Skip record")
        b.shows("1 record, at offset 3", where="dialog")
        self.s.commit("charges", self.topic, [5, 1])
        b.fill("To confirm", "charges", enter=True)
        b.shows("no longer at offset 3", where="dialog")
        same("the offsets", self.offsets(), [5, 1])
        b.keys(Keys.ESCAPE)

    def rewind_must_be_chosen_and_confirmed(self):
        b = self.b
        b.press("Reset offsets")
        b.shows("payments", where="dialog")
        same("the choices", b.js("[...document.querySelectorAll('dialog select')].map(e => e.value)"), ["", ""])
        check(not self.is_ready(), "a reset is ready before anything was chosen")
        self.look("reset")
        b.fill("Topic", "payments")
        b.fill("Reset to", "Earliest")
        b.shows("Reprocessed Up to 6 records", "To confirm", where="dialog")
        check(not self.is_ready(), "a rewind is ready without a confirmation")
        b.fill("To confirm", "charges", enter=True)
        b.shows("Reset the offsets")
        same("the offsets", self.offsets(), [0, 0])

    def slow_topic_has_a_rate(self):
        """Whenever the node's last sample was, a record that has just been written counts."""
        self.s.run("topic create slow --partitions 1")
        self.s.run("produce slow", stdin="first")
        (topic,) = self.s.api("activity/topics?name=slow")["topics"]
        may_have_aged_out = time.time() * 1000 - topic["newest_ms"] > SAMPLE_MS
        check(topic["records_per_s"] != 0 or may_have_aged_out, f"the topic looks idle: {topic}")

        def shown():
            self.s.run("produce slow", stdin="next")
            return re.search(r"In: (0\.[1-9]|[1-9])", self.b.text())

        self.b.visit("topics/slow")
        wait_until("the page shows a rate", shown, LIMIT_S, 1)

    def open_transaction_is_named(self):
        self.s.commit("charges", self.topic, [5, 5])
        self.heartbeat("charges")
        self.b.visit("groups/charges")
        with Native(self.s.nodes[1]) as producer:
            producer.begin_transaction("settlement", "payments")
            self.b.shows("Status: Stalled", "payments/0 waits for the transaction settlement, which has been open for")
        check("has been stalled" not in self.b.text(), "the page blames the member")
        self.look("transaction")
        self.s.run("group lag charges", says='payments/0 waits for the transaction "settlement"')
        self.b.press("settlement")
        self.b.shows("Transactional ID", "settlement Ongoing")

    def first_record_is_skipped_without_a_commit(self):
        b, s = self.b, self.s
        s.run("topic create orders --partitions 1")
        s.run("config alter group.new.lag.objective.seconds=2 group.new.consumer.session.timeout.ms=1800000")
        self.heartbeat("new", topics="orders")
        s.run("group lag new")  # only records that arrive after the first evaluation count
        s.write("orders", [{"value": "poison"}, {"value": "paid"}])
        b.visit("groups/new")
        b.shows("orders/0 has been stalled", "without a commit")
        b.press("Show record")
        b.shows("Partition 0, offset 0", "poison", where="section")
        b.visit("groups/new")
        b.press("Skip record")
        b.shows("Choose where its consumers start", where="dialog")
        b.fill("auto.offset.reset", "latest")
        b.shows("Their position is not known", where="dialog")
        check(not self.is_ready(), "a record can be skipped at an unknown position")
        b.keys(Keys.UP)  # to "earliest"
        b.shows("1 record, at offset 0", "poison", "Stop its 1 member first", where="dialog")
        self.heartbeat("new", topics="orders", epoch=-1)
        b.shows("To confirm", "--topic orders:0 --to-offset 1", where="dialog")
        self.look("skip-first")
        b.fill("To confirm", "new", enter=True)
        b.shows("Skipped offset 0 of orders/0")
        same("the offsets", [p["committed"] for p in s.api("groups/new")["offsets"]], [1])

    def held_partitions_are_named(self):
        s = self.s
        s.run("topic alter orders --partitions 2 --keep-order --group new")
        s.write("orders", [{"value": "held"}], "--partition 1")
        s.commit("new", s.api("topics/orders")["id"], [1, 0])
        for command in "lag", "describe":
            s.run(f"group {command} new", says="The partitions of orders from 1 on are held")
        self.b.visit("groups/new")
        self.b.shows("The partitions of orders from 1 on are held")

    def records_are_current(self):
        """The tab follows what is produced, and does not call a transaction's marker a record."""
        b, s = self.b, self.s
        s.run("topic create ledger --partitions 1")
        with Native(s.nodes[1]) as producer:
            producer.begin_transaction("booking", "ledger")
        s.run("txn abort booking")
        b.visit("topics/ledger")
        b.shows("Up to 2 records", "0 found. Scanned all 2 offsets")
        for page, found in ("topics/ledger", "1 found"), ("topics/ledger?key=k", "2 found"):
            b.visit(page)
            b.press("Produce…")
            b.shows("Produce a record")
            b.fill("Key", "k")
            b.submit()
            b.shows("Produced to", found)
        s.write("ledger", [{"key": "k", "value": "from elsewhere"}])
        b.shows("Newer records have arrived")
        b.press("Search again")
        b.shows("from elsewhere")

    def stall_on_a_quiet_topic_is_on_the_overview(self):
        """The group has committed too rarely for a warning, which would take 60 times the tolerance."""
        s = self.s
        s.run("topic create refunds --partitions 1")
        s.run("config alter group.lag.tolerance.seconds=3 group.quiet.consumer.session.timeout.ms=1800000")
        s.commit("quiet", s.api("topics/refunds")["id"], [0])
        self.heartbeat("quiet", topics="refunds")
        s.write("refunds", [{"value": "poison"}])
        self.b.visit("")
        self.b.shows('note: Consumer group "quiet" has been stalled', "at offset 0 of refunds/0")
        self.look("quiet")


STEPS = [
    Incident.overview_prefers_watched_groups,
    Incident.dead_letters_are_a_link,
    Incident.opened_record_has_a_url,
    Incident.one_record_is_skipped,
    Incident.skip_is_refused_after_a_commit,
    Incident.rewind_must_be_chosen_and_confirmed,
    Incident.slow_topic_has_a_rate,
    Incident.open_transaction_is_named,
    Incident.first_record_is_skipped_without_a_commit,
    Incident.held_partitions_are_named,
    Incident.records_are_current,
    Incident.stall_on_a_quiet_topic_is_on_the_overview,
]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build_dir")
    parser.add_argument("--screenshots", type=Path, metavar="DIR")
    args = parser.parse_args()
    if args.screenshots:
        args.screenshots.mkdir(parents=True, exist_ok=True)
    with Scene(args.build_dir, nodes=1) as scene:
        scene.begin()
        with Browser(scene) as browser:
            browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", SCREEN)
            incident = Incident(scene, browser, args.screenshots)
            for step in STEPS:
                say(step.__name__)
                step(incident)
    say("ok")


if __name__ == "__main__":
    main()
