#!/usr/bin/env python3
"""Proves that the log has the events of each committed invoice once, no others, and all in commit order. It shares no code
with the relay. It learns the order from a replication slot of its own, "proof", with another decoder."""
import itertools
import json
import os
import re
import subprocess
import sys


def output(*command):
    return subprocess.check_output(command, text=True).splitlines()


def query(statement):
    return output("psql", "-XAtc", statement, os.environ["CAIRN_POSTGRES"])


invoices = [row.split("|") for row in query("SELECT id, cents FROM invoices")]
expected = {f"{name}:invoice.created" for name, _ in invoices} | \
    {f"{name}:invoice.needs_approval" for name, cents in invoices if int(cents) >= 9000}
committed = re.findall(r"^table public.outbox: INSERT: id\[bigint\]:(\d+) .* event\[json\]:'(.*)'$",
                       "\n".join(query("SELECT data FROM pg_logical_slot_peek_changes('proof', NULL, NULL)")), re.M)
published = output("cairn", "consume", "--topic", "outbox.events", "--timeout=60s")

ids = {json.loads(event)["id"] for event in published}
in_order = published == [event for _, event in committed]
rows = [int(row) for row, _ in committed]
late = sum(row < highest for row, highest in zip(rows, itertools.accumulate(rows, max)))
print(f"{len(invoices)} invoices, {len(published)} events: {len(expected - ids)} lost, {len(published) - len(ids)} twice, "
      f"{len(ids - expected)} without a row, {'all' if in_order else 'NOT'} in commit order")
print(f"{late} of them committed after a higher id: a relay that reads 'id > last' could have missed them")
sys.exit(0 if expected and ids == expected and len(published) == len(ids) and in_order else 1)
