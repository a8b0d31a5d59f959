"""Where replicas go when a cluster grows and shrinks, and what is refused because it would not fit."""

import collections
import json
import pathlib
import random
import subprocess
import tempfile

from cluster import UNCOMPRESSED, Checker, Cluster, check, say, wait_until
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
    with tempfile.NamedTemporaryFile("w", suffix=".yaml") as declaration:
        declaration.write("topics: [{name: medium, partitions: 6, replication: 5}]")
        declaration.flush()
        for line in (
            "rebalance plan",
            "rebalance apply --dry-run",
            "node decommission 4 --dry-run",
            "topic alter medium --replicas 5 --dry-run",
            "partition move medium/0 --replicas 5 --dry-run",
            "partition move medium/0 --to 4,5,6 --dry-run",
            f"apply {declaration.name} --adopt --dry-run",
        ):
            operator.run(line, 0, "warning: Node 6 has no rack")
            done = subprocess.run(operator.words(line + " --json"), capture_output=True, text=True, check=True)
            warnings = json.loads(done.stdout)["warnings"]
            check(sum("Node 6 has no rack" in text for text in warnings) == 1, f"{line}: {done.stdout}")
            check("no rack" not in done.stderr, f"{line} --json: {done.stderr}")


def reassignment(*entries, **fields):
    """The JSON of kafka-reassign-partitions. Each entry changes the fields of one valid entry."""
    valid = {"topic": "idle", "partition": 0, "replicas": [4, 5, 6]}
    return json.dumps({"version": 1, "partitions": [valid | entry for entry in entries]} | fields, indent=1)


def apply_input(operator, content, options, status=0):
    """Returns the standard output, and the standard error."""
    words = operator.words(f"rebalance apply - {options}")
    done = subprocess.run(words, input=content, capture_output=True, cwd=operator.cluster.dir)
    check(done.returncode == status, f"{content!r}: {done}")
    return done.stdout.decode(), done.stderr.decode()


def check_wrong_reassignments(operator):
    generated = "Current partition replica assignment\n{0}\n\nProposed partition reassignment configuration\n{0}\n"
    before = places(operator)
    for content, error in (
        (reassignment({}, {"partition": 1, "replicas": [0, 1, 2]}), 'entry 2 of "partitions": node 0 is not part'),
        (reassignment({}, {}), "idle/0 is listed twice"),
        (reassignment({"partition": 18}), 'no partition 18 of topic "idle"'),
        (reassignment({"partition": 1 << 32}), "missing or invalid"),
        (reassignment({"partition": "0"}), "numbers take no quotes"),
        (reassignment({"topic": "\x1b[2J"}), "no partition 0 of topic"),
        (reassignment({"replicas": []}), "1 to 7 nodes"),
        (reassignment({"replicas": ["1"]}), "numbers take no quotes"),
        (reassignment({"replicas": [1, 2, 1]}), "node 1 is named twice"),
        (reassignment({"log_dirs": ["any"]}), "one item for each replica"),
        (reassignment({"log_dirs": ["any", "/disk2", "any"]}), "--dir DIR"),
        (reassignment({}, version=2), '"version": 1'),
        (reassignment(), "not empty"),
        (generated.format(reassignment({})), "keep only the JSON below"),
        ('{"version": 1, "topics": [{"topic": "idle"}]}', "neither"),
        ("", "line 1"),
    ):
        _, said = apply_input(operator, content.encode(), "--yes", 1)
        check(said.startswith("cairn: standard input") and error in said and "\x1b" not in said, f"{content}: {said}")
    check(places(operator) == before, "a refused file has moved a partition")


