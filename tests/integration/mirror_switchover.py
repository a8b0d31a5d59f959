"""`cairn mirror switchover` between two clusters, there and back."""

import contextlib
import functools
import itertools
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from cairntest import Cairn, Cluster, check, free_ports, native, say, wait_until
from mirror_reverse import (
    CONFIG,
    LIMIT_S,
    Producer,
    position,
    records,
    registry_url,
    reverse_line,
    same,
    wait_equal,
    wait_state,
)

OUT_OF_ORDER_SEQUENCE, READ_ONLY, CHANGE_MIRROR = 28, 65, 41


def switch_line(name, standby):
    return reverse_line(name, standby).replace("reverse", "switchover")


def write(sides, acknowledged, stop):
    """An idempotent producer that changes the cluster when a batch fails. Before that, it sends the previous batch
    again, as if its response were lost. `acknowledged` gets the cluster that has taken each batch."""
    producer, others = Producer(sides[0]), itertools.cycle(sides[::-1])
    while not stop.wait(0.1):
        n = len(acknowledged)
        with contextlib.suppress(OSError, native.NativeError):
            if producer.attempt("orders", 0, str(n), n) == 0:
                acknowledged.append(producer.side)
                continue
            if acknowledged[-1:] == [producer.side]:
                check(producer.attempt("orders", 0, str(n - 1), n - 1) != READ_ONLY, "a retry was refused")
            producer.side = next(others)


