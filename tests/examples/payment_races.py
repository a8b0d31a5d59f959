"""Forces each race of the payment system. Each case checks that its race has happened. The proof then checks all money."""
import hmac
import json
import signal
import sys
import time

from helpers import EXAMPLES, NEVER_MS, TestStage, equal, system

CHARGED, ONCE = "payment.charged", ["charge succeeded"]


def state(s, payment):
    return s.http("api", f"/payments/{payment}")[1]["state"]


def await_state(s, payment, wanted):
    s.until(lambda: state(s, payment) == wanted, f"the payment is {wanted}")


def held(s, key, webhook="never"):
    """The gateway has charged it, and keeps its answer back."""
    payment = s.pay(key, charge="hold", webhook=webhook)
    s.await_booked(payment)
    return payment


def finish(s, payment, sources):
    s.release()
    s.await_event(payment, CHARGED, "adapter")
    equal((list(dict.fromkeys(s.sources(payment, CHARGED))), s.booked(payment)), (sources, ONCE))


def the_api(s):
    for payment in [s.pay(f"warm{i}") for i in range(12)]:  # in all partitions, so that the adapter can trust new keys
        await_state(s, payment, "charged")
    s.restart("api")
    body = {"customer": "warm0", "merchant": "shop", "amount": 1000, "currency": "EUR"}
    for change, key, status in [({"amount": 2}, "warm0", 422), ({"currency": "USD"}, "warm0", 422), ({}, "", 400),
                                ({"amount": 9.99}, "x", 400), ({"customer": None}, "x", 400),
                                ({"merchant": ".."}, "x", 400), ({"currency": "1.:"}, "x", 400)]:
        equal(s.http("api", "/payments", {**body, **change}, {"Idempotency-Key": key})[0], status)
    equal(s.http("api", "/webhooks", body, {"Signature": f"t={time.time():.0f},v1={'0' * 64}"})[0], 401)
    await_state(s, payment, "charged")
    equal(s.http("api", f"/refunds/{payment}", {"amount": 100})[0], 400)
    equal(s.http("api", "/payments/none")[0], 404)


def webhooks_while_the_secret_is_rolled(s):
    """The body is no charge, so a valid signature gets 400, and any other 401."""
    def sign(at, secret=s.env["CAIRN_GATEWAY_SECRET"]):
        return hmac.digest(secret.encode(), b"%d.{}" % at, "sha256").hex()
    now = int(time.time())
    good, other = sign(now), sign(now, "the other secret")
    for header, status in [(f"t={now},v1={good}", 400), (f"t={now},v1={other},v1={good}", 400),
                           (f"t={now},v1={good},v1={other},v0={other}", 400), (f"v1={good}, t={now}", 400),
                           (f"t={now},v1={other},v1={other}", 401), (f"t={now},v0={good},v1={other}", 401),
                           (f"t={now},xv1={good}", 401), (f"t={now},v1={good}0", 401), (f"t={now},v1={good[:-1]}", 401),
                           (f"t={now},v1=", 401), (f"v1={good}", 401), (",,", 401),
                           (f"t={now - 3600},v1={other},v1={sign(now - 3600)}", 401)]:
        equal((header, s.http("api", "/webhooks", {}, {"Signature": header})[0]), (header, status))


def repeated_request_has_the_same_parameters(s):
    """The second record has another trace and new_since. The gateway's search fails, so only the key can tell."""
    payment = s.pay("repeated", webhook="never")
    s.await_event(payment, CHARGED, "adapter")
    s.script(payment, search="500 " * 20)
    terms = {"payment_id": payment, "customer": "repeated", "merchant": "shop", "amount": 1000, "currency": "EUR",
             "new_since": int(time.time() * 1000)}
    system.publish(s, "payments.requests", "payment.requested", [(payment, 0, terms)])
    s.await_event(payment, CHARGED, "adapter", count=2)
    # With other metadata the gateway refuses the key. The adapter then finds the first charge.
    s.script(payment, search="")
    system.publish(s, "payments.requests", "payment.requested", [(payment, 0, {**terms, "metadata": {"try": 3}})])
    s.await_event(payment, CHARGED, "adapter", count=3)
    equal((s.booked(payment), s.sources(payment, "payment.dead")), (ONCE, []))


