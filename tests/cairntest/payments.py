"""Card payments with the variety of real ones, for tests whose results depend on how well records compress."""

import datetime
import json
import random
import string
import uuid

MARKETS = [("US", "USD")] * 4 + [("DE", "EUR"), ("NL", "EUR"), ("GB", "GBP"), ("BR", "BRL"), ("IN", "INR")]


def payments(count):
    """Always the same ones. Each has two random UUIDs, one of two million customers, and one of 20,000 merchants."""
    r = random.Random(7)

    def name():
        return "".join(r.choices(string.ascii_lowercase, k=r.randint(4, 10))).title()

    merchants = [
        (f"mer_{r.getrandbits(40):010x}", f"{name()} {name()}", r.randrange(4000, 8000), *r.choice(MARKETS))
        for _ in range(20_000)
    ]
    now = datetime.datetime(2027, 1, 1, tzinfo=datetime.UTC)
    for _ in range(count):
        now += datetime.timedelta(seconds=r.expovariate(2000))
        merchant, merchant_name, category, country, currency = merchants[int(len(merchants) * r.random() ** 4)]
        yield {
            "id": str(uuid.UUID(int=r.getrandbits(128), version=4)),
            "order_id": str(uuid.UUID(int=r.getrandbits(128), version=4)),
            "created_at": now.isoformat(timespec="milliseconds"),
            "customer_id": f"cus_{r.randrange(2_000_000):08}",
            "merchant_id": merchant,
            "merchant_name": merchant_name,
            "merchant_category": category,
            "amount": int(r.lognormvariate(8, 1.2)),
            "currency": currency,
            "country": country,
            "status": r.choices(("authorized", "settled", "declined", "reversed"), (55, 38, 6, 1))[0],
            "channel": r.choice(("web", "app", "terminal")),
            "card_network": r.choices(("visa", "mastercard", "amex"), (6, 3, 1))[0],
            "card_last4": f"{r.randrange(10_000):04}",
            "risk_score": r.randrange(100),
        }


def as_json(payment):
    return json.dumps(payment, separators=(",", ":")).encode()
