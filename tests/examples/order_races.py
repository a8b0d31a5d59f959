"""Forces the races of the order system. Then runs the proof, and the loyalty points of the README."""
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


def the_proof(s):
    s.until(lambda: lags.settled(system.gateways_idle(s, ["eu"])), "all services have caught up")
    print(s.run(sys.executable, EXAMPLES / "orders/proof.py"))


def loyalty_points(s):
    program = readme_block("orders", "loyalty")
    assert len(program.splitlines()) <= 10
    s.start("loyalty", PYTHON, "-c", program)
    s.until(lambda: (s.dir / "loyalty.db").exists() and s.select("loyalty.db", "SELECT 1 FROM sqlite_schema") and
            s.select("loyalty.db", "SELECT points FROM points") == [12, 12], "both confirmed orders have their points")


with TestStage() as stage:
    stage.env["CAIRN_STOCK"] = "1"
    lags = run_orders.start(stage, nodes=1)
    stage.play(late_charge_of_a_cancelled_order, timeout_under_a_second_coordinator, the_last_article,
               version_2_and_a_key_that_is_used_again, the_proof, loyalty_points)
