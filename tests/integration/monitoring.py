"""The metrics of real nodes, the alert rules and the board that use them, and cairn cluster report."""
import itertools
import json
import os
import re
import socket
import struct
import subprocess
import tarfile
import urllib.request

import alert_rules
from cluster import Cluster, check, say, wait_until
from operating import Operator

DEPLOY = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "deploy")
USERS = ("monitoring/alerts.yml", "monitoring/grafana.json", "site/run/monitoring.md", "site/run/lag.md",
         "site/reference/mirrors.md", "site/reference/node-behavior.md")
SECRET = "c2VjcmV0" * 5 + "AAA="
CONFIG = {"http.listen": "127.0.0.1:0", "admin.user": "root",
          "admin.verifier": "SCRAM-SHA-256$4096:c2FsdA==$%s:%s" % (SECRET, SECRET)}


def read(*path):
    with open(os.path.join(*path)) as f:
        return f.read()


def http_address(node):
    return dict(line.split() for line in read(node.data_dir, "addresses").splitlines())["http"]


def scrape(node, query=""):
    address = http_address(node)
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open("http://%s/metrics%s" % (address, query), timeout=30) as answer:
        return answer.read().decode()


def total(cluster, series):
    """The sum of all samples that begin with @series."""
    return sum(float(line.split()[-1]) for node in cluster.running() for line in scrape(node).splitlines()
               if line.startswith(series))


def kafka_asks_for_unknown_topic(node):
    request = struct.pack(">hhihih4s?", 3, 4, 1, -1, 1, 4, b"none", False)  # Metadata 4
    with socket.create_connection(("127.0.0.1", node.kafka_port), 30) as s:
        s.sendall(struct.pack(">i", len(request)) + request)
        s.recv(4)


def targets_are_all_nodes(cluster, addresses):
    wanted = [{"targets": [address], "labels": {"__meta_cairn_node_id": str(node), "__meta_cairn_rack": ""}}
              for node, address in sorted(addresses.items())]
    wait_until("each node lists %s" % wanted,
               lambda: all(json.loads(scrape(node, "/targets")) == wanted for node in cluster.running()), 60, 0.2)


def names_exist(page):
    known = set()
    for name, kind in re.findall(r"^# TYPE (\S+) (\S+)", page, re.M):
        check(name not in known, "%s appears twice" % name)
        known |= {name, name + "_bucket"} if kind == "histogram" else {name}
    for user in USERS:
        named = set(re.findall(r"\b(?:cairn|process)_\w+", read(DEPLOY, user)))
        check(named and named <= known, "%s names metrics that do not exist: %s" % (user, named - known))


def promtool_agrees(program, page, folder):
    queries = [t["expr"] for panel in json.loads(read(DEPLOY, USERS[1]))["panels"] for t in panel["targets"]]
    rules = [{"record": "q%d" % i, "expr": q.replace("$__rate_interval", "1m")} for i, q in enumerate(queries)]
    with open(os.path.join(folder, "board.yml"), "w") as f:
        json.dump({"groups": [{"name": "board", "rules": rules}]}, f)
    for words in (["metrics"], ["rules", os.path.join(DEPLOY, USERS[0]), f.name]):
        done = subprocess.run([program, "check", *words], input=page, capture_output=True, text=True)
        check(done.returncode == 0, "promtool check %s: %s%s" % (words[0], done.stdout, done.stderr))


def pages_when_nothing_works(program, folder):
    """Each case: the values of `up` for each node, other series, and the critical alerts that fire after five minutes."""
    full = {'cairn_check_finding{job="cairn",instance="0",severity="error",code="disk_full"}': "1+0x9"}
    cases = [(["1+0x9"] * 3, {}, []), (["0+0x9", "0+0x9", "1+0x9"], {}, []),
             (["1 1 0+0x7"] * 3, {}, ["CairnClusterDown"]), (["1 1 stale"] * 3, {}, ["CairnClusterDown"]),
             ([], {'up{job="other"}': "1+0x9"}, ["CairnClusterDown"]), (["1+0x9"] * 3, full, ["CairnDiskFull"])]
    tests = []
    for ups, others, alerts in cases:
        series = {'up{job="cairn",instance="%d"}' % i: values for i, values in enumerate(ups)} | others
        tests.append(alert_rules.case(series, "count by (alertname) (%s)" % alert_rules.CRITICAL, "5m",
                                      ['{alertname="%s"}' % name for name in alerts]))
    alert_rules.run_cases(program, folder, tests)


