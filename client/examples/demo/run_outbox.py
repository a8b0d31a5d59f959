"""Starts three nodes, PostgreSQL, services that write invoices, and the relay. Kills each of them, and starts a second relay
while the first one hangs. Then proves that each event is in the log once, in commit order."""
import random
import signal
import sys

from screen import Screen
from stage import EXAMPLES, EXIT_FENCED, main, parser_for, positive

SERVICES = ["service1", "service2", "service3"]
SLOT = "FROM pg_replication_slots WHERE slot_name = 'outbox'"


def content(stage):
    answer = stage.attempt("psql", "-XAt", stage.env["CAIRN_POSTGRES"], "-c",
                           "SELECT format('%s events in the outbox; the relay is %s and %s bytes behind', "
                           "(SELECT count(*) FROM outbox), CASE WHEN active THEN 'connected' ELSE 'away' END, "
                           f"pg_current_wal_lsn() - confirmed_flush_lsn) {SLOT}")
    yield answer.stdout.strip() or "PostgreSQL is away"


def await_relay(stage):
    stage.await_postgres()
    end = stage.psql("SELECT pg_current_wal_flush_lsn()")
    stage.until(lambda: stage.psql(f"SELECT confirmed_flush_lsn >= '{end}' {SLOT}") == "t", "the relay has caught up")


def commit_late(stage):
    """One transaction takes its id, and commits only when the relay has published higher ones."""
    stage.psql("""BEGIN; INSERT INTO invoices VALUES ('late', 'c1', 100);
        INSERT INTO outbox (key, event) VALUES ('c1', '{"id": "late:invoice.created"}'); PREPARE TRANSACTION 'late'""")
    taken = stage.psql("SELECT last_value FROM outbox_id_seq")
    stage.until(lambda: stage.psql(f"SELECT max(id) > {taken} FROM outbox") == "t", "a higher id is committed")
    await_relay(stage)
    stage.psql("COMMIT PREPARED 'late'")
    stage.note("a transaction commits after the relay has published higher ids")


def replace_relay(stage):
    stage.note("the relay hangs, and a second one starts")
    stage.once.add("relay")
    stage.processes["relay"].send_signal(signal.SIGSTOP)
    stage.start("relay2", "outbox", "relay")
    stage.until(lambda: "relaying" in stage.log("relay2"), "the second relay works")
    await_relay(stage)
    stage.processes["relay"].send_signal(signal.SIGCONT)
    stage.until(lambda: EXIT_FENCED in stage.exits.get("relay", []), "the first relay is fenced")
    stage.note("the first relay wakes up, is fenced, and ends")


def show(stage, arguments):
    dice = random.Random(arguments.seed)
    print("Starting three nodes, PostgreSQL, three services and the relay ...")
    stage.start_cluster({"outbox.events": 1, "outbox.position": 1})
    stage.start_postgres()
    stage.run("outbox", "setup")
    stage.psql("SELECT pg_create_logical_replication_slot('proof', 'test_decoding')")
    stage.start("relay", "outbox", "relay")
    for name in SERVICES:
        stage.start(name, "outbox", "service")
    commit_late(stage)
    replace_relay(stage)
    # The slot falls back, and the relay has lost its memory: only the log knows the position.
    stage.crash("postgres", 0)
    stage.crash("relay2", 0)
    await_relay(stage)
    for victim in ["postgres", f"node{dice.randint(1, 3)}", *SERVICES] + ["relay2"] * (2 + arguments.seconds // 2):
        stage.after(dice.uniform(0, arguments.seconds), stage.crash, victim, dice.uniform(0.1, 1))
    screen = Screen(stage, lambda: content(stage))
    screen.until(lambda: not stage.timers, "all faults are over", arguments.seconds + 120)
    for name in SERVICES:
        stage.kill(name)
    stage.await_postgres()
    stage.until(lambda: stage.psql("SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'") == "1",
                "the last transactions have ended")
    await_relay(stage)
    # A commit is decided before its markers are written. Until then, readers do not get its events.
    count = int(stage.psql("SELECT count(*) FROM outbox"))
    stage.until(lambda: stage.cairn("consume", "--topic", "outbox.events").count("\n") >= count,
                "the log has as many events as the outbox")
    screen.draw(last=True)
    print(stage.run(sys.executable, EXAMPLES / "outbox/proof.py"), end="")


if __name__ == "__main__":
    parser = parser_for("outbox", __doc__)
    parser.add_argument("--seconds", type=positive, default=30, help="for how long processes are killed")
    main(parser, show)
