#!/usr/bin/env python3
"""Proves that every payment was charged once, declined, or is dead with its reason, and that ledger and gateways agree to
the cent. It shares no code with the services and asks none of them. It reads the sender's list, the gateways' books, the
ledger's file and the log. Run it in their directory when they have caught up. Exit status 1: something is wrong."""
import argparse
import glob
import hmac
import json
import os
import sqlite3
import subprocess
import sys
import time
from collections import Counter, defaultdict

problems = defaultdict(list)


def require(condition, problem, example):
    if not condition:
        problems[problem].append(example)


def lines(path):
    with open(path) as file:
        return [json.loads(line) for line in file]


def rows(path, table):
    db = sqlite3.connect(f"file:{path}?mode=ro", uri=True)
    db.row_factory = sqlite3.Row
    return [dict(row, file=path) for row in db.execute(f"SELECT * FROM {table}")]


def read_topic(name, prefix="payments."):
    """(partition, offset) -> the event, with the record's headers."""
    out = subprocess.check_output(["cairn", "consume", "--topic", prefix + name, "--json", "--timeout=60s"])
    return {(r["partition"], r["offset"]): dict(json.loads(r["value"]),
                                                headers={h["key"]: h["value"] for h in r.get("headers", [])})
            for r in map(json.loads, out.splitlines())}


def read_wishes():
    """What customers have asked for: payment id -> terms, and the ids of the refunds."""
    sent = lines("customers.sent")
    asked = [(line["key"], line["body"]) for line in sent if line["path"] == "/payments"]
    now = time.strftime("%Y-%m", time.gmtime())
    months = [f"{year}-{month:02}" for year in range(2000, 2200) for month in range(1, 13)]
    for name, terms in {e["correlation_id"]: e["data"] for e in read_topic("subscriptions").values()}.items():
        asked += [(f"{name}:{m}", terms)
                  for m in months if terms["first_month"] <= m <= min(now, terms.get("last_month", now))]
    return ({"pay_" + hmac.digest(terms["merchant"].encode(), key.encode(), "sha256").hex()[:24]: terms
             for key, terms in asked},
            {line["path"].split("/")[2] for line in sent if line["path"].startswith("/refunds/")})


def check_dead_letters(log):
    """Returns (group, event id) of all of them."""
    topics = subprocess.check_output(["cairn", "topic", "list", "--timeout=60s"], text=True).split()
    letters = [letter for name in topics if name.startswith("dlq.") for letter in read_topic(name, "").values()]
    for letter in letters:
        h = letter["headers"]
        original = log[h["original_topic"].split(".")[1]].get((int(h["original_partition"]), int(h["original_offset"])), {})
        require(h["failure_reason"] and original.get("id") == letter["id"], "dead letter without reason or origin",
                letter["id"])
    return {(letter["headers"]["group"].split("-")[0], letter["id"]) for letter in letters}


def check_payments(payments, refunds, books, log, dead):
    """Returns (payment id, kind) of what the gateways did."""
    facts, ends = Counter(), Counter()
    for entry in books:
        pid, terms = entry["payment_id"], payments.get(entry["payment_id"], {})
        require(all(entry[k] == terms.get(k) for k in ("amount", "currency")), "nobody asked for this amount", pid)
        require((entry["currency"] == "USD") == (entry["file"] == "gateway-us.db"), "at the wrong gateway", pid)
        kind = "charged" if entry["kind"] == "charge" else "refunded"
        facts[pid, kind if entry["status"] == "succeeded" else entry["status"]] += 1
    in_log = {e["id"] for e in log["requests"].values()}
    for pid in payments:
        charged, declined, refunded = (facts[pid, kind] for kind in ("charged", "declined", "refunded"))
        is_dead = ("adapter", f"{pid}:payment.requested") in dead
        end = "charged" if charged else "declined" if declined else "dead" if is_dead else "lost"
        ends.update({end: 1, "twice": int(charged > 1), "refunded": refunded})
        require(f"{pid}:payment.requested" in in_log, "sent, but not in the log", pid)
        require(end != "lost", "lost: not charged, not declined, not dead", pid)
        require(charged <= 1, "charged twice", pid)
        require(not (charged and declined), "charged and declined", pid)
        require(refunded == (charged > 0 and pid in refunds), "refunded too often, or not at all", pid)
    print(f"{len(payments)} payments = {ends['charged']} charged + {ends['declined']} declined + {ends['dead']} dead + "
          f"{ends['lost']} lost; {ends['twice']} double charges; {ends['refunded']} refunds")
    return set(facts)


def check_same(what, have, want):
    have, want = Counter(have), Counter(want)
    problems[f"{what}: missing"] += want - have
    problems[f"{what}: twice, or without a cause"] += have - want


