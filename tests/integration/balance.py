"""cairn rebalance and cairn cluster check, with everything that can go wrong in a move."""
import collections
import json
import os
import random
import signal
import subprocess

from cluster import SCALE, UNCOMPRESSED, Checker, Cluster, check, say, wait_until
from compaction import Table
from operating import Operator

LIMIT_S = 90
COUNTS = "--goals racks,replicas,bytes,leaders"  # load_balance.py tests the remaining goal
CRAWL = "config set copy.max.bytes.per.second=1000 copy.unthrottled.bytes=1024"
LIFT = "To lift it: cairn config alter copy.max.bytes.per.second="


def places(operator, topic):
    return [p["replicas"] for p in operator.json("partition list") if p["topic"] == topic]


def states(operator):
    return {"%s/%d" % (m["topic"], m["partition"]): m["state"] for m in operator.json("rebalance status")["moves"]}


def wait_state(operator, name, state):
    wait_until("the move of %s is %s" % (name, state), lambda: states(operator).get(name) == state, LIMIT_S, 0.2)


def wait_finding(operator, code, says=""):
    def found():
        findings = operator.json("cluster check", None)["findings"]
        return any(f["code"] == code and says in f["text"] for f in findings) and findings
    return wait_until("cluster check finds %s %s" % (code, says), found, LIMIT_S, 0.2)


def whole_plan(operator):
    """A busy machine makes partitions look unhealthy for a moment."""
    def made():
        plan = operator.json("rebalance plan --output plan.json " + COUNTS)
        return plan["left_out"] == 0 and all(n["usable"] for n in plan["nodes"]) and plan
    return wait_until("a plan has all partitions", made, LIMIT_S, 0.2)


def in_background(operator, line):
    return subprocess.Popen(operator.words(line), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                            cwd=operator.cluster.dir, preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))


def ends(process, status, says):
    _, errors = process.communicate(timeout=LIMIT_S * SCALE)
    check(process.returncode == status and says in errors, "it ended with %d: %s" % (process.returncode, errors))


def mistakes(operator):
    operator.run("rebalance apply plan.json", 2, "confirm with --yes")
    operator.run("rebalance apply nothing.json --yes", 1, "nothing.json")
    operator.run("rebalance plan --goals beauty", 2, "not allowed")
    operator.run("rebalance apply plan.json --dry-run", 0, "would begin")
    operator.run("partition move t/0 --to 1,2,9", 1, "node 9 is not part")
    operator.run("partition move t/99 --replicas 1", 1, "no partition 99")
    operator.run("partition move t/0 --to 3,4,5 --dry-run", 0, "would move to 3,4,5")
    with open(os.path.join(operator.cluster.dir, "other.json"), "w") as f:
        json.dump({"cluster_id": "another", "moves": []}, f)
    operator.run("rebalance apply other.json --yes", 1, "not a plan for this cluster")
    check(not states(operator), "none of this has begun a move")


def rebalance(env):
    """Three nodes become five, under load. The operator makes mistakes, presses Ctrl-C, and has a colleague."""
    with Cluster.started(env.build_dir) as cluster:
        cluster.create_topic("t", 11)
        operator = Operator(env, cluster)
        load = Checker(env.checker, cluster, "t", rate=1000, partitions=11)
        for _ in range(2):
            cluster.add_node().start()
        cluster.wait_formed(5)
        wait_finding(operator, "uneven")
        before = places(operator, "t")
        plan = whole_plan(operator)
        check(plan["copies"] == 12, "of 33 replicas each new node needs 6, but %d are copied" % plan["copies"])
        mistakes(operator)

        say("a pause, Ctrl-C, a cancel")
        operator.run("rebalance pause")
        apply = in_background(operator, "rebalance apply plan.json --yes")
        check(any("paused" in line for line in apply.stderr), "apply says why nothing happens")
        apply.send_signal(signal.SIGINT)
        ends(apply, 130, "cairn rebalance describe --wait")
        operator.run("cluster check", 1, "cairn rebalance resume")
        check(" 0 B/s" not in operator.run("rebalance describe", 0, "Left to copy"), "waiting moves have no rate")
        check(operator.json("rebalance cancel --yes")["cancelled"] >= 6, "the moves outlive the command")
        operator.run("rebalance status --wait", 0, "No partition moves")
        check(list(map(sorted, places(operator, "t"))) == list(map(sorted, before)), "the old nodes are back")

        say("two operators, and an old plan")
        name = "t/%d" % next(m["partition"] for m in whole_plan(operator)["moves"] if m["bytes"] > 0)
        first = in_background(operator, "partition move %s --to 1,2,4 --wait" % name)
        wait_state(operator, name, "paused")
        operator.run("partition move %s --to 1,2,5" % name, 0, "was moving already")
        ends(first, 1, "another client")
        operator.run("rebalance resume")
        operator.run("rebalance apply plan.json --yes --concurrency 3 --throttle 10M", 0, "Skipped " + name)
        operator.run("rebalance status --wait")
        whole_plan(operator)
        operator.run("rebalance apply plan.json --yes --throttle 10M", 0,
                     "10.5 MB/s stays after the moves, and also limits repairs. " + LIFT)

        after = places(operator, "t")
        for what in (sum(after, []), [nodes[0] for nodes in after]):
            counts = collections.Counter(what).values()
            check(len(counts) == 5 and max(counts) - min(counts) <= 1, "not even: %s" % after)
        check(not whole_plan(operator)["moves"], "a second plan is empty")
        load.end()
        load.finish()


