"""Installs, upgrades, scales and drains Cairn on real kubelets. `run` starts it in namespaces of its own.

scenarios.py IMAGE.tar [SCENARIO...]
"""

import contextlib
import json
import os
import re
import sys
import threading
from pathlib import Path

import kubelets
import operators
from kubelets import GATEWAY, LIMIT_S, ZONES, check, get, say, sh, succeeds, until
from producer import PARTITIONS, Producer

ROOT = Path(__file__).resolve().parents[2]
RELEASE_WITH_MANIFEST = "a24dc40"
RELEASE_WITH_CHART = "bd6ead7"
PASSWORD = "a long password"
MIB = 1 << 20


class Cairn:
    """The StatefulSet with this name, in a namespace that becomes kubectl's default."""

    def __init__(self, name, namespace):
        self.name, self.host, self.values = name, f"{name}.{namespace}.svc", {}
        sh(f"""kubectl get namespace {namespace} || kubectl create namespace {namespace}
               kubectl label namespace {namespace} pod-security.kubernetes.io/enforce=restricted
               kubectl config set-context --current --namespace {namespace}""")

    def helm(self, **values):
        self.values |= values
        sh(f"helm upgrade --install {self.name} deploy/helm/cairn --timeout 15m --values -", json.dumps(self.values))

    def run(self, command, pod=1, stdin=""):
        return sh(f"kubectl exec --stdin {self.name}-{pod} -- {command}", stdin)

    def cairn(self, command):
        return json.loads(self.run(f"cairn {command} --json --timeout 5m"))

    def nodes(self):
        return {node["node"]: node for node in self.cairn("node list")}

    def topics(self):
        return {topic["name"] for topic in self.cairn("topic list") if not topic["name"].startswith("__")}

    def pods(self):
        return {int(p["metadata"]["name"].split("-")[-1]): p for p in get(f"pods --selector app={self.name}")["items"]}

    def pod_ids(self):
        return {number: pod["metadata"]["uid"] for number, pod in self.pods().items()}

    def log(self, pod):
        return sh(f"kubectl logs {self.name}-{pod}", must=False).stdout

    def config(self, pod=1):
        return dict(re.findall(r"^([a-z.]+) = (.*)", self.run("cairnd --print-config", pod), re.M))

    def await_rollout(self):
        def done():
            stateful, pods = get(f"statefulset {self.name}"), self.pods().values()
            status = stateful["status"]
            return (
                status.get("observedGeneration") == stateful["metadata"]["generation"]
                and status["availableReplicas"] == len(pods) == stateful["spec"]["replicas"]
                and all(p["metadata"]["labels"]["controller-revision-hash"] == status["updateRevision"] for p in pods)
                and not any("deletionTimestamp" in p["metadata"] for p in pods)
                # The status may still count the predecessor of a pod that has just been created.
                and all(p["status"].get("containerStatuses", [{}])[0].get("ready") for p in pods)
            )

        until(f"{self.name} is rolled out", done)
        until("all nodes may lead", lambda: all(n["alive"] and not n["drained"] for n in self.nodes().values()))

    def producer(self, topic, bootstrap, authority):
        self.cairn(f"topic create {topic} --partitions {PARTITIONS}")
        settings = {"bootstrap.servers": bootstrap, "security.protocol": "SASL_SSL", "ssl.ca.location": authority}
        login = {"sasl.mechanism": "SCRAM-SHA-256", "sasl.username": "alice", "sasl.password": PASSWORD}
        producer = Producer(topic, settings | login)
        producer.await_progress()
        return producer

    def check_racks(self):
        zones = {number: ZONES[pod["spec"]["nodeName"]] for number, pod in self.pods().items()}
        racks = {number: node["rack"] for number, node in self.nodes().items()}
        check(racks == zones, f"the racks are {racks}, but the zones are {zones}")

    def await_no_pods(self):
        until("the pods are gone", lambda: not self.pods())


def count_nodes():
    """The cairnd processes of all pods."""
    count = 0
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):
            count += path.read_bytes() == b"cairnd\0"
    return count


