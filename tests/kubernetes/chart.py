"""Renders the Helm chart, without a cluster. `run chart` provides helm."""

import json
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

import yaml

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "deploy/helm/cairn"
MONITORED = "monitoring.enabled=true,monitoring.credentialsSecret=login"

# For each value: another setting for it, and the settings that it depends on.
CHANGES = {
    "replicas": ("5", ""),
    "rebalanceOnScaleUp": ("false", ""),
    "nodeIds": ('{"4": 104}', ""),
    "image.repository": ('"registry.example.com/cairn"', ""),
    "image.tag": ('"0.3.0"', ""),
    "image.pullPolicy": ('"Always"', ""),
    "image.pullSecrets": ('["registry"]', ""),
    "config": ('{"shards": 2}', ""),
    "resources.requests.cpu": ("2", ""),
    "resources.limits.memory": ('"1.5Gi"', ""),
    "persistence.size": ('"1T"', ""),
    "persistence.storageClass": ('"fast"', ""),
    "tls.enabled": ("false", ""),
    "tls.layout": ('"cairn"', ""),
    "tls.issuer.name": ('"ca"', ""),
    "tls.issuer.kind": ('"ClusterIssuer"', "tls.issuer.name=ca"),
    "tls.issuer.group": ('"example.com"', "tls.issuer.name=ca"),
    "tls.clientCaSecret": ('"clients"', ""),
    "external.type": ('"LoadBalancer"', "external.type=NodePort,external.host=n{n}"),
    "external.host": ('"b"', "external.type=NodePort,external.host=a"),
    "external.nodePorts.client": ("31000", "external.type=NodePort,external.host=a"),
    "external.nodePorts.kafka": ("31000", "external.type=NodePort,external.host=a"),
    "external.nodePorts.http": ("31000", "external.type=NodePort,external.host=a"),
    "external.annotations": ('{"a": "b"}', "external.type=NodePort,external.host=a"),
    "monitoring.enabled": ("false", MONITORED),
    "monitoring.credentialsSecret": ('"other"', MONITORED),
    "monitoring.job": ('"logs"', MONITORED),
    "monitoring.interval": ('"1m"', MONITORED),
    "monitoring.labels": ('{"release": "prometheus"}', MONITORED),
    "monitoring.consoleUrl": ('"https://cairn.example.com"', MONITORED),
    "spread.machines": ('"preferred"', ""),
    "spread.zones": ('"preferred"', ""),
    "terminationGracePeriodSeconds": ("600", ""),
    "nodeSelector": ('{"disk": "ssd"}', ""),
    "tolerations": ('[{"operator": "Exists"}]', ""),
    "priorityClassName": ('"high"', ""),
    "podAnnotations": ('{"a": "b"}', ""),
    "podLabels": ('{"a": "b"}', ""),
}

# Settings that must be refused, and a word of the error.
MISTAKES = {
    "replica=5": "replica",
    "replicas=2": "replicas",
    "replicas=129": "replicas",
    "replicas=three": "replicas",
    "tls.enable=false": "enable",
    "tls.issuer.nam=ca": "nam",
    "resources.limit.memory=1Gi": "limit",
    "resources.limits.memroy=1Gi": "memroy",
    "resources.limits.memory=null": "memory",
    "resources.limits.memory=100Mi": "at least 256Mi",
    "persistence.size=100GB": "size",
    "persistence.size=500Mi": "at least 1Gi",
    "config.shard=2": "not a key of cairnd.conf",
    r"config.node\.id=7": 'sets "node.id" itself',
    "nodeIds.4=5": "nodeIds",
    "nodeIds.4=104,nodeIds.5=104": "the same node ID",
    "replicas=100,nodeIds.4=50": "the same node ID",
    "podLabels.app=other": "podLabels",
    "tls.enabled=false,tls.issuer.name=ca": "need tls.enabled",
    "tls.enabled=false,tls.layout=cairn": "need tls.enabled",
    "tls.layout=cairn,tls.clientCaSecret=clients": "need tls.layout",
    "monitoring.enabled=true": "credentialsSecret is required",
    "external.host=a": "need external.type",
    "external.type=NodePort": "external.host is required",
    "external.type=LoadBalancer,external.host=a": "must contain {n}",
    "external.type=NodePort,external.host=a,external.nodePorts.kafka=30402": "overlap",
}


