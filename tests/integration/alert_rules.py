"""Runs alert rules on invented series, with promtool."""

import json
import re
import shutil
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RULES = ROOT / "deploy/monitoring/alerts.yml"
CRITICAL = 'ALERTS{alertstate="firing",severity="critical"}'
CRITICAL_WITHIN = "3m"


def debian_program(folder, package, name, data=""):
    """Unpacks it and the path `data`, because the package's server would start if it were installed."""
    if shutil.which(name):
        return name
    unpack = f"dpkg-deb --fsys-tarfile {package}_*.deb | tar -x ./usr/bin/{name} {data}"
    subprocess.run(f"apt-get -qq download {package} && {unpack}", shell=True, cwd=folder, check=True)
    return str(Path(folder, "usr/bin", name))


def promtool(folder):
    """Debian 12 has it only in the package of the server."""
    return debian_program(folder, "prometheus", "promtool")


def case(series, query, time, labels):
    """`series` has a value each minute. At `time`, `query` must return just a 1 for each set of `labels`."""
    samples = [{"labels": each, "value": 1} for each in labels]
    return {
        "interval": "1m",
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "promql_expr_test": [{"expr": query, "eval_time": time, "exp_samples": samples}],
    }


def run_cases(program, folder, cases, rules=RULES):
    path = Path(folder, "cases.yml")
    path.write_text(json.dumps({"rule_files": [str(rules)], "tests": cases}))
    done = subprocess.run([program, "test", "rules", path], capture_output=True, text=True)
    assert done.returncode == 0, f"promtool test rules: {done.stdout}{done.stderr}"


def finding_codes():
    """All that a node can report. Some get their severity at run time, so each is tried as an error."""
    sources = "".join(path.read_text() for path in (ROOT / "node").rglob("*.[ch]"))
    codes = set(
        re.findall(r'check_add\(\s*\w+,[^";]*"(\w+)"', sources) + re.findall(r'X\(\w+, "(group_\w+)"\)', sources)
    )
    assert {"metadata_no_quorum", "certificate_expires", "group_lost_records"} <= codes, codes
    return sorted(codes)


def error_cases():
    """Each finding has its own cluster. An error pages once, also if its node changes; a short one does not."""
    codes = finding_codes()

    def cluster_for_each(severity, *nodes):
        common = f'job="cairn",severity="{severity}"'
        return {'up{job="cairn"}': "1+0x9"} | {
            f'cairn_check_finding{{{common},namespace="{code}",instance="{n}",code="{code}"}}': values
            for code in codes
            for n, values in enumerate(nodes)
        }

    query = f"count by (namespace) ({CRITICAL})"
    paged = [f'{{namespace="{code}"}}' for code in codes]
    return [
        case(cluster_for_each("error", "1+0x9"), query, CRITICAL_WITHIN, paged),
        case(cluster_for_each("error", "1 1 stale", "_ _ 1+0x7"), query, CRITICAL_WITHIN, paged),
        case(cluster_for_each("error", "1 stale"), f"count_over_time({CRITICAL}[9m])", "9m", []),
        case(cluster_for_each("warning", "1+0x9"), 'ALERTS{alertname="CairnClientsAffected"}', "9m", []),
    ]