def check_reassignments(operator):
    """Kafka's JSON takes a replica from a partition of the topic "idle", and gives it back."""
    idle = places(operator)["idle"]
    fewer = reassignment({"replicas": idle[0][:2], "log_dirs": ["any"] * 2}, {"partition": 1, "replicas": idle[1]})
    lowers = "This plan lowers the replication factor of 1 partition: idle/0 from 3 to 2."
    for encoding in "utf-8", "utf-8-sig":
        out, said = apply_input(operator, fewer.replace("\n", "\r\n").encode(encoding), "--dry-run --json")
        check(json.loads(out) == {"moves": 1, "skipped": [], "arrived": False, "warnings": [lowers]}, out)
        check(said == "", f"--json prints {said}")
    _, said = apply_input(operator, fewer.encode(), "", 2)
    check(lowers in said and "confirm with --yes" in said, f"the warning does not precede the question: {said}")

    operator.run("rebalance pause")
    apply_input(operator, reassignment({}).encode(), "--yes --no-wait")
    _, said = apply_input(operator, fewer.encode(), "--yes --no-wait")
    check("replaces moves that were in progress: 1" in said, said)
    operator.run("rebalance resume --wait")
    check(places(operator)["idle"] == [idle[0][:2], *idle[1:]], f"idle is on {places(operator)['idle']}")
    back = reassignment({"replicas": idle[0]}).encode()
    check("lowers" not in apply_input(operator, back, "--yes")[1], "more replicas get a warning")
    check("No partition changes" in apply_input(operator, back, "--yes")[0], "the same file moves something again")


def check_piped_plan(operator):
    plan = json.loads(operator.run(f"rebalance plan {COUNTS} --output -"))
    check(not pathlib.Path(operator.cluster.dir, "-").exists(), 'a file is named "-"')
    manual = operator.run("rebalance plan --help")
    for field in *plan, *plan["moves"][0]:
        check(f'"{field}"' in manual, f"the field {field} is not documented")
    plan["moves"][0]["to"].pop()
    _, said = apply_input(operator, json.dumps(plan).encode(), "--dry-run")
    check("lowers the replication factor of 1 partition" in said, f"an edited plan gets no warning: {said}")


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

        say("other kinds of plans")
        check_wrong_reassignments(operator)
        check_reassignments(operator)

        say("grow")
        some = whole_plan(operator, f"{COUNTS} --topic *e* --exclude-topic idle --exclude-topic __* --max-copy 9M")
        check({move["topic"] for move in some["moves"]} <= {"large", "medium"}, f"other topics move: {some}")
        check(0 < some["bytes"] <= 9 << 20 and some["unfinished"], f"the limit is not kept: {some}")
        whole_plan(operator, COUNTS)
        check_formats(operator)
        check_piped_plan(operator)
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
        wait_until(  # a partition has no size while its leadership moves
            "apply judges the plan by its own goals",
            lambda: "is not met" not in operator.run("rebalance apply plan.json --dry-run --wide"),
            LIMIT_S,
        )
        operator.run("node decommission 4 5 6 --yes --wait", 0, "Node 6 was removed")
        for number in 4, 5, 6:
            ends(cluster.nodes[number], "was removed")
        for topic, partitions in places(operator).items():
            check(all(sorted(replicas) == [1, 2, 3] for replicas in partitions), f"{topic} is on {partitions}")
        clients.end()
        clients.finish()


def what_cannot_fit_is_refused(env):
    with Cluster(env.cairnd, nodes=2, config=UNCOMPRESSED) as cluster:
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

        moved = operator.json("partition move t/0 --to 2 --dry-run")
        check("enlarge its log by" in moved["warnings"][0], f"the move seems to fit: {moved}")
        operator.run("topic alter t --replicas 2 --force", 0, "warning: the plan does not fit")
        check(places(operator)["t"] == [[1, 2]], "the forced change has not begun")


def unchecked_move_says_so(env):
    with Cluster(env.cairnd, nodes=3) as cluster:
        cluster.start()
        cluster.wait_formed()
        operator = Operator(env, cluster)
        cluster.create_topic("t", 1, 1)
        operator.run("partition move t/0 --to 1 --wait")
        check("warnings" not in operator.json("partition move t/0 --to 3 --dry-run"), "a move that fits has warnings")
        cluster.nodes[3].kill()
        moved = operator.json("partition move t/0 --to 1,2,3 --dry-run")
        check("could not be checked (node 3 did not answer)" in moved["warnings"][0], f"no warning: {moved}")


TESTS = {f.__name__: f for f in (three_to_six_and_back, what_cannot_fit_is_refused, unchecked_move_says_so)}
