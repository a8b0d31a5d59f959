"""Where replicas go when a cluster grows and shrinks, and what is refused because it would not fit."""

import collections
import json
import pathlib
import random
import subprocess

from cluster import Checker, Cluster, check, say, wait_until
from members import ends
from operating import Operator

LIMIT_S = 120
COUNTS = "--goals racks,topics,replicas,bytes,leaders"  # the measured load depends on the machine
SMALL_LOGS = {"log.file.bytes": "8M", "log.reserve.bytes": "64M", "log.max.bytes": "128M"}


def rack_of(node):
    return "abc"[(node - 1) % 3]


def places(operator):
    topics = collections.defaultdict(list)
    for partition in operator.json("partition list"):
        topics[partition["topic"]].append(partition["replicas"])
    return topics


def fill(env, operator, topic, megabytes):
    line = random.Random(env.seed).randbytes(50_000).hex()
    text = "".join(f"{key}:{line}\n" for key in range(10 * megabytes))
    subprocess.run(operator.words(f"produce --topic {topic} --key-delimiter :"), input=text, text=True, check=True)


def whole_plan(operator, options):
    """A busy machine makes partitions look unhealthy for a moment."""

    def made():
        plan = operator.json(f"rebalance plan --output plan.json {options}")
        return plan["left_out"] == 0 and all("fill_percent" in node for node in plan["nodes"]) and plan

    return wait_until("a plan has all partitions", made, LIMIT_S, 0.2)


def check_spread(operator, nodes):
    for topic, partitions in places(operator).items():
        for replicas in partitions:
            check(sorted(map(rack_of, replicas)) == list("abc"), f"{topic} has a partition on {replicas}")
        for what in [node for replicas in partitions for node in replicas], [replicas[0] for replicas in partitions]:
            counts = [what.count(node) for node in nodes]
            check(max(counts) - min(counts) <= 1, f"{topic} is uneven: {partitions}")


def check_formats(operator):
    """A pipe gets further columns only on request, and dry runs print no tables into it."""
    for line in f"rebalance plan {COUNTS}", "rebalance apply plan.json --dry-run":
        rows = [row.split() for row in operator.run(line).splitlines()]
        check(rows[0] == ["PARTITION", "FROM", "TO", "COPIES"], f"{line}: {rows}")
        check(["NODE", "RACK", "REPLICAS", "LEADERS", "COORDINATORS", "BYTES", "LOAD/S"] in rows, f"{line}: {rows}")
        wide = operator.run(f"{line} --wide", 0, "PEAK")
        check(wide.splitlines()[1].split()[-1] in COUNTS.split()[1].split(","), f"no reason is shown: {wide}")
    for line in "node decommission 1", "topic alter medium --replicas 5", "topic alter --all --replicas 5":
        check("LEADERS" not in operator.run(f"{line} --dry-run"), f"{line} prints a plan into a pipe")


def findings(operator):
    """Waits until the check passes, as the gate of a rolling restart does."""

    def passed():
        report = operator.json("cluster check", None)
        return report["healthy"] and report

    return {f["code"]: f for f in wait_until("the check passes", passed, LIMIT_S, 0.2)["findings"]}


def check_missing_rack(operator):
    """Node 6 has no rack."""
    found = findings(operator)
    check(found["rack_missing"]["text"].startswith("Node 6 has no rack"), f"findings: {found}")
    check(found["uneven"]["fix"].startswith("set node.rack"), f"the check advises a rebalance at once: {found}")
    for line in "rebalance plan", "rebalance apply --dry-run", "node decommission 4 --dry-run":
        operator.run(line, 0, "warning: Node 6 has no rack")
        done = subprocess.run(operator.words(line + " --json"), capture_output=True, text=True, check=True)
        check("Node 6 has no rack" in json.loads(done.stdout)["warnings"][0], f"{line}: {done.stdout}")
        check("no rack" not in done.stderr, f"{line} --json: {done.stderr}")
    operator.run("topic alter medium --replicas 5 --dry-run", 0, "warning: Node 6 has no rack")


