"""Renders the Helm chart, without a cluster. `run chart` provides helm."""

import base64
import gzip
import json
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import yaml

sys.path.append(str(Path(__file__).resolve().parents[1] / "integration"))
import alert_rules

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "deploy/helm/cairn"
MONITORED = "monitoring.enabled=true,monitoring.credentialsSecret=login"
BUCKET = "admin.secret=admin,bucket.url=s3://backups"
DECLARED = "admin.secret=admin,apply.declaration.topics[0].name=orders"
RELEASE_WITH_CHART = "bd6ead7"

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
    "persistence.disks": ("2", ""),
    "admin.secret": ('"admin"', ""),
    "bucket.url": ('"s3://other"', BUCKET),
    "bucket.endpoint": ('"http://minio:9000"', BUCKET),
    "bucket.region": ('"eu-west-1"', BUCKET),
    "bucket.key": ('"2027a"', f"{BUCKET},bucket.keysSecret=keys"),
    "bucket.configs": ('{"bucket.sse": "AES256"}', BUCKET),
    "bucket.credentialsSecret": ('"keys"', ""),
    "bucket.keysSecret": ('"keys"', ""),
    "apply.enabled": ("false", DECLARED),
    "apply.declaration": ('{"topics": []}', BUCKET),
    "apply.files": ('{"a": "topics: []"}', DECLARED),
    "apply.prune": ("true", DECLARED),
    "apply.adopt": ("true", DECLARED),
    "apply.authoritative": ("true", DECLARED),
    "apply.allowDataLoss": ("true", DECLARED),
    "apply.extraEnv": ('[{"name": "A", "value": "b"}]', DECLARED),
    "apply.podAnnotations": ('{"a": "b"}', DECLARED),
    "apply.extraVolumes": ('[{"name": "a", "emptyDir": {}}]', DECLARED),
    "apply.extraVolumeMounts": ('[{"name": "a", "mountPath": "/a"}]', DECLARED),
    "apply.resources.requests.cpu": ("1", DECLARED),
    "apply.resources.requests.memory": ('"64Mi"', DECLARED),
    "apply.resources.limits.memory": ('"1Gi"', DECLARED),
    "serviceAccount.annotations": ('{"a": "b"}', ""),
    "extraEnv": ('[{"name": "A", "value": "b"}]', ""),
    "extraEnvFrom": ('[{"secretRef": {"name": "a"}}]', ""),
    "extraVolumes": ('[{"name": "a", "emptyDir": {}}]', ""),
    "extraVolumeMounts": ('[{"name": "a", "mountPath": "/a"}]', ""),
    "openshift": ("true", ""),
    "podSecurityContext": ('{"runAsGroup": 0}', ""),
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
    "ingress.host": ('"cairn.example.com"', ""),
    "ingress.className": ('"nginx"', "ingress.host=a"),
    "ingress.tlsSecret": ('"console"', "ingress.host=a"),
    "ingress.annotations": ('{"a": "b"}', "ingress.host=a"),
    "ingress.serviceAnnotations": ('{"a": "b"}', "ingress.host=a"),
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
    "persistence.disks=17": "disks",
    "persistence.disks=2,config.shards=3": "a multiple of persistence.disks",
    r"persistence.disks=2,config.log\.dirs=/a": 'sets "log.dirs" itself',
    "bucket.url=s3://backups": "admin.secret is required",
    "apply.declaration.topics[0].name=orders": "admin.secret is required",
    "admin.secret=admin,bucket.url=backups": "url",
    "bucket.region=eu-west-1": "need bucket.url",
    f"{BUCKET},bucket.key=2027a": "needs bucket.keysSecret",
    rf"{BUCKET},bucket.configs.bucket\.url=s3://other": "bucket.url",
    "extraEnv[0].name=CAIRND_NODE_ID": 'sets "CAIRND_NODE_ID" itself',
    "extraEnv[0].name=A,extraEnv[0].value=1": "extraEnv",
    "extraVolumes[0].name=data": "reserved",
    "openshift=yes": "openshift",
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
    "ingress.className=nginx": "ingress.host is required",
    "ingress.host=https://a": "host",
    "ingress.host=10.0.0.1": "host",
    "ingress.host=a,tls.enabled=false": "needs tls.enabled",
    "external.host=a": "need external.type",
    "external.type=NodePort": "external.host is required",
    "external.type=LoadBalancer,external.host=a": "must contain {n}",
    "external.type=NodePort,external.host=a,external.nodePorts.kafka=30402": "overlap",
}


