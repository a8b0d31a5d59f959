"""Tells merchants the results of their payments, with a signature: at least once.

This is an ordinary group, which any Kafka client can be. It reports a failure, and the cluster brings the record back later.
Unlike in the share group of webhooks.c, later results of the same customer do not wait for it."""
import concurrent.futures
import hmac
import http.client
import os
import time
import urllib.parse
import urllib.request

from events import RESULTS, Journal, Writer, batches, parser_for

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


def deliver(record, event):
    """Returns None, or why it has failed."""
    try:
        return post(event["data"]["merchant"], record.value())
    except (OSError, http.client.HTTPException) as error:
        return f"the merchant does not accept the webhook: {error}"


with concurrent.futures.ThreadPoolExecutor(16) as pool:
    for batch in batches(arguments, ["payments.results", f"{arguments.group}.retry"]):
        jobs = {event["id"]: (record, event) for record, event in batch
                if event["type"] in RESULTS and event["id"] not in delivered.ids}.values()
        for (record, event), reason in zip(jobs, pool.map(lambda job: deliver(*job), jobs)):
            if reason:
                failure = [("failed_at", f"{record.topic()}/{record.partition()}/{record.offset()}"), ("failure_reason", reason)]
                writer.write(f"{arguments.group}.failed", record.key(), record.value(), (record.headers() or []) + failure)
            else:
                delivered.add(id=event["id"])
        delivered.sync()