def three_to_six_and_back(env):
    with Cluster(env.cairnd) as cluster:
        for number, node in cluster.nodes.items():
            node.config["node.rack"] = rack_of(number)
        cluster.start()
        cluster.wait_formed(3)
        operator = Operator(env, cluster)
        for topic, partitions, megabytes in ("large", 6, 12), ("medium", 6, 2), ("idle", 18, 0), ("busy", 12, 0):
            cluster.create_topic(topic, partitions, 3)
            fill(env, operator, topic, megabytes)
        clients = Checker(env.checker, cluster, "busy", rate=300, partitions=12)
        for text in "1 live node would be left", "--replicas 1 ":
            operator.run("node decommission 1 2 --dry-run", 1, text)
        for number in 4, 5, 6:
            node = cluster.add_node()
            node.config["node.rack"] = rack_of(number) if number < 6 else ""
            node.start()
        cluster.wait_formed(6)

        say("a forgotten rack")
        check_missing_rack(operator)
        node.kill()
        node.config["node.rack"] = rack_of(6)
        node.start()
        wait_until("node 6 has its rack", lambda: "rack_missing" not in findings(operator), LIMIT_S, 0.2)

        say("grow")
        some = whole_plan(operator, f"{COUNTS} --topic *e* --exclude-topic idle --exclude-topic __* --max-copy 9M")
        check({move["topic"] for move in some["moves"]} <= {"large", "medium"}, f"other topics move: {some}")
        check(0 < some["bytes"] <= 9 << 20 and some["unfinished"], f"the limit is not kept: {some}")
        whole_plan(operator, COUNTS)
        check_formats(operator)
        operator.run("rebalance apply plan.json --yes")
        check_spread(operator, range(1, 7))
        check(not whole_plan(operator, COUNTS)["moves"], "a second plan is not empty")

        say("more replicas, and fewer")
        operator.run("topic alter medium --replicas 5 --wait")
        operator.run("topic alter medium --replicas 3 --wait")
        check_spread(operator, range(1, 7))

        say("shrink")
        plan = whole_plan(operator, "--remove-node 4,5,6")
        check({move["reason"] for move in plan["moves"]} == {"removal"}, f"the plan does more: {plan}")
        review = operator.run("rebalance apply plan.json --dry-run --wide")
        check("is not met" not in review, f"apply judges the plan by other goals: {review}")
        operator.run("node decommission 4 5 6 --yes --wait", 0, "Node 6 was removed")
        for number in 4, 5, 6:
            ends(cluster.nodes[number], "was removed")
        for topic, partitions in places(operator).items():
            check(all(sorted(replicas) == [1, 2, 3] for replicas in partitions), f"{topic} is on {partitions}")
        clients.end()
        clients.finish()


def what_cannot_fit_is_refused(env):
    with Cluster(env.cairnd, nodes=2) as cluster:
        cluster.nodes[2].config.update(SMALL_LOGS)
        cluster.start()
        cluster.wait_formed(2)
        operator = Operator(env, cluster)
        cluster.create_topic("t", 1, 1)
        operator.run("partition move t/0 --to 1 --wait")
        fill(env, operator, "t", 70)

        plan = whole_plan(operator, "--replicas t=2")
        check(plan["obstacles"] and plan["nodes"][1]["fill_percent"]["peak"] > 90, f"the plan fits: {plan}")
        plan.update(obstacles=[], nodes=[], bytes=0)
        plan["moves"][0]["bytes"] = 0
        pathlib.Path(cluster.dir, "edited.json").write_text(json.dumps(plan))
        pathlib.Path(cluster.dir, "t.yaml").write_text("topics:\n  - name: t\n    replication: 2\n")
        for line in (
            "rebalance apply edited.json --yes",
            "topic alter t --replicas 2 --dry-run",
            "topic alter t --replicas 2",
            "topic alter --all --replicas 2",
            "partition move t/0 --replicas 2",
            "apply t.yaml",
        ):
            operator.run(line, 1, "enlarge its log by")
        operator.run("rebalance plan --remove-node 9", 1, "node 9 is not part")
        operator.run("rebalance plan --replicas t", 2, "TOPIC=N")
        operator.run("rebalance plan --topic nothing", 1, "no topic matches")
        check(places(operator)["t"] == [[1]], "a refused change has begun")

        operator.run("topic alter t --replicas 2 --force", 0, "warning: the plan does not fit")
        check(places(operator)["t"] == [[1, 2]], "the forced change has not begun")


TESTS = {f.__name__: f for f in (three_to_six_and_back, what_cannot_fit_is_refused)}
