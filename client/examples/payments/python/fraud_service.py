"""Reports customers with too many payments in a minute, by the times of the events. ../fraud.c explains the rule."""
import json
import sqlite3
import time

from events import Writer, batches, parser_for

parser = parser_for("fraud", __doc__)
parser.add_argument("--per-minute", type=int, default=20, help="more payments of a customer than this are suspicious")
arguments = parser.parse_args()
writer = Writer(arguments)
db = sqlite3.connect(f"{arguments.group}.db")
db.executescript("""PRAGMA journal_mode = WAL;
    CREATE TABLE IF NOT EXISTS seen (payment_id PRIMARY KEY, customer, time_ms);
    CREATE INDEX IF NOT EXISTS by_customer ON seen (customer, time_ms)""")


def check(record, event):
    payment_id, customer = event["correlation_id"], event["data"]["customer"]
    db.execute("INSERT OR IGNORE INTO seen VALUES (?, ?, ?)", (payment_id, customer, event["time"]))
    time_ms, payments = db.execute("""SELECT this.time_ms, count(*) FROM seen this JOIN seen earlier
        ON earlier.customer = this.customer AND earlier.rowid <= this.rowid AND earlier.time_ms > this.time_ms - 60000
        WHERE this.payment_id = ?""", (payment_id,)).fetchone()
    if payments > arguments.per_minute:
        incident = f"{customer[:70]}:{time_ms // 86400000}"
        alert = {"id": f"{incident}:fraud.suspected", "type": "fraud.suspected", "version": 1,
                 "time": int(time.time() * 1000), "source": "fraud", "correlation_id": incident,
                 "data": {"customer": customer, "time_ms": time_ms, "payments": payments}}
        writer.write("payments.alerts", customer, json.dumps(alert), record.headers() or [])


for batch in batches(arguments, ["payments.requests"]):
    with db:
        for record, event in batch:
            if event["type"] == "payment.requested":
                check(record, event)
