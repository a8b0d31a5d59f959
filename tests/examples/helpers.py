"""What the tests of the example systems share. Importing it makes the modules of client/examples/demo available."""
import argparse
import json
import pathlib
import re
import sqlite3
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "client/examples/demo"))
import payment_system as system  # noqa: E402
from stage import EXAMPLES, Stage  # noqa: E402

NEVER_MS = "3600000"


class TestStage(Stage):
    """Nothing fails, expires or times out unless the test says so."""

    def __init__(self):
        parser = argparse.ArgumentParser()
        parser.add_argument("--build-dir", required=True)
        super().__init__(parser.parse_args().build_dir)
        self.env.update(CAIRN_FAULTS="0", CAIRN_LATENCY_MS="0", CAIRN_RETRY_MS="2", CAIRN_TIMEOUT_MS=NEVER_MS,
                        CAIRN_KEY_MS=NEVER_MS, CAIRN_SETTLEMENT_MS=NEVER_MS, CAIRN_PATIENCE_MS=NEVER_MS,
                        CAIRN_PAY_WITHIN_MS=NEVER_MS)

    def play(self, *cases):
        for case in cases:
            begin = time.monotonic()
            case(self)
            print(f"{case.__name__}: {time.monotonic() - begin:.1f} s", flush=True)

    def restart(self, name, **options):
        self.kill(name)
        (self.serve if name in self.ports else self.start)(name, **options)

    def script(self, payment_id, **faults):
        system.control(self, script={f"{what} {payment_id}": words.split() for what, words in faults.items()})

    def release(self):
        system.control(self, release=True)

    def request(self, server, path, key, body, **headers):
        """As the customers of the demonstrations do it, so that the proofs know about it."""
        with open(self.dir / "customers.sent", "a") as file:
            print(json.dumps({"path": path, "key": key, "body": body}), file=file)
        self.until(lambda: self.http(server, path, body, {"Idempotency-Key": key, **headers})[0] == 202,
                   f"{key} is accepted")

    def pay(self, key, customer=None, amount=1000, **faults):
        payment_id = system.id_of("pay", "shop", key)
        if faults:
            self.script(payment_id, **faults)
        self.request("api", "/payments", key,
                     {"customer": customer or key, "merchant": "shop", "amount": amount, "currency": "EUR"})
        return payment_id

    def select(self, file, statement, *values):
        db = sqlite3.connect(f"file:{self.dir / file}?mode=ro", uri=True, timeout=60)
        try:
            return [row[0] for row in db.execute(statement, values)]
        finally:
            db.close()

    def booked(self, payment_id):
        return self.select("gateway-eu.db",
                           "SELECT kind || ' ' || status FROM entries WHERE payment_id = ? ORDER BY id", payment_id)

    def await_booked(self, payment_id):
        self.until(lambda: self.booked(payment_id), "the gateway has the charge")

    def sources(self, correlation_id, kind, topic="payments.results"):
        """Who has published this event, in the order of the log."""
        events = map(json.loads, self.cairn("consume", "--topic", topic).splitlines())
        return [e["source"] for e in events if e["id"] == f"{correlation_id}:{kind}"]

    def await_event(self, correlation_id, kind, source, count=1, topic="payments.results"):
        self.until(lambda: self.sources(correlation_id, kind, topic).count(source) >= count,
                   f"{source} has published {kind}")

    def await_groups(self, *groups):
        """One after the other, so name them in the order in which records flow."""
        def caught_up(group):
            done = self.attempt("cairn", "group", "lag", group, "--json")
            return done.returncode == 0 and {p["lag"] for p in json.loads(done.stdout)["offsets"]} == {0}
        for group in groups:
            self.until(lambda: caught_up(group), f"{group} has caught up")


def equal(have, want):
    assert have == want, f"{have!r} instead of {want!r}"


def readme_block(folder, word):
    """The block of code with this word."""
    [block] = [b for b in re.findall(r"^```\w*\n(.*?)^```", (EXAMPLES / folder / "README.md").read_text(),
                                     re.S | re.M) if word in b]
    return block