def helm_template(settings="", values=None, chart=CHART):
    """`settings` is for --set. `values` overrides them, and maps names to JSON."""
    values = values or {}
    settings = ",".join(setting for setting in settings.split(",") if setting.split("=")[0] not in values)
    command = ["helm", "template", "cairn", chart, "--set", settings]
    command += [f"--set-json={name}={value}" for name, value in values.items()]
    return subprocess.run(command, capture_output=True, text=True)


def render(*args, **kwargs):
    done = helm_template(*args, **kwargs)
    assert done.returncode == 0, done.stderr
    return {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(done.stdout) if item}


def names_of(values, prefix=""):
    for name, value in values.items():
        if isinstance(value, dict) and value:
            yield from names_of(value, f"{prefix}{name}.")
        else:
            yield prefix + name


class Chart(unittest.TestCase):
    def test_lint(self):
        subprocess.run(["helm", "lint", "--strict", "--quiet", CHART], check=True)

    def test_manifest_is_the_rendered_chart(self):
        rendered = subprocess.check_output(ROOT / "deploy/kubernetes/render", text=True)
        self.assertEqual(rendered, (ROOT / "deploy/kubernetes/cairn.yaml").read_text(), "run deploy/kubernetes/render")

    def test_every_value_has_an_effect(self):
        self.assertCountEqual(names_of(yaml.safe_load((CHART / "values.yaml").read_text())), CHANGES)
        for name, (value, settings) in CHANGES.items():
            with self.subTest(name):
                self.assertNotEqual(render(settings), render(settings, {name: value}))

    def test_mistakes_are_refused(self):
        for settings, word in MISTAKES.items():
            with self.subTest(settings):
                done = helm_template(settings)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn(word, done.stderr.partition("Error: ")[2])

    def test_config_keeps_its_values(self):
        config = {"log.max.bytes": 123456789012, "log.direct": False, "oauth.issuer": 'a "b" #c: <d> $(HOST)'}
        stateful = render(values={"config": json.dumps(config)})["StatefulSet", "cairn"]
        variables = {v["name"]: v.get("value") for v in stateful["spec"]["template"]["spec"]["containers"][0]["env"]}
        self.assertEqual(variables["CAIRND_LOG_MAX_BYTES"], "123456789012")
        self.assertEqual(variables["CAIRND_LOG_DIRECT"], "false")
        self.assertEqual(variables["CAIRND_OAUTH_ISSUER"], 'a "b" #c: <d> $$(HOST)')

    def test_a_hundred_nodes(self):
        objects = render("replicas=100,nodeIds.99=1099")
        self.assertEqual(objects["StatefulSet", "cairn"]["spec"]["replicas"], 100)

    def test_load_balancers_have_their_names_in_certificates(self):
        settings = "tls.issuer.name=ca,external.type=LoadBalancer,external.host=n{n}.example.com,nodeIds.2=102"
        objects = render(settings, {"external.annotations": '{"dns": "n{n}.example.com"}'})
        self.assertEqual(objects["Service", "cairn-2-external"]["metadata"]["annotations"], {"dns": "n2.example.com"})
        self.assertIn("n2.example.com", objects["Certificate", "cairn-tls-2"]["spec"]["dnsNames"])
        self.assertEqual(objects["Certificate", "cairn-tls-2"]["spec"]["commonName"], "cairn-node-102")

    def test_packaged_chart_has_the_projects_alerts(self):
        alerts = (ROOT / "deploy/monitoring/alerts.yml").read_text()
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run(["helm", "package", CHART, "--destination", folder], check=True, capture_output=True)
            (package,) = Path(folder).iterdir()
            self.assertEqual(
                render(MONITORED, chart=package)["PrometheusRule", "cairn"]["spec"], yaml.safe_load(alerts)
            )

    def test_alerts_follow_the_job(self):
        objects = render(MONITORED + ",monitoring.job=logs")
        rules = [rule for group in objects["PrometheusRule", "cairn"]["spec"]["groups"] for rule in group["rules"]]
        self.assertEqual({job for rule in rules for job in re.findall(r'job=~?"(.*?)"', rule["expr"])}, {"logs"})
        relabelings = objects["ServiceMonitor", "cairn"]["spec"]["endpoints"][0]["relabelings"]
        self.assertIn({"action": "replace", "targetLabel": "job", "replacement": "logs"}, relabelings)

    def test_version_is_the_projects(self):
        version = re.search(r"project\(cairn VERSION (\S+)", (ROOT / "CMakeLists.txt").read_text())[1]
        chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
        self.assertEqual((chart["version"], chart["appVersion"]), (version, version))


if __name__ == "__main__":
    unittest.main()