@contextlib.contextmanager
def majority_stays():
    """Fails if fewer than two nodes are running at any time."""
    counts, done = [], threading.Event()

    def watch():
        while not done.wait(0.2):
            counts.append(count_nodes())

    threading.Thread(target=watch, daemon=True).start()
    yield
    done.set()
    check(min(counts) >= 2, f"at one time, only {min(counts)} nodes were running")


def blocks_of(section, kind):
    page = (ROOT / "deploy/site/run/kubernetes.md").read_text()
    text = re.search(rf"^#+ {section}\n(.*?)^#", page, re.M | re.S)[1]
    blocks = re.findall(rf"^```{kind}.*?\n(.*?)^```", text, re.M | re.S)
    check(blocks, f"the section {section} has no {kind} block")
    return "".join(blocks)


def manual(section):
    """Runs the commands in a section of the manual's page."""
    sh(blocks_of(section, "sh"))


def manifest():
    """The released manifest, replaced by today's under a producer."""
    cairn = Cairn("cairn", "default")
    manual("With your own CA")
    sh(f"git -C '{ROOT}' show {RELEASE_WITH_MANIFEST}:deploy/kubernetes/cairn.yaml | kubectl apply --filename -")
    cairn.await_rollout()
    manual("Connect")
    producer = cairn.producer("orders", f"{cairn.host}:9092", "cairn-pods/nodes-ca.crt")
    with majority_stays():
        manual("Without Helm")
        cairn.await_rollout()
    cairn.check_racks()
    say(f"manifest: applied over the released one, with {producer.stop_and_verify()} records and none lost")
    sh("kubectl delete --filename deploy/kubernetes/cairn.yaml")
    cairn.await_no_pods()
    sh("kubectl delete secrets,persistentvolumeclaims --all; rm -r cairn-pods")


