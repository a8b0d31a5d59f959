"""Replays six hours into a corrected fraud check, with the commands of the README. Nobody gets a second e-mail."""
import time

from helpers import TestStage, equal, readme_block, system

HOUR_MS = 3600000


def payments(customer, hours_ago, count, apart_ms):
    age_ms = hours_ago * HOUR_MS + int(time.time() * 1000) % HOUR_MS - HOUR_MS // 2  # at half past: never at midnight
    return [(f"{customer}{i}", age_ms - i * apart_ms,
             {"payment_id": f"{customer}{i}", "customer": customer, "merchant": "m", "amount": 100,
              "currency": "EUR"}) for i in range(count)]


def warned(s, group):
    s.await_groups(group, "email")
    return sorted(mail["to"] for mail in s.lines("email.jsonl"))


with TestStage() as stage:
    stage.start_cluster(system.TOPICS, nodes=1)
    system.publish(stage, "payments.requests", "payment.requested",
                   payments("too-old", 7, 8, 1000) + payments("missed", 5, 8, 1000) + payments("caught", 4, 25, 1000) +
                   payments("regular", 3, 30, 20000) + payments("retries", 1, 1, 0) * 30)
    for name in "fraud", "email":
        system.start_consumer(stage, name)
    equal(warned(stage, "fraud"), ["caught"])

    reset, replay = readme_block("payments", "fraud-2").splitlines()
    stage.cairn(*reset.split()[1:])
    stage.kill("email")
    with open(stage.dir / "email.jsonl", "a") as file:
        file.write('{"id": "half a li')
    stage.start("email")
    stage.start("fraud-2", *replay.split())
    equal(warned(stage, "fraud-2"), ["caught", "missed"])