def check_ledger(payments, books, log, facts):
    events = rows("ledger.db", "events")
    check_same("ledger events", ((e["payment_id"], e["kind"])
                                 for e in events if e["kind"] in ("charged", "declined", "refunded")), facts)
    for e in events:
        source = log["results"].get((e["source_partition"], e["source_offset"]), {})
        require(source.get("id") == e["event_id"], "ledger event that is not at its offset in the log", e["event_id"])
    have, want = Counter(), Counter()
    known = {(e["payment_id"], e["kind"]) for e in events}
    for e in rows("ledger.db", "entries"):
        require((e["payment_id"], e["kind"]) in known, "ledger entry that did not come through the log", e["payment_id"])
        have[e["currency"], e["account"], e["payment_id"]] += e["cents"]
    for e in (e for e in books if e["status"] == "succeeded"):
        cents = e["amount"] if e["kind"] == "charge" else -e["amount"]
        merchant = "merchant:" + payments.get(e["payment_id"], {}).get("merchant", "")
        for account, change in ("gateway", cents - e["fee"]), ("fees", e["fee"]), (merchant, -cents):
            want[e["currency"], account, e["payment_id"]] += change
    # Payment by payment, so that two mistakes cannot cancel out.
    wrong = [key for key in have.keys() | want.keys() if have[key] != want[key]]
    problems["ledger and gateway differ"] += wrong
    for currency in sorted({key[0] for key in want}):
        ours, theirs = (sum(v for k, v in sums.items() if k[:2] == (currency, "gateway")) for sums in (have, want))
        print(f"{currency}: the ledger has {ours} cents, the gateway {theirs}; "
              f"{sum(abs(have[k] - want[k]) for k in wrong if k[:2] == (currency, 'gateway'))} cents of difference")
    sources = Counter(e["source"] for e in events)
    print(f"first in the ledger: {sources['adapter']} answers, {sources['api']} webhooks, {sources['reconcile']} from "
          f"reconciliation; {len(log['results']) - len(events)} repeats ignored")
    problems["reconciliation raised an alert"] += [e["data"]
                                                   for e in log["alerts"].values() if e["source"] == "reconcile"]


def expected_warnings(log):
    times = defaultdict(dict)
    for _, e in sorted(log["requests"].items()):
        own = times[e["data"]["customer"]]
        if e["type"] == "payment.requested" and e["id"] not in own:
            own[e["id"]] = e["time"]
            if sum(t > e["time"] - 60000 for t in own.values()) > 20:
                yield f"{e['data']['customer']}:{e['time'] // 86400000}:fraud.suspected"


def check_consumers(payments, log, facts, dead):
    results, warnings = {f"{pid}:payment.{kind}" for pid, kind in facts}, set(expected_warnings(log))
    ids = {name: [line["id"] for line in lines(f"{name}.jsonl")] for name in ("email", "push", "merchants", "audit")}
    check_same("e-mails", ids["email"], results | warnings)
    check_same("push messages", ids["push"], results)
    check_same("webhooks", set(ids["merchants"]) | {name for group, name in dead if group == "webhooks"}, results)
    check_same("audit lines", ids["audit"],
               (f"payments.{t}/{p}/{o}" for t in ("requests", "results", "alerts") for p, o in log[t]))
    shown = subprocess.check_output(["psql", "-XAtc", "TABLE dashboard", os.environ["CAIRN_POSTGRES"]], text=True)
    shown = {line.split("|")[0]: line.split("|")[1:] for line in shown.split()}
    for currency in {terms["currency"] for terms in payments.values()}:
        own = {pid: terms["amount"] for pid, terms in payments.items() if terms["currency"] == currency}
        charged, refunded = ([own[pid] for pid in own if (pid, kind) in facts] for kind in ("charged", "refunded"))
        revenue, conversion = shown.get(currency, (-1, -1))
        require(int(revenue) == sum(charged) - sum(refunded) and abs(float(conversion) - 100 * len(charged) / len(own)) < 0.06,
                "the dashboard is wrong", currency)
    print(f"{len(ids['email'])} e-mails ({len(warnings)} fraud warnings), {len(ids['push'])} push messages, "
          f"{len(ids['merchants'])} webhooks, {len(ids['audit'])} audit lines")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only-money", action="store_true", help="do not check e-mails and the other consumers")
    arguments = parser.parse_args()
    payments, refunds = read_wishes()
    books = [entry for path in glob.glob("gateway-*.db") for entry in rows(path, "entries")]
    log = {name: read_topic(name) for name in ("requests", "results", "alerts")}
    require(payments and books, "there is nothing to prove", os.getcwd())
    dead = check_dead_letters(log)
    facts = check_payments(payments, refunds, books, log, dead)
    check_ledger(payments, books, log, facts)
    if not arguments.only_money:
        check_consumers(payments, log, facts, dead)
    for problem, examples in problems.items():
        if examples:
            print(f"WRONG: {problem}: {len(examples)}, for example {examples[0]}")
    return 1 if any(problems.values()) else 0


if __name__ == "__main__":
    sys.exit(main())