def webhook_before_answer(s):
    payment = held(s, "early", webhook="early")
    await_state(s, payment, "charged")
    finish(s, payment, ["api", "adapter"])


def adapter_killed_between_charge_and_result(s):
    payment = held(s, "killed")
    second = s.pay("second", customer="killed")
    for later in [s.pay(f"later{i}", customer=f"warm{i}") for i in range(12)]:  # higher offsets finish first
        await_state(s, later, "charged")
    equal((s.sources(payment, CHARGED), s.booked(second)), ([], []))  # one call for each customer
    s.kill("adapter-eu")
    s.release()
    s.serve("adapter-eu")
    finish(s, payment, ["adapter"])
    s.await_groups("adapter-eu")


def two_adapters_with_one_payment(s):
    s.cairn("config", "set", "group.adapter-eu.share.record.lock.duration.ms=1500")
    payment = held(s, "two")
    conflicts = s.until(lambda: s.status("gateway-eu"), "the gateway answers")["conflicts"]
    s.processes["old"] = old = s.processes.pop("adapter-eu")
    s.ports["old"] = s.ports.pop("adapter-eu")
    old.send_signal(signal.SIGSTOP)
    s.serve("adapter-eu")
    s.until(lambda: s.status("gateway-eu").get("conflicts", 0) > conflicts, "the second adapter has got a 409")
    old.send_signal(signal.SIGCONT)
    finish(s, payment, ["adapter"])
    s.kill("old")
    s.cairn("config", "set", "group.adapter-eu.share.record.lock.duration.ms=30000")


def expired_key(s):
    payment = held(s, "expired")
    s.kill("adapter-eu")
    s.restart("gateway-eu", key_ms=1)
    s.serve("adapter-eu", key_ms=1)
    finish(s, payment, ["adapter"])
    # A frontend repeats it. The record is young, but the key is gone.
    s.await_groups("adapter-eu")
    s.restart("adapter-eu", key_ms=NEVER_MS)
    s.pay("expired")
    s.await_event(payment, CHARGED, "adapter", count=2)
    equal(s.booked(payment), ONCE)
    s.restart("gateway-eu", key_ms=NEVER_MS)


def key_that_keeps_answering_500(s):
    for fault, endings in ("book-500", [""]), ("500", ["", ".1"]):
        payment = s.pay(fault, charge=fault, search="500", webhook="never")
        finish(s, payment, ["adapter"])
        equal(s.select("gateway-eu.db", "SELECT key FROM keys WHERE key LIKE ? ORDER BY key", payment + "%"),
              [payment + e for e in endings])


def refund_while_the_charge_is_unknown(s):
    unanswered, pending = held(s, "unanswered"), s.pay("pending", charge="undecided")
    for payment in unanswered, pending, pending:
        s.request("api", f"/refunds/{payment}", "refund", {})
    s.until(lambda: f"{pending}: the refund waits" in s.log("adapter-eu"), "the refund waits")
    equal((s.booked(unanswered), s.booked(pending)), (ONCE, ["charge pending"]))
    s.release()
    s.await_event(pending, "payment.refunded", "adapter", count=2)
    for payment in unanswered, pending:
        await_state(s, payment, "refunded")
        equal(s.booked(payment), ONCE + ["refund succeeded"])


def reconciliation_while_the_result_is_on_its_way(s):
    payment = held(s, "on-its-way")
    [lines] = s.select("gateway-eu.db", "SELECT max(line) FROM entries")
    status = s.until(lambda: (now := s.status("reconcile-eu")).get("lines") == lines and now, "it has seen the charge")
    equal(status["published"], 0)  # too young
    s.restart("reconcile-eu", settlement_ms=0)
    await_state(s, payment, "charged")
    finish(s, payment, ["reconcile", "adapter"])