def throttled_table(env):
    """Compacted records travel apart from the log, and meet the throttle, too."""
    with Cluster.started(env.build_dir, config={"retention.check.interval.ms": "1600", "topic.default.replication": "1"}) as cluster:
        operator = Operator(env, cluster)
        table, rng = Table(env, cluster), random.Random(env.seed)
        for _ in range(2):
            table.write([("k%d" % k, rng.randbytes(2000).hex()) for k in range(1000)])
        wait_until("the topic is compacted", lambda: len(table.read()) == 1000, LIMIT_S, 0.2)
        operator.run(CRAWL)
        operator.run("partition move table/0 --to %d" % (places(operator, "table")[0][0] % 3 + 1))
        wait_until("the copy has begun, and most of it waits", lambda: any(
            m["state"] == "copying" and m["bytes_left"] > 1e6 for m in operator.json("rebalance status")["moves"]), LIMIT_S, 0.2)
        limited = "A throttle limits copies, including repairs, to 1 kB/s per node. " + LIFT
        wait_until("describe names the throttle", lambda: operator.json("rebalance describe")["warnings"] == [limited], LIMIT_S, 0.2)
        follow = in_background(operator, "rebalance describe --wait")
        check(any(limited in line for line in follow.stderr), "a command that waits names the throttle")
        operator.run("rebalance resume --throttle 20M", 0, "The throttle of 21.0 MB/s stays")
        ends(follow, 0, "")
        check(operator.json("rebalance describe")["warnings"] == [], "nothing waits for the throttle any more")
        check(len(table.read()) == 1000, "all records have moved")


def stalled_moves(env):
    """Each stalled move says why, and the command that it names helps."""
    with Cluster(env.cairnd, config={**UNCOMPRESSED, "log.reserve.bytes": "8M"}) as cluster:
        for node, rack in zip(cluster.nodes.values(), "aab"):
            node.config["node.rack"] = rack
        cluster.nodes[3].config["log.max.bytes"] = "136M"
        cluster.start()
        cluster.wait_formed(3)
        operator = Operator(env, cluster)
        for topic, replicas in (("wide", 3), ("hot", 1), ("big", 1)):
            cluster.create_topic(topic, 1, replicas)
        operator.run("partition move hot/0 --to 1")
        operator.run("partition move big/0 --to 1")
        operator.run("rebalance status --wait")
        wait_finding(operator, "too_few_racks")

        say("the throttle is below the incoming rate")
        operator.run(CRAWL)
        load = Checker(env.checker, cluster, "hot", rate=1000, partitions=1)
        operator.run("bench produce --topic big --size 100k --records 2400")  # well over the log of node 3
        load.wait_acknowledged(500)
        operator.run("partition move hot/0 --to 2")
        findings = wait_finding(operator, "move_stalled", "below the incoming rate")
        operator.run("node undrain 2 --wait")  # a replica that is still being copied holds up no restart
        operator.run("node drain 1 --dry-run", 0, "go offline with it:")
        fix = next(f["fix"] for f in findings if "incoming rate" in f["text"])
        operator.run(fix[len("cairn "):])
        operator.run("rebalance status --wait")
        load.end()
        load.finish()

        say("the target is too small, and then dead")
        operator.run("config set copy.max.bytes.per.second=200000000")
        for option in "--dry-run", "":
            operator.run("partition move big/0 --to 3 " + option, 0, "Node 3 would be")
        wait_state(operator, "big/0", "no_room")
        findings = wait_finding(operator, "move_stalled", "would fill its disk")
        check(all(f["code"] != "log_full" for f in findings), "the move has filled its target")
        cluster.nodes[3].kill()
        wait_state(operator, "big/0", "target_dead")
        wait_until("the advice knows that the node has stopped",
                   lambda: "cairn rebalance cancel --stalled" in operator.run("rebalance status"), LIMIT_S, 0.2)
        for code in ("node_down", "at_risk", "metadata_at_risk"):
            wait_finding(operator, code)
        wait_until("the partition that lacks a replica is listed",
                   lambda: [p["topic"] for p in operator.json("partition list --under-replicated")] == ["wide"], LIMIT_S, 0.2)
        operator.run("rebalance cancel --stalled --yes", 0, "cancelled: 1")
        operator.run("rebalance status --wait")
        check(places(operator, "big") == [[1]], "the partition is where it was")

        say("no quorum")
        operator.run(CRAWL)
        operator.run("partition move big/0 --to 2")
        cluster.nodes[1].kill()
        findings = wait_finding(operator, "leaderless")
        check(findings[0]["severity"] == "error", "the worst comes first")
        codes = {f["code"] for f in findings}
        check({"metadata_no_quorum", "move_stalled"} <= codes, "findings: %s" % codes)


TESTS = {"rebalance": rebalance, "stalled_moves": stalled_moves, "throttled_table": throttled_table}
