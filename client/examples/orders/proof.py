#!/usr/bin/env python3
"""Proves that no order is lost, that customers paid exactly for what was shipped, and that no stock was sold twice. It
shares no code with the services. Run it in their directory when they have caught up. Exit status 1: something is wrong."""
import hmac
import json
import sqlite3
import subprocess
import sys
from collections import Counter, defaultdict

wrong = defaultdict(list)


def expect(what, subject, have, want):
    if have != want:
        wrong[what].append(f"{subject} has {have} instead of {want}")


def select(path, statement):
    return sqlite3.connect(f"file:{path}?mode=ro", uri=True).execute(statement).fetchall()


def read_orders():
    orders = {}
    for line in map(json.loads, open("customers.sent")):
        if line["path"] == "/orders":
            digits = hmac.digest(line["body"]["customer"].encode(), line["key"].encode(), "sha256").hex()
            orders.setdefault("ord_" + digits[:24], line["body"])
    return orders


def read_stories():
    """Order id -> its events, in the order of each partition."""
    stories = defaultdict(list)
    for topic in "orders.events", "orders.commands", "orders.sagas", "payments.requests", "payments.results":
        output = subprocess.check_output(["cairn", "consume", "--topic", topic, "--json", "--timeout=60s"])
        for record in map(json.loads, output.splitlines()):
            event = json.loads(record["value"])
            expect("fields", event["id"], set(event),
                   {"id", "type", "version", "time", "source", "correlation_id", "data"})
            event["trace"] = next(h["value"] for h in record["headers"] if h["key"] == "traceparent").split("-")[1]
            stories[event["correlation_id"]].append(event)
    return stories


def read_outcomes():
    """Order id -> the types of its records in orders.outcomes."""
    outcomes = defaultdict(list)
    output = subprocess.check_output(["cairn", "consume", "--topic", "orders.outcomes", "--json", "--timeout=60s"])
    for record in map(json.loads, output.splitlines()):
        headers = {h["key"]: h["value"] for h in record["headers"]}
        early_ms = max(0, int(headers.get("scheduled_for", 0)) - record["timestamp_ms"])
        expect("milliseconds by which an order expired early", record["key"], early_ms, 0)
        outcomes[record["key"]].append(json.loads(record["value"])["type"])
    return outcomes


def check_expiry(name, story, outcomes):
    types = {e["type"] for e in story}
    expect("outcomes of an order", name, len(outcomes), int("stock.reserved" in types))
    expect("confirmed because it was paid first", name, "order.confirmed" in types, outcomes[:1] == ["order.paid"])
    if "stock.reserved" in types and "order.pay_requested" not in types:
        expect("unpaid orders that expire", name, outcomes, ["order.expired"])


def check_order(name, order, story, money, parcels, messages):
    """Returns how it ended."""
    types = Counter(e["type"] for e in story)
    confirmed, cancelled, price = "order.confirmed" in types, "order.cancelled" in types, order["quantity"] * 1250
    late = cancelled and ("charge", price) in money
    expect("confirmed or cancelled", name, confirmed + cancelled, 1)
    expect("charges and refunds", name, money, [("charge", price)] * (confirmed or late) + [("refund", price)] * late)
    expect("parcels", name, parcels, [(order["sku"], order["quantity"])] * confirmed)
    # Only the coordinator writes in transactions. The expiry service may repeat a command.
    expect("refund commands", name, types["refund"] if order["flow"] == "saga" else "refund" in types, late)
    for kind, count in ("placed", 1), ("confirmed", confirmed), ("cancelled", cancelled), ("refunded", late):
        expect(f"messages that it is {kind}", name, messages[f"{name}:order.{kind}"], count)
    steps = Counter(e["type"] for e in story if e["source"] == "coordinator")
    expect("steps that the coordinator took twice", name, [step for step in steps if steps[step] > 1], [])
    expect("traces", name, {e["trace"] for e in story}, {e["trace"] for e in story if e["source"] == "checkout"})
    return "confirmed" if confirmed else "charged late and refunded" if late else \
        "sold out" if "stock.refused" in types else "expired" if "order.expired" in types else \
        "declined or cancelled" if cancelled else "lost"


def main():
    orders, stories, outcomes = read_orders(), read_stories(), read_outcomes()
    money, parcels, shipped, ends = defaultdict(list), defaultdict(list), Counter(), defaultdict(Counter)
    at_gateway = 0
    succeeded = "SELECT payment_id, kind, amount, fee FROM entries WHERE status = 'succeeded' ORDER BY id"
    for name, kind, amount, fee in select("gateway-eu.db", succeeded):
        money[name].append((kind, amount))
        at_gateway += (amount if kind == "charge" else -amount) - fee
    for parcel in map(json.loads, open("warehouse.jsonl")):
        parcels[parcel["id"]].append((parcel["sku"], parcel["quantity"]))
        shipped[parcel["sku"]] += parcel["quantity"]
    messages = Counter(json.loads(line)["id"] for line in open("notification.jsonl"))
    expect("orders that nobody placed", "the shop", (money.keys() | parcels.keys()) - orders.keys(), set())
    for name, order in orders.items():
        ends[order["flow"]][check_order(name, order, stories[name], money[name], parcels[name], messages)] += 1
        if order["flow"] == "pay_later":
            check_expiry(name, stories[name], outcomes[name])
    for sku, initial, available in select("inventory.db", "SELECT * FROM stock"):
        expect("stock that is left or shipped", sku, max(available, 0) + shipped[sku], initial)
    expect("orders and revenue", "analytics", select("analytics.db", "SELECT sum(placed), sum(revenue) FROM sales"),
           [(len(orders), 1250 * shipped.total())])
    [(in_ledger,)] = select("ledger.db", "SELECT coalesce(sum(cents), 0) FROM entries WHERE account = 'gateway'")
    expect("cents", "the ledger", in_ledger, at_gateway)

    for flow, count in ends.items():
        print(f"{flow}: {count.total()} orders = " + " + ".join(f"{n} {end}" for end, n in count.most_common()))
    versions = Counter(story[0]["version"] for story in stories.values() if story)
    print(f"{sum(count['lost'] for count in ends.values())} lost orders; {abs(in_ledger - at_gateway)} cents of difference; "
          f"{versions[1]} orders of version 1 and {versions[2]} of version 2")
    for what, cases in wrong.items():
        print(f"WRONG: {what}: {len(cases)}, for example {cases[0]}")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