def clusters_are_kept_apart():
    for labels in re.findall(r"\b(?:by|on) \((.*?)\)", read(DEPLOY, USERS[0])):
        check(labels.startswith("job, namespace"), "an alert mixes clusters: by (%s)" % labels)
    for target in (t for panel in json.loads(read(DEPLOY, USERS[1]))["panels"] for t in panel["targets"]):
        mixed = re.search(r'\b(?:cairn|process)_\w+\b(?!{job="\$job", namespace="\$namespace")', target["expr"])
        check(mixed is None, "a panel mixes clusters: " + target["expr"])


def alerts_name_groups(program, folder):
    """Each warning about a group fires one alert, which outlasts a change of coordinator."""
    tests = []
    for code, alert in (("lost_records", "GroupLostRecords"), ("retention_risk", "GroupRetentionRisk"), ("stalled", "GroupBehind"),
                        ("stopped", "GroupBehind"), ("falling_behind", "GroupBehind"), ("lag_objective", "GroupBehind"),
                        ("retries_unread", "RetriesStuck"), ("dead_letters_expiring", "DeadLettersAtRisk")):
        series = {'up{job="cairn"}': "1+0x70", 'cairn_group_lost_records{job="cairn",group="muted"}': "5+0x70",
                  'cairn_check_finding{job="cairn",severity="warning",code="group_%s"}' % code: "1+0x70",
                  'cairn_group_alarm{job="cairn",instance="0",group="g",code="group_%s"}' % code: "1+0x68 stale",
                  'cairn_group_alarm{job="cairn",instance="1",group="g",code="group_%s"}' % code: "_x69 1 1"}
        tests.append(alert_rules.case(series, 'count by (alertname, group) (ALERTS{alertstate="firing"})', "69m",
                                      ['{alertname="Cairn%s",group="g"}' % alert]))
    alert_rules.run_cases(program, folder, tests)


def lost_records_are_reported(cluster, operator):
    operator.run("topic create brief --partitions 1", 0)
    subprocess.run(operator.words("produce --topic brief"), input=b"x\n" * 100, check=True, capture_output=True)
    operator.run("consume --topic brief --group slow -n 10", 0)
    retention_ms = itertools.count(1)

    def counted():
        operator.run("topic alter brief --config retention.ms=%d --yes" % next(retention_ms), 0)  # each change starts a check
        return total(cluster, 'cairn_group_lost_records{group="slow"}') == 90

    wait_until("the loss is counted", counted, 60, 0.2)
    operator.run("config alter group.slow.lag.objective.seconds=86400", 0)
    wait_until("the loss is an alarm",
               lambda: total(cluster, 'cairn_group_alarm{group="slow",code="group_lost_records"}') == 1, 60, 0.2)
    operator.run("group lag slow", 0, "Deleted before the group committed them: 90 records")
    operator.run("consume --topic brief --group slow", 1, "cairn group reset-offsets slow --topic")
    with subprocess.Popen(operator.words("group lag slow --watch --interval 100ms --json"), stdout=subprocess.PIPE) as watch:
        samples = [json.loads(watch.stdout.readline()) for _ in range(2)]
        watch.terminate()
    check(all(s["lost_records"] == 90 and s["alarms"] == ["group_lost_records"] for s in samples), "--watch: %s" % samples)
    operator.run("group lag slow --acknowledge", 0, "Acknowledged the loss of")
    wait_until("the alarm has ended", lambda: total(cluster, "cairn_group_alarm{") == 0, 60, 0.2)


def reset_does_not_hide_a_loss(operator):
    operator.run("topic create trimmed --partitions 1", 0)
    subprocess.run(operator.words("produce --topic trimmed"), input=b"x\n" * 100, check=True, capture_output=True)
    operator.run("consume --topic trimmed --group late -n 10", 0)
    operator.run("topic delete-records trimmed --before-offset 50 -y", 0)
    operator.run("group reset-offsets late --topic trimmed --to-latest --execute -y", 0)
    operator.run("group lag late", 0, "committed them: 40 records")


def list_shows_watched_and_muted_groups(operator):
    """The group slow is watched, and late is not."""
    def rows():
        lines = subprocess.check_output(operator.words("group list"), text=True).splitlines()
        return {line.split()[0]: re.split("  +", line)[6:] for line in lines}

    def shows(header, **groups):
        wait_until("the list shows %s" % groups, lambda: rows() == {"GROUP": header, **groups}, 60, 0.2)

    for group in "slow", "late":
        operator.run("group reset-offsets %s --all-topics --to-latest --execute -y" % group, 0)
    shows(["STATUS", "ALERTS"], slow=["keeping up", "watched"], late=["keeping up"])
    operator.run("config alter group.slow.lag.muted=soon", 1, "or the end of the mute")
    operator.run("config alter group.slow.lag.muted=2999-01-01T06:00:00+01:00 group.l*.lag.muted=2h", 0)
    shows(["STATUS", "ALERTS"], slow=["keeping up", "watched,muted"], late=["keeping up", "muted"])
    operator.run("group lag slow", 0, "Warnings are muted until 2999-01-01 05:00:00 UTC.")
    operator.run("config alter group.slow.lag.muted=2020-01-01 group.l*.lag.muted= group.slow.lag.objective.seconds=", 0)
    shows(["STATUS"], slow=["keeping up"], late=["keeping up"])