def install(cairn):
    operators.install()
    cairn.helm(
        tls={"issuer": {"name": "test"}},
        resources={"requests": {"cpu": "100m"}, "limits": {"memory": "512Mi"}},
        persistence={"size": "1Gi"},
        config={"log.file.bytes": "8M"},
        spread={"machines": "preferred"},
        external={"type": "NodePort", "host": GATEWAY},
        monitoring={"enabled": True, "credentialsSecret": "metrics"},
    )
    until("a pod says that it lacks its certificate", lambda: "waiting for the Secret events-tls-1" in cairn.log(1))
    operators.issue_certificates()
    cairn.await_rollout()
    cairn.run("cairn user create alice --admin --timeout 5m", stdin=PASSWORD)
    cairn.check_racks()
    addresses = [node["address"] for node in cairn.nodes().values()]
    check(addresses == [f"events-{n}.{cairn.host}:7400" for n in (1, 2, 3)], f"the addresses are {addresses}")
    config = cairn.config()
    check(
        (config["memory.max.bytes"], config["cache.bytes"]) == ("256M", "64M"), f"not from the memory limit: {config}"
    )
    check(int(config["log.max.bytes"]) == 2048 * MIB * 95 // 100, f"not from the volume, which has 2Gi: {config}")

    sh(f"kubectl create secret generic metrics --from-literal username=alice --from-literal 'password={PASSWORD}'")
    pages = operators.scrape(cairn.name)
    check(len(pages) == 3 and all("\ncairn_log_bytes" in page for page in pages), "the ServiceMonitor misses metrics")

    sh(f"umask 077; printf 'tls_ca_file=ca.crt\\nuser=alice\\npassword={PASSWORD}\\n' >alice")
    outside = f"cairn --profile alice --bootstrap {GATEWAY}:30401 --timeout 5m"
    addresses = [node["address"] for node in json.loads(sh(f"{outside} node list --json"))]
    check(addresses == [f"{GATEWAY}:{30400 + n}" for n in (1, 2, 3)], f"clients outside are sent to {addresses}")
    sh(f"curl --silent --fail --cacert ca.crt https://{GATEWAY}:30602/health")
    say("chart: installed, with racks, limits, metrics and access from outside")


def upgrade(cairn):
    kubelets.ctr("images tag localhost/cairn:latest localhost/cairn:next")
    config, text = cairn.values["config"], "$(HOST)$$"
    cairn.helm(config=config | {"threads.pool": 0})
    until("pod 3 refuses a wrong value, which halts the rollout", lambda: "CAIRND_THREADS_POOL" in cairn.log(3))
    cairn.helm(image={"tag": "next"}, config=config | {"oauth.issuer": text})
    cairn.await_rollout()
    check(cairn.run("printenv CAIRND_OAUTH_ISSUER") == text + "\n", "a value of config was changed on its way")
    check(all(pod["spec"]["containers"][0]["image"].endswith(":next") for pod in cairn.pods().values()), "old image")
    say("chart: upgraded")


def scale(cairn):
    def rebalanced():
        return (
            all(node["replicas"] > 0 for node in cairn.nodes().values())
            and not cairn.cairn("rebalance status")["moves"]
        )

    def scale_to(replicas, node_ids):
        cairn.helm(replicas=replicas)
        operators.issue_certificates()
        cairn.await_rollout()
        check(list(cairn.nodes()) == node_ids, f"with {replicas} pods, the cluster has the nodes {cairn.nodes()}")
        until("every node has partitions, and none is moving", rebalanced)
        say(f"chart: scaled to {replicas}: {[node['replicas'] for node in cairn.nodes().values()]} replicas")

    before = cairn.pod_ids()
    scale_to(5, [1, 2, 3, 4, 5])
    cairn.check_racks()
    scale_to(3, [1, 2, 3])
    cairn.helm(replicas=4)
    until("pod 4 says that it needs a new ID", lambda: "nodeIds.4" in cairn.log(4))
    cairn.helm(nodeIds={"4": 104})
    operators.issue_certificates()
    sh(f"kubectl delete --wait=false persistentvolumeclaim/data-{cairn.name}-4 pod/{cairn.name}-4")
    scale_to(4, [1, 2, 3, 104])
    scale_to(3, [1, 2, 3])
    check(cairn.pod_ids() == before, "scaling has restarted other pods")


def drain_and_restart(cairn, producers):
    """Pod 1 cannot return while its machine is drained. The rollout begins with pod 3."""
    machines = {number: pod["spec"]["nodeName"] for number, pod in cairn.pods().items()}
    sh(f"kubectl drain {machines[1]} --timeout {LIMIT_S}s")
    until("the budget is used up", lambda: get(f"pdb {cairn.name}")["status"]["disruptionsAllowed"] == 0)
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": f"{cairn.name}-2"}}
    path = f"/api/v1/namespaces/streams/pods/{cairn.name}-2/eviction"
    refusal = sh(f"kubectl create --raw {path} --filename -", json.dumps(eviction), must=False).stderr
    check("disruption budget" in refusal, f"a second pod was evicted: {refusal}")

    before = cairn.pod_ids()
    sh(f"kubectl rollout restart statefulset {cairn.name}")
    until("pod 3 waits", lambda: "waiting to stop" in cairn.log(3))
    for producer in producers * 3:
        producer.await_progress()
    check(cairn.pod_ids()[3] == before[3], "pod 3 has stopped while pod 1 was down")
    sh(f"kubectl uncordon {machines[1]}")
    cairn.await_rollout()
    say("chart: a rollout has waited for the pod of a drained machine")

    sh(f"kubectl delete pods --selector app={cairn.name} --timeout {LIMIT_S}s")
    cairn.await_rollout()
    say("chart: all pods were deleted at once, and have restarted in turn")


def refused_scale_down(cairn):
    """Two nodes cannot hold three replicas, so pod 3 stays until the operator ends its wait."""
    sh(f"kubectl scale statefulset {cairn.name} --replicas 2")
    until("pod 3 says why it cannot leave", lambda: "only 2 live nodes would be left" in cairn.log(3))
    sh(f"kubectl exec {cairn.name}-3 -- touch /dev/shm/stop-now")
    until("pod 3 is gone", lambda: 3 not in cairn.pods())
    say("chart: a scale-down to too few nodes has waited for the operator")


def chart():
    """The life of a cluster, under one producer that uses the pods' names and one that uses node ports."""
    cairn = Cairn("events", "streams")
    install(cairn)
    producers = [
        cairn.producer("inside", f"{cairn.host}:9092", "ca.crt"),
        cairn.producer("outside", f"{GATEWAY}:30501,{GATEWAY}:30502", "ca.crt"),
    ]
    with majority_stays():
        upgrade(cairn)
        scale(cairn)
        cairn.cairn("topic create pairs --replicas 2")  # no restart can spare it, so it must not block any
        drain_and_restart(cairn, producers)
    say(f"chart: {sum(producer.stop_and_verify() for producer in producers)} records, none lost")
    refused_scale_down(cairn)
    sh(f"helm uninstall {cairn.name}")
    cairn.await_no_pods()


def single():
    """One node without TLS, which is stopped, started, and grown to three."""
    cairn = Cairn("dev", "development")
    cairn.helm(replicas=1, tls={"enabled": False}, persistence={"size": "1Gi"}, config={"log.file.bytes": "8M"})
    cairn.await_rollout()
    client = f"cairn --bootstrap {cairn.host}:7400 --timeout 5m"
    until("the Service has an address", lambda: succeeds(f"getent hosts {cairn.host}"))
    sh(f"{client} topic create orders; seq 100 | {client} produce --topic orders")
    sh(f"kubectl scale statefulset {cairn.name} --replicas 0")
    cairn.await_no_pods()
    sh(f"kubectl scale statefulset {cairn.name} --replicas 1")
    cairn.await_rollout()
    cairn.helm(replicas=3)
    cairn.await_rollout()
    check(list(cairn.nodes()) == [1, 2, 3], "the new pods have not joined the first")
    check(len(sh(f"{client} consume --topic orders").split()) == 100, "records are missing")
    say("single: one node was stopped, started and grown to three")
    sh(f"helm uninstall {cairn.name}")
    cairn.await_no_pods()


def backup():
    """By the manual: a release of the previous chart is upgraded, backed up, deleted with its volumes, and restored."""
    cairn = Cairn("cairn", "default")
    operators.start_minio()
    manual("With your own CA")
    sh(f"""mkdir released; git -C '{ROOT}' archive {RELEASE_WITH_CHART} deploy | tar -x -C released
           helm install cairn released/deploy/helm/cairn --set tls.layout=cairn""")
    cairn.await_rollout()
    manual("Connect")
    producer = cairn.producer("orders", f"{cairn.host}:9092", "cairn-pods/nodes-ca.crt")
    with majority_stays():
        manual("Back up to a bucket")
    before = cairn.pod_ids()
    Path("topics.yml").write_text(blocks_of("Declare topics, users and ACLs", "yaml"))
    manual("Declare topics, users and ACLs")
    check(cairn.pod_ids() == before, "the declaration has restarted pods")
    records = producer.stop_and_verify()
    cairn.cairn("backup now")
    say(f"backup: upgraded from the released chart, and backed up {records} records")

    volumes = " ".join(v["spec"]["local"]["path"] for v in get("pv")["items"] if v["status"]["phase"] == "Bound"
                       and v["spec"]["claimRef"]["namespace"] == "default")  # fmt: skip
    sh("helm get values cairn --output yaml >cairn-values.yaml; helm uninstall cairn")
    cairn.await_no_pods()
    sh(f"kubectl delete persistentvolumeclaims --all; rm -r {volumes}")
    manual("Restore a lost release")
    producer.verify()  # as alice, who was restored too
    sh(f"""umask 077; printf 'tls_ca_file=cairn-pods/nodes-ca.crt\\nuser=billing\\npassword=another password' >billing
           echo paid | cairn --profile ./billing --bootstrap {cairn.host}:7400 --timeout 5m produce --topic invoices""")
    cairn.cairn("backup now")
    say("backup: restored into a new release, which takes records and has its own backup")
    sh("helm uninstall cairn; kubectl delete secrets --all; rm -r cairn-pods")
    cairn.await_no_pods()


def image_alone(user):
    """The image's own command and volume, under a user who is in none of its groups."""
    spec = {"securityContext": {"runAsUser": user, "runAsGroup": user}}
    sh(f"""kubectl run alone --namespace kube-public --image localhost/cairn:latest --image-pull-policy Never \
               --overrides '{json.dumps({"spec": spec})}'""")
    create = "kubectl exec --namespace kube-public alone -- cairn topic create orders --if-not-exists"
    until("the image runs without configuration", lambda: succeeds(create))
    sh("kubectl delete --namespace kube-public pod alone")


def openshift():
    """IDs that the platform assigns, two disks, Secrets as files, and declarations that change."""
    user, namespace = 1000680000, "assigned"
    image_alone(user)
    sh(f"kubectl create namespace {namespace}")
    operators.imitate_openshift(namespace, user)
    cairn = Cairn("shift", namespace)
    sh(f"""cairn cluster cert --dir shift --node 1=shift-1.{cairn.host},{cairn.host} --node 128=shift-128.{cairn.host}
           kubectl create secret generic shift-tls-1 --from-file shift/node-1
           printf ' "a #password"\\r\\n' >password
           kubectl create secret generic admin --from-literal username=root --from-file password
           kubectl create secret generic bucket --from-literal credentials='aws_access_key_id = unused'""")
    declared = {"declaration": {"topics": [{"name": "orders"}]}, "files": {"more": "topics: [{name: 1.10}]"}}
    cairn.helm(
        replicas=1,
        tls={"layout": "cairn"},
        persistence={"size": "1Gi", "disks": 2},
        config={"log.file.bytes": "8M"},
        admin={"secret": "admin"},
        bucket={"credentialsSecret": "bucket"},
        apply=declared,
    )
    check(cairn.run("id").startswith(f"uid={user} gid=0(root)"), "the pod has not left its IDs to the platform")
    check(cairn.topics() == {"orders", "1.10"}, f"the topics are {cairn.topics()}")
    config = cairn.config()
    check(int(config["log.max.bytes"]) == 2 * 2048 * MIB * 95 // 100, f"not from two volumes of 2Gi: {config}")
    check(config["bucket.credentials.file"] == "/etc/cairn/bucket/credentials", f"no credentials: {config}")
    cairn.run("sh -c 'ls -d /var/lib/cairn/log/shard-0.* /var/lib/cairn-2/log/shard-1.*'")
    sh("kubectl create secret generic shift-tls-128 --from-file shift/node-128")
    until("the last pod's key is readable", lambda: succeeds("kubectl exec shift-1 -- cat /etc/cairn/tls/128/node.key"))

    upgrade = "helm upgrade shift deploy/helm/cairn --reset-then-reuse-values --timeout 15m --set"
    mistakes = {"persistence.disks=1": "at least 2", "persistence.disks=3": "--cascade=orphan"}
    mistakes["apply.files.more=topcis: []"] = "topcis"
    for mistake, word in mistakes.items():
        done = sh(f"{upgrade} '{mistake}'", must=False)
        check(done.returncode != 0 and word in done.stdout + done.stderr, f"{mistake}: {done}")
    ids = {"runAsUser": 1234, "fsGroup": 1234}
    cairn.helm(podSecurityContext=ids, apply=declared | {"files": {}, "prune": True, "allowDataLoss": True})
    check(cairn.run("id -u") == "1234\n" and cairn.topics() == {"orders"}, "not pruned, or not under the new user")
    say("openshift: a node with two disks has run under two users, and followed its declaration")
    sh("helm uninstall shift; kubectl delete customresourcedefinition securitycontextconstraints.security.openshift.io")
    cairn.await_no_pods()


SCENARIOS = {"manifest": manifest, "chart": chart, "single": single, "backup": backup, "openshift": openshift}


def unpack_command(image):
    """Puts the image's cairn command on the path, for clients outside the pods."""
    sh(f"mkdir bin image root; tar -xf '{image}' -C image")
    for layer in json.loads(Path("image/manifest.json").read_text())[0]["Layers"]:
        sh(f"tar -xf image/{layer} -C root")
    Path("bin/cairn").symlink_to("../root/usr/bin/cairn")
    os.environ["PATH"] = f"{Path('bin').resolve()}:{os.environ['PATH']}"


def main(image, *names):
    scenarios = [SCENARIOS[name] for name in names or SCENARIOS]
    Path("deploy").symlink_to(ROOT / "deploy")  # as in the manual
    unpack_command(image)
    sysctls = kubelets.host_sysctls()
    try:
        kubelets.start(image)
        for scenario in scenarios:
            scenario()
    except Exception:
        print(kubelets.report())
        raise
    check(kubelets.host_sysctls() == sysctls, "the test has changed sysctls of the host")


if __name__ == "__main__":
    main(*sys.argv[1:])
