"""Proves that the table has each committed payment once, with all its fields, and no other rows. It compares the table
with the producer's journal, so it finds mistakes of Cairn as well as those of the sink."""

import json
import subprocess
import sys
from collections import Counter
from datetime import UTC, date, datetime, timedelta
from pathlib import Path
from typing import Any

from revenue import cents_per_day, print_revenue, read_payments

EPOCH = datetime(1970, 1, 1, tzinfo=UTC)


def journal(committed: bool) -> dict[str, dict[str, Any]]:
    """The payments with this outcome by id, in the form of rows."""
    transactions = [json.loads(line) for line in Path("payments.journal").read_text().splitlines()]
    return {
        payment["id"]: payment | {"charged_at": EPOCH + timedelta(milliseconds=payment["charged_at"])}
        for transaction in transactions
        if transaction["committed"] == committed
        for payment in transaction["payments"]
    }


def ids_in_log() -> set[str]:
    command = ["cairn", "consume", "--topic=payments.charged", "--uncommitted", "--timeout=60s"]
    return {json.loads(line)["payload"]["id"] for line in subprocess.check_output(command).splitlines()}


def main() -> int:
    committed, aborted, table = journal(True), journal(False), read_payments()
    rows = [{name: value for name, value in row.items() if value is not None} for row in table.to_pylist()]
    copies = Counter(row["id"] for row in rows)
    revenue = cents_per_day(table)
    expected: Counter[date] = Counter()
    for payment in committed.values():
        expected[payment["charged_at"].date()] += payment["cents"]
    mistakes = {
        "lost": len(committed.keys() - copies.keys()),
        "twice": sum(count > 1 for count in copies.values()),
        "not committed": len(copies.keys() - committed.keys()),
        "with wrong or missing fields": sum(row != committed.get(row["id"], row) for row in rows),
        "days with a wrong revenue": sum(revenue.get(day) != expected.get(day) for day in {*revenue, *expected}),
    }
    # Without any one of these, the run has not shown what it claims.
    cases = {
        "committed without the new field": sum("method" not in payment for payment in committed.values()),
        "committed with it": sum("method" in payment for payment in committed.values()),
        "aborted in the log": len(aborted.keys() & ids_in_log()),
    }
    print_revenue(revenue)
    print("Payments: " + ", ".join(f"{count} {what}" for what, count in cases.items()))
    print(f"{len(rows)} rows: " + ", ".join(f"{count} {what}" for what, count in mistakes.items()))
    wrong = [f"{count} {what}" for what, count in mistakes.items() if count > 0]
    wrong += [f"no payment was {what}" for what, count in cases.items() if count == 0]
    for line in wrong:
        print("WRONG:", line)
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