def dead_letter_that_was_charged_after_all(s):
    s.kill("reconcile-eu")
    payment = s.pay("undead", charge="book-500", search="500 " * 20, webhook="never")
    await_state(s, payment, "dead")
    s.await_event(payment, "payment.requested", "api", topic="dlq.adapter-eu")
    s.serve("reconcile-eu")
    await_state(s, payment, "charged")
    s.script(payment, search="")
    s.cairn("dead", "redrive", "adapter-eu", "--key=undead")
    finish(s, payment, ["reconcile", "adapter"])
    s.restart("reconcile-eu", settlement_ms=NEVER_MS)


def outage_makes_no_dead_letters(s):
    s.kill("gateway-eu")
    payments = [s.pay("away")]
    s.until(lambda: s.status("adapter-eu").get("outage"), "the adapter backs off")
    payments.append(s.pay("still-away"))
    s.serve("gateway-eu")
    for payment in payments:
        await_state(s, payment, "charged")
        equal(s.sources(payment, "payment.dead"), [])


def members(s):
    return {member["id"] for member in json.loads(s.cairn("group", "describe", "adapter-eu", "--json"))["members"]}


def unknown_outcome_in_a_rebalance(s):
    payment = held(s, "rebalance")
    before = members(s)
    s.serve("another", *s.commands["adapter-eu"], instance=2)
    s.until(lambda: members(s) - before, "it has joined")
    finish(s, payment, ["adapter"])
    s.processes["node1"].send_signal(signal.SIGSTOP)
    status, answer = s.http("api", "/payments",
                            {"customer": "unknown", "merchant": "shop", "amount": 1000, "currency": "EUR"},
                            {"Idempotency-Key": "unknown"})
    s.processes["node1"].send_signal(signal.SIGCONT)
    assert status == 503 and "repeat with the same key" in answer["error"], answer
    equal(s.pay("unknown"), answer["id"])


def the_proof(s):
    s.await_groups("adapter-eu")
    s.until(lambda: system.gateways_idle(s, ["eu"]), "the gateway is idle")
    s.await_groups("fraud", "ledger", *system.CONSUMERS)
    print(s.run(sys.executable, EXAMPLES / "payments/proof.py"))


def bad_records_stop_nobody(s):
    for topic in "payments.requests", "payments.results":
        s.cairn("produce", "--topic", topic,
                text='no JSON\n{"id":"x","type":"payment.charged","correlation_id":"x","data":{}}\n')
    system.publish(s, "payments.results", CHARGED, [
        ("forged", 0, {"payment_id": "forged", "customer": "c", "merchant": "m", "amount": 5, "currency": "EUR"})])
    s.await_event("forged", "reconciliation.mismatch", "reconcile", topic="payments.alerts")
    s.await_groups("adapter-eu", "ledger", *system.CONSUMERS)
    assert "no JSON" in s.cairn("dead", "show", "adapter-eu")


with TestStage() as stage:
    stage.start_cluster(system.TOPICS, nodes=1)
    stage.start_postgres()
    stage.serve("merchants", "demo", "merchants")
    for name in system.CONSUMERS:
        system.start_consumer(stage, name)
    system.start_core(stage, ["eu"])
    stage.play(the_api, webhooks_while_the_secret_is_rolled, repeated_request_has_the_same_parameters,
               webhook_before_answer, adapter_killed_between_charge_and_result, two_adapters_with_one_payment,
               expired_key, key_that_keeps_answering_500, refund_while_the_charge_is_unknown,
               reconciliation_while_the_result_is_on_its_way, dead_letter_that_was_charged_after_all,
               outage_makes_no_dead_letters, unknown_outcome_in_a_rebalance, the_proof, bad_records_stop_nobody)
