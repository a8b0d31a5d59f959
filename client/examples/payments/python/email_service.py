"""Writes one e-mail for each result and each fraud warning to email.jsonl."""
from events import RESULTS, Journal, batches, parser_for

arguments = parser_for("email", __doc__).parse_args()
mails = Journal("email.jsonl")

for batch in batches(arguments, ["payments.results", "payments.alerts"]):
    for _, event in batch:
        if event["type"] in RESULTS:
            text = "Your payment of %d.%02d %s was %s." % (*divmod(event["data"]["amount"], 100),
                                                           event["data"]["currency"],
                                                           event["type"].removeprefix("payment."))
        elif event["type"] == "fraud.suspected":
            text = "We saw unusually many payments. Were they yours?"
        else:
            continue
        # The event id decides, not the offset: the same result comes from several sources, and again in a replay.
        mails.add(id=event["id"], to=event["data"]["customer"], text=text)
    mails.sync()