def compaction_cases():
    """A pass that fails is repeated every 20 minutes. One failure is no alert."""
    counts = {"always": [minute // 20 for minute in range(100)], "once": [0] * 20 + [1] * 80}
    series = {
        f'cairn_compactions_failed_total{{instance="{name}",shard="0"}}': " ".join(map(str, values))
        for name, values in counts.items()
    }
    fired = 'max by (instance) (max_over_time(ALERTS{alertname="CairnCompactionFailing",alertstate="firing"}[99m]))'
    return [case(series, fired, "99m", ['{instance="always"}'])]


def rack_cases():
    """A forgotten rack fires after an hour, even if the metadata leader changes. A rolling restart takes less."""
    finding = 'cairn_check_finding{{severity="note",code="rack_missing",namespace="{}",instance="{}"}}'.format
    series = {
        'up{job="cairn"}': "1x70",
        finding("forgotten", 1): "1x29 stale",
        finding("forgotten", 2): "_x30 1x40",
        finding("restarted", 1): "1x55 stale",
    }
    fired = 'count by (alertname, namespace) (count_over_time(ALERTS{alertstate="firing"}[70m]))'
    return [case(series, fired, "70m", ['{alertname="CairnRackMissing",namespace="forgotten"}'])]


def headroom_cases():
    """A lasting lack of room fires after an hour, even if the next metadata leader needs time for its prediction."""
    missing = 'cairn_node_loss_missing_bytes{{namespace="{}",instance="{}"}}'.format
    series = {
        'up{job="cairn"}': "1x70",
        missing("full", 1): "5000x29 0x40",
        missing("full", 2): "0x35 5000x34",
        missing("briefly", 1): "5000x30 0x39",
    }
    fired = 'count by (alertname, namespace) (count_over_time(ALERTS{alertstate="firing"}[70m]))'
    return [case(series, fired, "70m", ['{alertname="CairnNoRoomForNodeLoss",namespace="full"}'])]


def incident_cases():
    """Each incident lasts 20 minutes. It fires exactly one alert, which has ended 15 minutes later."""

    def during(*names, value=1):
        return dict.fromkeys(names, f"{value}x20 stale")

    def errors(*codes):
        return during(*(f'cairn_check_finding{{severity="error",code="{code}"}}' for code in codes))

    def alarms(*codes):
        return during(*(f'cairn_group_alarm{{group="g",code="group_{code}"}}' for code in codes))

    no_leaders = during("cairn_partitions_without_leader") | during("cairn_metadata_leader", value=0)
    watched = during('cairn_group_lag_objective_seconds{group="g"}')
    incidents = [
        ("CairnPartitionsWithoutLeader", no_leaders | errors("leaderless", "metadata_no_quorum")),
        ("CairnPartitionsWithoutLeader", no_leaders | errors("leaderless", "partitions_held")),
        ("CairnClientsAffected", watched | errors("partitions_held")),
        ("CairnLogFull", during("cairn_log_full", "cairn_partitions_at_risk") | errors("log_full", "at_risk")),
        ("CairnDiskFull", during("cairn_log_full") | errors("log_full", "disk_full")),
        ("CairnGroupLate", watched | alarms("lag_objective", "stopped", "retries_unread")),
        ("CairnGroupLate", watched | alarms("lag_objective", "failing")),
        ("CairnGroupMissing", watched | during('cairn_group_missing_seconds{group="g"}', value=2)),
        (None, watched | during('cairn_group_missing_seconds{group="g"}', value=1)),
        ("CairnGroupRetentionRisk", during('cairn_group_inactive{group="g"}') | alarms("lost_records")),
        ("CairnTransactionOpen", during('cairn_topic_open_transaction_seconds{topic="t"}', value=400)),
        ("CairnNodeRestarting", {"cairn_uptime_seconds": "30 10 " * 10 + "70+60x20"}),
        (None, {"cairn_uptime_seconds": "9000 10 70 10 70 10+60x35"}),  # three rolling restarts
    ]
    cases = []
    for alert, series in incidents:
        inputs = series | {'up{job="cairn"}': "1x40"}
        fired = 'count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[35m]))'
        cases.append(case(inputs, fired, "35m", [f'{{alertname="{alert}"}}'] if alert else []))
        cases.append(case(inputs, "ALERTS", "35m", []))
    return cases


def single_page_cases():
    """Each incident pages once, with the named alert, which fires without a break from minute 16 to 29, and has ended
    by minute 37. The series have a value each minute."""

    def alarm(code, node=1):
        return f'cairn_group_alarm{{group="g",code="group_{code}",instance="{node}"}}'

    def error(code):
        return f'cairn_check_finding{{job="cairn",severity="error",code="{code}",instance="1"}}'

    def every(minutes):
        return ("1 " + "_ " * (minutes - 1)) * (30 // minutes) + "stale"

    objective = 'cairn_group_lag_objective_seconds{group="g"}'
    restart = "1x19 stale _ _ 1x6 stale"
    restarted = {
        'up{job="cairn",instance="1"}': "1x19 0 0 1x20",
        'cairn_uptime_seconds{job="cairn",instance="1"}': "9000x19 stale _ 5+60x20",
    }
    incidents = [
        ("CairnGroupLate", {alarm("lag_objective"): "1x19 stale", alarm("lag_objective", 2): "_x23 1x6 stale"}),
        ("CairnGroupLate", {alarm("stalled"): every(3), objective: every(3)}),
        ("CairnGroupLate", {alarm("stalled"): "1 _ " * 10 + "stale _ 1 _ 1 _ 1 _ 1 stale", objective: every(2)}),
        ("CairnGroupLate", {alarm("lag_objective"): "1x15 stale", alarm("failing"): "_x10 1x19 stale"}),
        ("CairnGroupLate", {alarm("failing"): "1x29 stale", alarm("lag_objective"): "_ 1x28 stale"}),
        ("CairnGroupFailing", {alarm("failing"): "1x29 stale", alarm("lag_objective"): "_x20 1x9 stale"}),
        ("CairnGroupFailing", {alarm("failing"): "1x9 stale", alarm("retries_unread"): "_x8 1x21 stale"}),
        ("CairnGroupFailing", {alarm("failing"): restart}),
        ("CairnGroupLostRecords", {alarm("lost_records"): restart}),
        ("CairnPartitionsAtRisk", {"cairn_partitions_at_risk": "1x19 0 1x8 0x20"}),
        ("CairnLogFull", restarted | {'cairn_log_full{job="cairn",instance="1"}': restart}),
        ("CairnDiskFull", restarted | {error("disk_full"): restart}),
        ("CairnDiskHangs", {error("disk_hangs"): restart}),
        ("CairnTieredTopicUnavailable", {error("tier_records_refused"): restart}),
        ("CairnClientsAffected", {error("certificate_expires"): restart}),
    ]
    steady = {'up{job="cairn"}': "1x40", objective: "1x40"}
    cases = []
    for alert, series in incidents:
        each = case(
            steady | series,
            f"count by (alertname) (count_over_time({CRITICAL}[37m]))",
            "37m",
            [f'{{alertname="{alert}"}}'],
        )
        each["promql_expr_test"] += [
            {"expr": f"count({CRITICAL})", "eval_time": f"{minute}m", "exp_samples": [{"labels": "{}", "value": 1}]}
            for minute in range(16, 30)
        ] + [{"expr": "ALERTS", "eval_time": "37m", "exp_samples": []}]
        cases.append(each)
    muted = {alarm("lag_objective"): "1x9 stale", 'cairn_group_muted{group="g"}': "_x10 1x9"}
    blip = {alarm(code): "1 stale" for code in ("lag_objective", "lost_records")}
    return [
        *cases,
        case(steady | muted, "ALERTS", "11m", []),
        case(steady | blip, f"count_over_time({CRITICAL}[9m])", "9m", []),
    ]


def unscraped_cases():
    """Prometheus scrapes three nodes. A fourth is an alert only while it is up."""
    cases = []
    for nodes, missing, alerts in (3, 0, []), (4, 1, []), (4, 0, ["{}"]):
        values = {"cairn_nodes": nodes, "cairn_nodes_missing": missing}
        series = {f'{name}{{instance="{n}"}}': f"{value}x9" for name, value in values.items() for n in range(3)}
        cases.append(case(series, 'count(ALERTS{alertname="CairnNodeNotMonitored",alertstate="firing"})', "9m", alerts))
    return cases


def two_cluster_cases():
    """Two clusters have the same job and the same instances. Only that in the namespace prod has a fault."""
    healthy = {"up": 1, "cairn_metadata_leader": 1, "cairn_partitions_without_leader": 0, "cairn_partitions_at_risk": 0}

    def series(namespace, nodes, values):
        return {
            f'{metric}{{job="cairn",namespace="{namespace}",instance="cairn-{n}"}}': text
            for metric, text in values.items()
            for n in range(nodes)
        }

    def steady(values):
        return {metric: f"{value}+0x20" for metric, value in values.items()}

    faults = [
        ("CairnClusterDown", steady({"up": 0})),
        ("CairnClusterDown", {"up": "1 1 stale"}),
        ("CairnMetadataWithoutLeader", steady(healthy | {"cairn_metadata_leader": 0})),
        ("CairnPartitionsWithoutLeader", steady(healthy | {"cairn_partitions_without_leader": 4})),
        ("CairnPartitionsAtRisk", steady(healthy | {"cairn_partitions_at_risk": 4})),
    ]
    return [
        case(
            series("staging", 5, steady(healthy)) | series("prod", 3, values),
            f"count by (alertname, job, namespace) ({CRITICAL})",
            "15m",
            [f'{{alertname="{alert}",job="cairn",namespace="prod"}}'],
        )
        for alert, values in faults
    ]
