"""Tells merchants the results of their payments, with a signature: at least once, and in order for each customer."""
import collections
import concurrent.futures
import hmac
import http.client
import os
import random
import time
import urllib.parse
import urllib.request

from events import RESULTS, Journal, Writer, batches, parser_for

ATTEMPTS = 10
BATCH_S = 120  # retries end after this time, well before the group would give up on this member

parser = parser_for("webhooks", __doc__)
parser.add_argument("--url", required=True, help="of the merchants")
arguments = parser.parse_args()
if "CAIRN_WEBHOOK_SECRET" not in os.environ:
    parser.error("set CAIRN_WEBHOOK_SECRET: each merchant's secret is made from it")
writer, delivered = Writer(arguments), Journal("webhooks.jsonl")


def post(merchant, body):
    secret = hmac.digest(os.environb[b"CAIRN_WEBHOOK_SECRET"], merchant.encode(), "sha256").hex().encode()
    now = int(time.time())
    signature = hmac.digest(secret, b"%d.%s" % (now, body), "sha256").hex()
    request = urllib.request.Request(f"{arguments.url}/{urllib.parse.quote(merchant, safe='')}", body,
                                     {"Content-Type": "application/json", "Signature": f"t={now},v1={signature}"})
    urllib.request.urlopen(request, timeout=3).close()


def deliver(record, event, deadline):
    """Returns None, or why it has given up."""
    reason = "other webhooks have used up the time"
    for attempt in range(ATTEMPTS):
        if time.monotonic() > deadline:
            break
        try:
            return post(event["data"]["merchant"], record.value())
        except (OSError, http.client.HTTPException) as error:
            reason = f"the merchant does not accept the webhook: {error}"
            time.sleep(0.1 * 2 ** min(attempt, 6) * random.uniform(1, 1.5))
    return reason


def dead_letter(record, reason):
    facts = {"reason": reason, "group": arguments.group, "topic": record.topic(), "partition": record.partition(),
             "offset": record.offset()}
    writer.write("payments.dead-letters", record.key(), record.value(),
                 (record.headers() or []) + [(f"dead.{name}", str(value)) for name, value in facts.items()])


with concurrent.futures.ThreadPoolExecutor(16) as pool:
    for batch in batches(arguments, ["payments.results"]):
        lanes, end = collections.defaultdict(dict), time.monotonic() + BATCH_S
        for record, event in batch:
            if event["type"] in RESULTS and event["id"] not in delivered.ids:
                lanes[record.key()].setdefault(event["id"], (record, event))
        for outcomes in pool.map(lambda lane: [(*job, deliver(*job, end)) for job in lane.values()], lanes.values()):
            for record, event, reason in outcomes:
                if reason:
                    dead_letter(record, reason)
                else:
                    delivered.add(id=event["id"])
        delivered.sync()