def helm_template(settings="", values=None, chart=CHART, options=()):
    """`settings` is for --set. `values` overrides them, and maps names to JSON."""
    values = values or {}
    settings = ",".join(setting for setting in settings.split(",") if setting.split("=")[0] not in values)
    command = ["helm", "template", "cairn", chart, "--set", settings, *options]
    command += [f"--set-json={name}={value}" for name, value in values.items()]
    return subprocess.run(command, capture_output=True, text=True)


def render(*args, **kwargs):
    done = helm_template(*args, **kwargs)
    assert done.returncode == 0, done.stderr
    return {(item["kind"], item["metadata"]["name"]): item for item in yaml.safe_load_all(done.stdout) if item}


def pod_of(objects, kind="StatefulSet", name="cairn"):
    return objects[kind, name]["spec"]["template"]["spec"]


def secret_files(pod):
    """Maps the paths in the container to the Secret and the key that each comes from."""
    mounts = {mount["name"]: mount["mountPath"] for mount in pod["containers"][0]["volumeMounts"]}
    return {
        f"{mounts[volume['name']]}/{item['path']}": (source["secret"]["name"], item["key"])
        for volume in pod["volumes"]
        for source in volume.get("projected", {}).get("sources", [])
        for item in source["secret"]["items"]
    }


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

    def test_auto_shards_fit_any_number_of_disks(self):
        variables = pod_of(render("persistence.disks=3,config.shards=auto"))["containers"][0]["env"]
        self.assertIn({"name": "CAIRND_SHARDS", "value": "auto"}, variables)

    def test_a_new_disk_gets_as_many_shards_as_the_others(self):
        script = (CHART / "files/configure.sh").read_text()
        script += 'disk_bytes() { echo 1000; }; print_disks; echo "shards = ${CAIRND_SHARDS-}"'
        cases = (  # the logs in each directory, and config.shards; the first directory, shards and log.max.bytes
            ({}, "auto", "/log", "auto", 1900),
            ({"/data": 1}, "", "/data", "2", 1900),
            ({"/log": 4}, "6", "/log", "8", 1900),
            ({"/log": 4, "-2/log": 4}, "6", "/log", "8", 1900),
            ({"/data": 2, "-2/log": 2}, "auto", "/data", "auto", 1900),
            ({"/data": 10}, "auto", "/data", "16", 1520),
        )
        for logs, configured, first, shards, limit in cases:
            with self.subTest(logs), tempfile.TemporaryDirectory() as top:
                for directory, count in logs.items():
                    for shard in range(count):
                        Path(f"{top}/cairn{directory}/shard-{shard}").mkdir(parents=True)
                variables = ["DISKS=2", f"CAIRND_DATA_DIR={top}/cairn/data", f"CAIRND_SHARDS={configured}"]
                command = ["env", *variables, "bash", "-uc", script.replace("/var/lib", top)]
                printed = subprocess.run(command, capture_output=True, text=True, check=True).stdout
                dirs = f"{top}/cairn{first},{top}/cairn-2/log"
                self.assertEqual(printed, f"log.max.bytes = {limit}\nlog.dirs = {dirs}\nshards = {shards}\n")

    def test_ingress_leads_to_ready_pods_that_know_its_host(self):
        for config, hosts in ("", "cairn.example.com"), (r",config.http\.hosts=other", "other,cairn.example.com"):
            objects = render("ingress.host=cairn.example.com" + config)
            self.assertIn({"name": "CAIRND_HTTP_HOSTS", "value": hosts}, pod_of(objects)["containers"][0]["env"])
        (rule,) = objects["Ingress", "cairn-console"]["spec"]["rules"]
        backend = rule["http"]["paths"][0]["backend"]["service"]
        service = objects["Service", backend["name"]]["spec"]
        self.assertEqual((rule["host"], backend["port"]["number"]), ("cairn.example.com", service["ports"][0]["port"]))
        self.assertNotIn("publishNotReadyAddresses", service)

    def test_a_hundred_nodes(self):
        objects = render("replicas=100,nodeIds.99=1099")
        self.assertEqual(objects["StatefulSet", "cairn"]["spec"]["replicas"], 100)

    def test_every_pod_has_its_certificate(self):
        files = ["node.crt", "node.key", "nodes-ca.crt", "clients-ca.crt"]
        for replicas in (1, 3, 17, 128):
            issued = render(f"replicas={replicas},tls.issuer.name=ca,tls.clientCaSecret=clients")
            mounted = secret_files(pod_of(issued))
            own = secret_files(pod_of(render(f"replicas={replicas},tls.layout=cairn")))
            self.assertEqual(sum(kind == "Certificate" for kind, _ in issued), replicas)
            for n in range(1, replicas + 1):
                spec = issued["Certificate", f"cairn-tls-{n}"]["spec"]
                self.assertEqual(spec["commonName"], f"cairn-node-{n}")
                self.assertIn(f"cairn-{n}.cairn.default.svc", spec["dnsNames"])
                wanted = [(spec["secretName"], key) for key in ("tls.crt", "tls.key", "ca.crt")]
                self.assertEqual([mounted[f"/etc/cairn/tls/{n}/{f}"] for f in files], [*wanted, ("clients", "ca.crt")])
                for file in [*files, "server.crt", "server.key"]:
                    self.assertEqual(own[f"/etc/cairn/tls/{n}/{file}"], (f"cairn-tls-{n}", file))

    def test_other_files_of_the_certificates_secrets_stay(self):
        pod = pod_of(render(r"tls.layout=cairn,config.oauth\.keys\.file=/etc/cairn/tls/1/jwks.json"))
        self.assertEqual(secret_files(pod)["/etc/cairn/tls/1/jwks.json"], ("cairn-tls-1", "jwks.json"))

    def test_scaling_and_declaring_restart_no_pod(self):
        changes = ("replicas=3", "replicas=17", "replicas=128", BUCKET, DECLARED)
        templates = [render(f"admin.secret=admin,{c}")["StatefulSet", "cairn"]["spec"]["template"] for c in changes]
        self.assertEqual(templates, templates[:1] * len(changes))

    def test_the_largest_release_fits_into_helms_secret(self):
        settings = "replicas=128,tls.issuer.name=ca,external.type=LoadBalancer,external.host=n{n}.example.com"
        manifest = helm_template(f"{settings},{MONITORED},{DECLARED},persistence.disks=16").stdout
        self.assertIn("cairn-128-external", manifest)
        chart = b"".join(base64.b64encode(path.read_bytes()) for path in CHART.rglob("*") if path.is_file())
        self.assertLess(len(base64.b64encode(gzip.compress(manifest.encode() + chart))), 1 << 18)  # a quarter

    def test_ids_are_left_to_openshift(self):
        api = ["--api-versions", "security.openshift.io/v1"]
        for settings, options, ids in [
            ("openshift=auto", [], [7400] * 3),
            ("openshift=auto", api, [None] * 3),
            ("openshift=true", [], [None] * 3),
            ("openshift=false", api, [7400] * 3),
            ("podSecurityContext.runAsUser=5,podSecurityContext.fsGroup=null", [], [5, 7400, None]),
        ]:
            objects = render(f"{DECLARED},{settings}", options=options)
            for context in (pod["securityContext"] for pod in (pod_of(objects), pod_of(objects, "Job", "cairn-apply"))):
                self.assertEqual([context.get(name) for name in ("runAsUser", "runAsGroup", "fsGroup")], ids)
                self.assertTrue(context["runAsNonRoot"])

    def test_declarations_are_passed_on_unchanged(self):
        declaration = {"topics": [{"name": "no", "configs": {"retention.ms": 31536000000}}, {"name": "{{ 1.10 }}"}]}
        text = "\ufeff# saved on Windows\r\ntopics:\r\n- name: 1.10 \r\n---"
        objects = render(BUCKET, {"apply.declaration": json.dumps(declaration), "apply.files.a": json.dumps(text)})
        data = objects["ConfigMap", "cairn-apply"]["data"]
        self.assertEqual(json.dumps(yaml.safe_load(data["declaration.yaml"])), json.dumps(declaration, sort_keys=True))
        self.assertEqual(data["files.a.yaml"], text)
        self.assertNotIn("app", objects["Job", "cairn-apply"]["spec"]["template"]["metadata"]["labels"])

    def test_helm_changes_no_name_or_limit_silently(self):
        limit = {"retention.bytes": 2**63 - 1}
        declaration = {"topics": [{"name": "a", "configs": limit}]}
        objects = render(
            BUCKET,
            {
                "apply.declaration": json.dumps(declaration),
                "bucket.configs": json.dumps({"backup.retention.ms": 2**63 - 1}),
            },
        )
        data = objects["ConfigMap", "cairn-apply"]["data"]
        self.assertEqual(yaml.safe_load(data["declaration.yaml"]), declaration)
        self.assertIn(f"backup.retention.ms={2**63 - 1}\n", data["bucket"])
        for text in '{"topics": [{"name": 1.10}]}', '{"configs": {}, "acls": [7, {"user": false}]}':
            self.assertIn("put quotes around", helm_template(BUCKET, {"apply.declaration": text}).stderr)

    def test_the_bucket_is_set_together_with_its_encryption(self):
        configs = {"bucket.configs": '{"backup.retention.ms": 31536000000, "bucket.sse": ""}'}
        data = render(f"{BUCKET},bucket.key=2027a,bucket.keysSecret=keys", configs)["ConfigMap", "cairn-apply"]["data"]
        wanted = "backup.retention.ms=31536000000 bucket.endpoint= bucket.key=2027a bucket.region= bucket.sse="
        self.assertEqual(data["bucket"].splitlines(), [*wanted.split(), "bucket.url=s3://backups"])

    def test_released_values_are_enough(self):
        """With --reuse-values, they take the place of values.yaml."""
        with tempfile.TemporaryDirectory() as folder:
            chart = shutil.copytree(CHART, Path(folder, "cairn"))
            show = ["git", "-C", ROOT, "show", f"{RELEASE_WITH_CHART}:deploy/helm/cairn/values.yaml"]
            (chart / "values.yaml").write_bytes(subprocess.check_output(show))
            self.assertEqual(render(chart=chart), render())
            for settings in (BUCKET, DECLARED):
                self.assertIn(("Job", "cairn-apply"), render(settings, chart=chart))

    def test_sidecars_let_the_job_end(self):
        vault = "vault.hashicorp.com/agent-"
        nodes = {vault + "inject": "true", "dapr.io/enabled": "true", "sidecar.istio.io/nativeSidecar": "false"}
        values = {"podAnnotations": json.dumps(nodes), "apply.podAnnotations": '{"dapr.io/enabled": "false"}'}
        got = render(BUCKET, values)["Job", "cairn-apply"]["spec"]["template"]["metadata"]["annotations"]
        self.assertEqual([got[key] for key in (*nodes, vault + "pre-populate-only")], ["true", "false", "true", "true"])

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
            spec = render(MONITORED, chart=package, options=["--namespace=prod"])["PrometheusRule", "cairn"]["spec"]
        expected = yaml.safe_load(alerts)
        for rule in (rule for group in expected["groups"] for rule in group["rules"]):
            rule["expr"] = rule["expr"].replace('{job="cairn"}', "")
        for rule in (rule for group in spec["groups"] for rule in group["rules"]):
            self.assertNotRegex(rule["expr"], r'\b(up|cairn_\w+)\b(?!{job="cairn", namespace="prod")')
            rule["expr"] = re.sub(r'job="cairn", namespace="prod"(, )?', "", rule["expr"]).replace("{}", "")
        self.assertEqual(spec, expected)

    def test_releases_with_one_name_do_not_hide_each_others_outage(self):
        groups = [
            group | {"name": namespace}
            for namespace in ("staging", "prod")
            for group in render(MONITORED, options=["--namespace", namespace])["PrometheusRule", "cairn"]["spec"][
                "groups"
            ]
        ]
        with tempfile.TemporaryDirectory() as folder:
            rules = Path(folder, "rules.yml")
            rules.write_text(json.dumps({"groups": groups}))
            alert_rules.run_cases(alert_rules.promtool(folder), folder, alert_rules.two_cluster_cases(), rules)

    def test_pods_know_their_address(self):
        variable = {"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}
        self.assertIn(variable, pod_of(render())["containers"][0]["env"])

    def test_extra_variables_replace_the_charts(self):
        """Each name appears once, and the values are those of a list in which the last one counts."""

        def expanded(variables):
            values = {}

            def reference(match):
                return values.get(match[1], match[0]) if match[1] else "$"

            for v in variables:
                values[v["name"]] = re.sub(r"\$\$|\$\((\w+)\)", reference, v.get("value", str(v.get("valueFrom"))))
            return values

        settings = f"{DECLARED},ingress.host=a.example.com,external.type=NodePort,external.host=n{{n}}.example.com"
        config = {"config": '{"oauth.issuer": "$(HOST)"}'}
        for key, *where in ("extraEnv", "StatefulSet", "cairn"), ("apply.extraEnv", "Job", "cairn-apply"):
            own = pod_of(render(settings, config), *where)["containers"][0]["env"]
            names = [v["name"] for v in own if not v["name"].startswith("CAIRND_") or v["name"] == "CAIRND_HTTP_HOSTS"]
            extra = [{"name": name, "value": f"$(NAMESPACE) $({name}) $$({name})"} for name in ("FIRST", *names)]
            got = pod_of(render(settings, config | {key: json.dumps(extra)}), *where)["containers"][0]["env"]
            self.assertEqual(len(expanded(got)), len(got))
            self.assertLessEqual(expanded(own + extra).items(), expanded(got).items())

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
