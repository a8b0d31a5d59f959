"""Forces the races of the order system. Then runs the proof, and the loyalty points of the README."""
import json
import sys

from helpers import EXAMPLES, NEVER_MS, TestStage, equal, readme_block, system
import run_orders
from stage import PYTHON

TRACE = "4bf92f3577b34da6a3ce929d0e0e4736"


def place(s, key, flow="saga", sku=None, **faults):
    order = system.id_of("ord", key, key)
    s.script(order, **faults)
    s.request("checkout", "/orders", key,
              {"customer": key, "sku": sku or key, "quantity": 1, "flow": flow, "channel": "app"},
              traceparent=f"00-{TRACE}-00f067aa0ba902b7-01", tracestate="shop=1")
    return order


def await_page(s, order, text):
    return s.until(lambda: text in (page := str(s.http("story", f"/orders/{order}")[1])) and page,
                   f"the page says {text}")


def late_charge_of_a_cancelled_order(s):
    order = place(s, "late", charge="hold", webhook="never", refund="book-500")
    s.await_booked(order)
    await_page(s, order, "is placed<")
    s.request("checkout", f"/cancellations/{order}", "cancel", {})
    await_page(s, order, "stock.released")
    equal(s.sources(order, "refund", "orders.commands"), [])  # the outcome is not known yet
    s.restart("coordinator")
    s.restart("reconcile-eu", settlement_ms=0)  # so that "charged" comes twice
    s.await_event(order, "payment.charged", "reconcile")
    s.release()
    s.await_event(order, "order.paid", "payment", count=2, topic="orders.events")
    assert TRACE in await_page(s, order, "is cancelled and refunded<")
    equal(s.booked(order), ["charge succeeded", "refund succeeded"])
    assert "tracestate=shop=1" in s.cairn("consume", "--topic", "payments.requests", "--format", "%h")


def timeout_under_a_second_coordinator(s):
    order = place(s, "slow", charge="undecided")
    s.await_booked(order)
    s.once.add("coordinator")
    s.start("successor", "orders", "coordinator", patience_ms=1)
    await_page(s, order, "is cancelled<")
    s.until(lambda: "coordinator" not in s.processes, "the first coordinator is fenced")
    s.restart("successor", patience_ms=NEVER_MS)
    s.release()
    await_page(s, order, "is cancelled and refunded<")


def the_last_article(s):
    await_page(s, place(s, "poor", "events", "last", charge="decline"), "stock.released")
    s.kill("inventory")
    orders = [place(s, f"rival{i % 4}", ["saga", "events"][i % 2], "last") for i in range(8)]  # each of them twice
    s.start("inventory")
    equal(sum("is confirmed" in await_page(s, order, " is c") for order in set(orders)), 1)


def version_2_and_a_key_that_is_used_again(s):
    s.restart("checkout", event_version=2)
    order = place(s, "modern", "events")
    place(s, "modern", "saga", "something-else")
    await_page(s, order, "order.shipped")
    s.await_groups("analytics")
    equal(s.select("analytics.db", "SELECT channel FROM sales ORDER BY 1"), ["app", "unknown"])


def place_for_later(s, key, **faults):
    """Returns when the order's timer is in the cluster."""
    order = place(s, key, "pay_later", **faults)
    s.until(lambda: s.attempt("cairn", "schedule", "describe", "orders.timeouts", order).returncode == 0, "it has a timer")
    return order


def pay(s, order):
    s.request("checkout", f"/payments/{order}", "pay", {})


def expire_now(s, order):
    """Reschedules the order's own timer, so that the test need not wait for it."""
    *_, timer = (r for r in map(json.loads, s.cairn("consume", "--topic", "orders.timeouts", "--json").splitlines())
                 if r["key"] == order and r["value"])
    timer["headers"] = [h for h in timer["headers"] if h["key"] != "deliver_at"]
    s.cairn("produce", "--topic", "orders.timeouts", "--json", "--deliver-after=0s", text=json.dumps(timer))


def unpaid_order_expires_while_its_service_is_down(s):
    s.cairn("schedule", "pause", "orders.timeouts")
    s.restart("expiry", pay_within_ms=1)
    order = place_for_later(s, "unpaid")
    s.await_groups("expiry")  # or its successor would set the timer again, with its own delay
    s.kill("expiry")
    s.cairn("schedule", "resume", "orders.timeouts")
    s.await_event(order, "order.expired", "expiry", topic="orders.outcomes")
    s.start("expiry", pay_within_ms=NEVER_MS)
    await_page(s, order, "stock.released")
    pay(s, order)
    s.await_groups("expiry")
    equal(s.sources(order, "charge", "orders.commands"), [])


def payment_beats_a_timeout_that_was_not_cancelled(s):
    order = place_for_later(s, "punctual")
    pay(s, order)
    await_page(s, order, "order.shipped")
    expire_now(s, order)
    s.until(lambda: run_orders.is_idle(s), "the timer is delivered")
    equal(s.sources(order, "order.expired", "orders.outcomes"), [])


def timeout_beats_a_payment(s, key="tardy"):
    order = place_for_later(s, key, charge="undecided")
    pay(s, order)
    s.await_booked(order)
    expire_now(s, order)
    await_page(s, order, "is cancelled<")
    s.release()
    await_page(s, order, "is cancelled and refunded<")


def prove(s):
    s.until(lambda: lags.settled(run_orders.is_idle(s)), "all services have caught up")
    return s.attempt(sys.executable, EXAMPLES / "orders/proof.py")


def the_proof(s):
    done = prove(s)
    assert done.returncode == 0, done
    print(done.stdout)


def the_proof_finds_two_outcomes(s):
    s.restart("expiry", **{"break": "outcome"})
    timeout_beats_a_payment(s, "twice")
    done = prove(s)
    assert done.returncode == 1 and "WRONG: outcomes of an order" in done.stdout and "unpaid" not in done.stdout, done


def the_proof_finds_a_lost_timer(s):
    s.restart("expiry", **{"break": "timer"})
    await_page(s, place(s, "forgotten", "pay_later"), "stock.reserved")
    s.await_groups("expiry")
    s.restart("expiry", pay_within_ms=1)  # if the reservation came again, the order would expire at once
    done = prove(s)
    assert done.returncode == 1 and "WRONG: unpaid orders that expire" in done.stdout, done


def loyalty_points(s):
    program = readme_block("orders", "loyalty")
    assert len(program.splitlines()) <= 10
    s.start("loyalty", PYTHON, "-c", program)
    s.until(lambda: (s.dir / "loyalty.db").exists() and s.select("loyalty.db", "SELECT 1 FROM sqlite_schema") and
            s.select("loyalty.db", "SELECT points FROM points") == [12] * 3, "all confirmed orders have their points")


with TestStage() as stage:
    stage.env["CAIRN_STOCK"] = "1"
    lags = run_orders.start(stage, nodes=1)
    stage.play(late_charge_of_a_cancelled_order, timeout_under_a_second_coordinator, the_last_article,
               version_2_and_a_key_that_is_used_again, unpaid_order_expires_while_its_service_is_down,
               payment_beats_a_timeout_that_was_not_cancelled, timeout_beats_a_payment, the_proof, loyalty_points,
               the_proof_finds_two_outcomes, the_proof_finds_a_lost_timer)
