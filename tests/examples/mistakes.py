"""Builds in one mistake after the other, and forces what makes it harmful. The proof must name the harm, and not earlier."""
import sys

from helpers import EXAMPLES, TestStage, system


def key(s):
    s.pay("repeated", webhook="never never")
    s.pay("repeated")


def commit(s):
    system.control(s, hang_ms=3600000)
    s.pay("forgotten")
    s.await_groups("adapter-eu")
    s.kill("adapter-eu")
    s.restart("gateway-eu")
    s.serve("adapter-eu")


def ledger(s):
    s.await_event(s.pay("reported-twice"), "payment.charged", "api")


def reconcile(s):
    s.pay("on-its-way", charge="hold", webhook="never")
    s.until(lambda: s.select("ledger.db", "SELECT 1 FROM entries WHERE kind = 'correction'"),
            "it has corrected the ledger")
    s.release()


def prove(s):
    s.await_groups("adapter-eu", "ledger")
    return s.attempt(sys.executable, EXAMPLES / "payments/proof.py", "--only-money")


with TestStage() as stage:
    stage.start_cluster(system.TOPICS, nodes=1)
    system.start_core(stage, ["eu"])
    stage.pay("sound", webhook="never")
    before = prove(stage)
    assert before.returncode == 0, before
    for case, service, harm in [(commit, "adapter-eu", "WRONG: lost"),
                                (ledger, "ledger", "WRONG: ledger and gateway differ"),
                                (reconcile, "reconcile-eu", "WRONG: ledger entry that did not come through the log"),
                                (key, "adapter-eu", "WRONG: charged twice")]:
        stage.restart(service, **{"break": case.__name__})
        stage.play(case)
        after = prove(stage)
        assert after.returncode == 1 and harm in after.stdout and harm not in before.stdout, after
        stage.restart(service, **{"break": ""})
        before = after