def interrupt(primary, line, after="Done:", lose=None):
    """Kills the command when it prints `after`, and the node `lose` after the fence. False: it has ended before."""
    with primary.start(line, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as command:
        for text in command.stderr:
            say(text.rstrip())
            if lose and "refuses writes" in text:
                lose.kill()
            if after in text:
                command.kill()
                return True
    return False


def is_paused(side):
    return side.json("schedule describe timers")["paused"]


@contextlib.contextmanager
def active_group(side):
    """The group "late" has offsets of a mirrored topic. It may still join, for a topic that is not mirrored."""
    side.until("produce local", stdin="x\n")
    with side.start(
        "consume local --group late --move-offsets --from earliest --follow", stdout=subprocess.PIPE
    ) as consumer:
        try:
            consumer.stdout.readline()
            yield
        finally:
            consumer.terminate()


def cancel(east, west, line):
    """An open transaction holds the command before the promotion, and a consumer holds the promotion."""
    transaction, repeater = Producer(east, "open"), Producer(east, key="id")
    batches = [(transaction, "orders", 1, "debit", 0), (repeater, "once", 0, "kept", 0), (repeater, "once", 0, "-", 1)]
    for producer, topic, partition, value, _ in batches:
        producer.send(topic, partition, value)
    east.run("group reset-offsets late --topic once --to-earliest --execute")
    check(interrupt(east, line, "refuses writes") and is_paused(east), "the topics were not fenced")
    same("the retries", [producer.attempt(*batch) for producer, *batch in batches], [0, 0, 0])
    same("a new batch", transaction.attempt("orders", 1, "credit", 1), READ_ONLY)
    for refused in "delete west", "delete west --delete-topics", "resume west", "promote west --force":
        east.run(f"mirror {refused}", 1, "unfinished switchover")
    for refused in "topic create late", "topic delete due -y", "topic alter due -p 2", "dead redrive jobs --key k":
        east.run(refused, 1, "during the switchover")
    east.run("topic create late --dry-run", 1, "during the switchover")
    east.run(switch_line("other", west), 1, "another switchover")
    for command in "mirror list", "mirror describe west", "cluster check":
        east.run(command, None, f"cairn mirror switchover west --source {west.cluster.bootstrap()}")

    with active_group(east):
        transaction.commit()
        check(interrupt(east, line, "Done: started"), "the promotion was not started")
        revision = west.json("mirror describe east")["topics_revision"]
        check(east.json(f"{line} --cancel")["cancelled"], "nothing was cancelled")
    with west.cluster.nodes[1].client(LIMIT_S) as client, contextlib.suppress(native.NativeError):  # a slower command
        client.call(CHANGE_MIRROR, native.encode((1, "east"), (2, "promote"), (3, 60000), (41, revision)))
    same("the state", (west.json("mirror describe east")["promotion"], is_paused(east)), ("none", False))
    repeater.sequences.clear()
    repeater.send("once", 0, "kept")
    repeater.key = "another id"  # so that only the sequence number keeps it from being written
    same("a used sequence number", repeater.attempt("once", 0, "kept", 0), OUT_OF_ORDER_SEQUENCE)
    same("once", [value for _, _, value in records(east, "once")], ["kept"])


def replace_metadata_leader(side):
    leader = side.cluster.nodes[wait_until("a leader", lambda: side.cluster.status()["metadata_leader"], LIMIT_S)]
    leader.kill()
    leader.start()
    side.cluster.wait_formed(limit_s=LIMIT_S)


def there_and_back(east, west, acknowledged, elections):
    line = switch_line("west", west)
    while interrupt(east, line):
        line = line.partition(" --from")[0]  # as the status shows it
        for side in (east, west) if elections else ():
            replace_metadata_leader(side)
    east.until(line, says="topic local is not mirrored")
    same("the schedule and the mirrors", (is_paused(west), west.json("mirror list")), (False, []))
    same("the offsets", position(west, "billing"), [1])
    east.run(f"{line} --cancel --force", 1, "cannot be cancelled")
    wait_until("the producer has moved", lambda: acknowledged[-1:] == [west], LIMIT_S)

    line = switch_line("east", east)
    for command in [west.start(line, stdout=subprocess.DEVNULL) for _ in range(2)]:
        command.wait()  # one may fail, because the other has taken its step
    west.until(line, says="Switched over")
    same("the schedule and the mirrors", (is_paused(east), east.json("mirror list")), (False, []))
    wait_until("the producer has returned", lambda: acknowledged[-1:] == [east], LIMIT_S)


def lost_and_forced_standby(east, west):
    line = switch_line("west", west)
    transaction = Producer(east, "open")
    transaction.send("orders", 1, "held")
    check(interrupt(east, f"{line} --timeout 10s", "requested again", west.cluster.nodes[1]), "it did not retry")
    east.run(f"{line} --cancel --timeout 1s", 3)
    east.until(f"{line} --cancel --force --timeout 2s")
    west.cluster.nodes[1].start()
    east.until("produce due", stdin="cancelled\n")

    check(interrupt(east, line, "cairn txn list"), "the wait was not explained")
    west.until("mirror promote east --force")
    east.run(f"{line} --cancel --force", 1, "cannot be cancelled")
    transaction.commit()
    east.run(f"{line} --save lost", 1, "promoted by hand")
    wait_state(east, "west", "following")


@contextlib.contextmanager
def started(env, nodes):
    """A mirror knows the source's HTTP ports, so they must be the same after a restart."""
    with Cluster(f"{env.build_dir}/node/cairnd", nodes, config={"topic.default.replication": nodes}) as cluster:
        for node, port in zip(cluster.nodes.values(), free_ports(nodes), strict=True):
            node.config["http.listen"] = f"127.0.0.1:{port}"
        cluster.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        yield cluster


def mirror_switchover(env, nodes=1):
    with started(env, nodes) as one, started(env, nodes) as other, ThreadPoolExecutor() as pool:
        east, west = Cairn(one), Cairn(other)
        for topic in "orders -p 2", "due -p 1", "local -p 1", "once -p 1 --config once.by=key":
            east.until(f"topic create {topic} --if-missing")
        east.until("schedule create timers --target due --if-missing")
        east.until("group retries jobs on --from earliest")
        east.run("produce due", stdin="east\n")
        east.run("group reset-offsets billing --topic due --to-latest --execute")
        west.until(f"mirror create east --from {one.kafka_bootstrap()} --exclude local")
        wait_equal(east, west, "due")
        acknowledged, stop = [], threading.Event()
        writer = pool.submit(write, (east, west), acknowledged, stop)
        try:
            if nodes == 1:
                cancel(east, west, switch_line("west", west))
            there_and_back(east, west, acknowledged, nodes > 1)
        finally:
            stop.set()
            writer.result()
        values = [int(value) for partition, _, value in records(east, "orders") if partition == 0]
        same("orders/0", values, list(range(max(len(values), len(acknowledged)))))
        wait_equal(east, west, "orders", "due")
        if nodes == 1:
            lost_and_forced_standby(east, west)


def refusals(east, west):
    """Each remedy leads on to the next obstacle, and the last one to a switchover."""
    line = f"{switch_line('west', west)} --registry "
    west.until("topic create taken --if-missing")
    west.run(f"mirror create east --from {east.cluster.kafka_bootstrap()} --registry {registry_url(west)}", 0, "'s own")
    wait_equal(east, west, "victim")
    west.until("mirror describe east", says="Readiness:      blocked")
    east.run(line + registry_url(west), 1, "registry is this cluster's own")
    west.run(f"mirror alter east --registry {registry_url(east)}")
    east.run(line + registry_url(west), 1, "the standby has its own")
    west.run("mirror alter east --exclude taken")
    east.run("topic delete victim -y")
    west.run("mirror promote east --topics victim --force")
    east.run(line + registry_url(east), 2, "the standby's HTTP port")
    done = east.attempt(line + registry_url(west))
    check(done.returncode == 0 and "taken is not mirrored" in done.stderr.partition("refuses writes")[0], done.stderr)
    wait_equal(west, east, "victim")


def lacking_records(primary, standby):
    """After a failover, the old primary deletes records. Only those of "aged" may go."""
    wait_until("the group is copied", lambda: position(standby, "slow") == [0], LIMIT_S, 0.2)
    standby.run("mirror promote west --force")
    for topic in "aged", "cut", "locked", "unread":
        primary.until(f"topic delete-records {topic} --all -y")
    primary.run("topic alter locked --config deletion.protection=true")
    result = primary.json(f"{reverse_line('east', standby)} --registry {registry_url(standby)}")
    same("the copies", [p["topic"] for p in result["lacked_records"]], ["cut", "unread"])
    same("the saved records", (result["diverged"], result["saved_in"]), ([], None))
    wait_equal(standby, primary, "cut", "unread")
    primary.until("mirror describe east", says="lacks offsets 0 to 0 of locked-0")
    standby.run(f"{switch_line('west', primary)} --registry {registry_url(primary)}", 1, "older records of locked/0")
    primary.until("topic delete locked -y")
    wait_equal(standby, primary, "locked")


def mirror_switchover_obstacles(env):
    with (
        Cluster.started(env.build_dir, nodes=1, config=CONFIG) as one,
        Cluster.started(env.build_dir, nodes=1, config=CONFIG) as other,
    ):
        east, west = Cairn(one), Cairn(other)
        for topic in "aged", "cut", "locked", "taken", "unread", "victim":
            east.until(f"topic create {topic} -p 1 -c retention.ms=-1 -c retention.by.timestamp=true --if-missing")
            old = '"timestamp_ms": 4000000000, ' if topic in ("aged", "unread") else ""
            east.run(f"produce {topic} --json", stdin=f'{{{old}"value": "v"}}\n')
        east.run("group reset-offsets slow --topic unread --to-earliest --execute")
        for topic in "aged", "cut", "unread":
            east.run(f"topic alter {topic} --config retention.hold.groups=slow --config retention.ms=1d --yes")
        refusals(east, west)
        lacking_records(west, east)
        west.run("mirror promote east --force")  # as a standby that returns after --cancel --force
        west.run("mirror promote east --cancel", 1, "delete its mirror and the promoted topics")
        for line in "mirror export east", "mirror delete east", "topic delete cut -y":
            west.until(line)
        west.run(f"mirror create east --from {one.kafka_bootstrap()} --topics cut")
        wait_equal(east, west, "cut")


TESTS = {
    "mirror_switchover_obstacles": mirror_switchover_obstacles,
    "mirror_switchover": mirror_switchover,
    "mirror_switchover_elections": functools.partial(mirror_switchover, nodes=3),
}