def report_is_whole(operator):
    """Node 3 is dead."""
    operator.run("cluster report --output /nowhere/r.tar.gz", 1, "cannot be written")
    operator.run("cluster report --output r.tar.gz", 0, "lacks node-3")
    with tarfile.open(os.path.join(operator.cluster.dir, "r.tar.gz")) as archive:
        files = {m.name.split("/", 1)[1]: archive.extractfile(m).read().decode() for m in archive}
    for name, text in (("node-1/cairnd.log", "node_started"), ("node-2/metrics.txt", "cairn_node_id 2"),
                       ("node-2/cairnd.conf", "node.id = 2 # flag"), ("findings.json", "node_down"),
                       ("partitions.json", '"t"'), ("configs.json", "moves.paused"), ("cluster.json", "node-3")):
        check(text in files.get(name, ""), "%s of the report lacks %s" % (name, text))
    jobs = {job["name"]: job for job in json.loads(files["node-1/jobs.json"])}
    check(jobs["tier_location"]["last_success_ms"] > 0 and {"step", "last_error"} <= set(jobs["tier_location"]), jobs)
    check(not any(SECRET in text for text in files.values()), "the report has a secret")


def monitoring(env):
    with Cluster.started(env.build_dir, shards=2, config=CONFIG) as cluster:
        cluster.create_topic("t", 6)
        operator = Operator(env, cluster)
        subprocess.run(operator.words("produce --topic t"), input=b"one\ntwo\n", check=True, capture_output=True)
        operator.run("partition move none/0 --to 1", 1)
        kafka_asks_for_unknown_topic(cluster.nodes[1])
        for series in ('cairn_request_duration_seconds_count{protocol="native",api="PRODUCE"}',
                       'cairn_request_errors_total{protocol="native",api="MOVE_PARTITIONS",code="UNKNOWN_TOPIC"}',
                       'cairn_request_errors_total{protocol="kafka",api="Metadata",code="UNKNOWN_TOPIC_OR_PARTITION"}',
                       "cairn_log_sync_duration_seconds_sum", "cairn_peer_round_trip_seconds_sum",
                       'cairn_topic_bytes{topic="t"}', "process_resident_memory_bytes"):
            wait_until("%s is above 0" % series, lambda: total(cluster, series) > 0, 60, 0.2)
        for query, wanted in (("", False), ("?partitions=other", False), ("?partitions=t", True), ("?partitions=%2A", True)):
            check(any('partition="' in scrape(n, query) for n in cluster.running()) == wanted, "partitions with " + query)
        wait_until("nothing is at risk", lambda: total(cluster, "cairn_partitions_at_risk") == 0, 60, 0.2)

        ports = {node.id: http_address(node) for node in cluster.running()}
        targets_are_all_nodes(cluster, ports)
        cluster.nodes[3].kill()
        for series, value in (("cairn_nodes_missing", 2), ("cairn_partitions_at_risk", 6),
                              ('cairn_check_finding{severity="warning",code="node_down"}', 1)):
            wait_until("%s is %d" % (series, value), lambda: total(cluster, series) == value, 60, 0.2)
        targets_are_all_nodes(cluster, ports)
        page = scrape(cluster.nodes[1], "?partitions=*")
        names_exist(page)
        program = alert_rules.promtool(cluster.dir)
        promtool_agrees(program, page, cluster.dir)
        pages_when_nothing_works(program, cluster.dir)
        alerts_name_groups(program, cluster.dir)
        alert_rules.run_cases(program, cluster.dir, alert_rules.error_cases() + alert_rules.two_cluster_cases())
        alert_rules.run_cases(program, cluster.dir, alert_rules.compaction_cases() + alert_rules.incident_cases())
        alert_rules.run_cases(program, cluster.dir, alert_rules.rack_cases() + alert_rules.headroom_cases())
        alert_rules.run_cases(program, cluster.dir, alert_rules.single_page_cases() + alert_rules.unscraped_cases())
        clusters_are_kept_apart()
        report_is_whole(operator)


def group_status(env):
    with Cluster.started(env.build_dir, config=CONFIG) as cluster:
        operator = Operator(env, cluster)
        lost_records_are_reported(cluster, operator)
        reset_does_not_hide_a_loss(operator)
        list_shows_watched_and_muted_groups(operator)


TESTS = {"monitoring": monitoring, "group_status": group_status}
