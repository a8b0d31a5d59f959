#!/usr/bin/python3
"""Runs the image as the compose file and the StatefulSet say, without an engine. As root.

    containers.py [IMAGE.tar]

Without IMAGE.tar it builds the image from build/packages, as the documentation says. Each container is a read-only
chroot with a network namespace, and has the user, environment, mounts, hooks and probes of its file.
"""
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/docs"), str(ROOT / "tests/integration")]
import run_site  # noqa: E402
from cluster import check, say, wait_until  # noqa: E402

MANIFEST = ROOT / "deploy/kubernetes/cairn.yaml"
BLOCKS = [b for b in run_site.read_pages(ROOT / "deploy/site")[1] if b.page == "containers.md"]
NODES = (1, 2, 3)
LIMIT_S = 120


def sh(command):
    return subprocess.check_output(["bash", "-ec", command], text=True)


class Container:
    def __init__(self, image, name, number, environment, mounts):
        self.image, self.name, self.address = image, name, "10.1.0.%d" % number
        self.process = None
        self.prefix = ["nsenter", "--net=net%d" % number, "chroot", "--userspec", image["User"], name, "env", "-i",
                       *image["Env"], *map("=".join, environment.items())]
        sh("mkdir {0}; mount --bind -o ro root {0}; mount -t proc proc {0}/proc; mount --bind /dev {0}/dev".format(name))
        for target, source in mounts.items():
            sh("mkdir -p root{1}; mount --bind {2} {0}{1}".format(name, target, source))

    def start(self):
        self.process = subprocess.Popen(self.prefix + ["CAIRND_LOG_LEVEL=error"] + self.image["Cmd"])

    def stop(self):
        self.process.terminate()
        check(self.process.wait(LIMIT_S) == 0, "%s ends with %d" % (self.name, self.process.returncode))

    def run(self, command, must=True):
        command = ["sh", "-ec", command] if isinstance(command, str) else command
        run = subprocess.run(self.prefix + command, capture_output=True, text=True, timeout=LIMIT_S)
        check(run.returncode == 0 or not must, "%s: %s: %s" % (self.name, command, run.stderr))
        return run

    def await_success(self, command):
        wait_until("%s: %s" % (self.name, command), lambda: self.run(command, False).returncode == 0, LIMIT_S, 1)


def publish(name, container):
    sh("echo %s %s >>root/etc/hosts" % (container.address, name))


def compose(image):
    services = yaml.safe_load((ROOT / "deploy/compose.yaml").read_text())["services"]
    nodes = []
    for number, (name, service) in zip(NODES, services.items()):
        volume, target = service["volumes"][0].split(":")
        sh("cp -a root%s %s.volume" % (target, volume))  # as an engine fills a new volume
        nodes.append(Container(image, name, number, service["environment"], {target: volume + ".volume"}))
        publish(name, nodes[-1])
        nodes[-1].start()
        for host, outer, inner in (port.split(":") for port in service["ports"]):
            subprocess.Popen(["socat", "TCP-LISTEN:%s,bind=%s,fork" % (outer, host), "TCP:%s:%s" % (nodes[-1].address, inner)],
                             stderr=subprocess.DEVNULL)
    subprocess.Popen(nodes[0].prefix + services["console"]["command"])
    nodes[0].await_success(services["console"]["healthcheck"]["test"][1:])
    for node in nodes:
        node.await_success(services[node.name]["healthcheck"]["test"][1:])
    for block in BLOCKS:
        for command in re.findall(r"^docker compose .* exec .*node1 (.*)", block.text, re.M):
            nodes[0].run(command)
    nodes[1].run("seq 100 | cairn produce --topic orders --bootstrap node1:7400")
    for reader in ("chroot node1 cairn consume --topic orders", "kcat -b 127.0.0.1:9092 -Ceqt orders"):
        check(len(sh("timeout %d %s" % (LIMIT_S, reader)).split()) == 100, "through the published ports: " + reader)
    check("First steps" in sh("curl -sf 127.0.0.1:9404/docs"), "the HTTP port is not published")
    for node in nodes:
        node.stop()
    say("compose: three nodes serve other containers and the host")


def new_pod(image, spec, number):
    container, name, group = spec["containers"][0], "cairn-%d" % number, spec["securityContext"]["fsGroup"]
    fields = {"metadata.labels['apps.kubernetes.io/pod-index']": str(number), "metadata.namespace": "default",
              "metadata.labels['topology.kubernetes.io/zone']": "zone-a" if number == 1 else ""}
    environment = {}
    for v in container["env"]:
        value = v["value"] if "value" in v else fields[v["valueFrom"]["fieldRef"]["fieldPath"]]
        environment[v["name"]] = re.sub(r"\$\((\w+)\)", lambda m: environment[m[1]], value)
    sh("install -d -g %d -m 2775 %s.data" % (group, name))
    for v in spec["volumes"]:
        sh("install -D -g %d -m %o -t %s.%s root/root/cairn-pods/node-%s/*" %
           (group, v["secret"]["defaultMode"], name, v["name"], v["secret"]["secretName"].removeprefix("cairn-tls-")))
    check(image["User"] == "%(runAsUser)d:%(runAsGroup)d" % spec["securityContext"], "the pod has another user than the image")
    return Container(image, name, number, environment, {m["mountPath"]: name + "." + m["name"] for m in container["volumeMounts"]})


def kubernetes(image):
    stateful = next(d for d in yaml.safe_load_all(MANIFEST.read_text()) if d["kind"] == "StatefulSet")["spec"]
    spec = stateful["template"]["spec"]
    hooks = {name: hook["exec"]["command"] for name, hook in spec["containers"][0]["lifecycle"].items()}
    probe = spec["containers"][0]["readinessProbe"]["httpGet"]

    def start(pod):
        pod.start()
        pod.run(hooks["postStart"])

    def await_ready(pod):
        url = "{scheme}://{0}:{port}{path}".format(pod.address, **probe)
        wait_until(url, lambda: sh("curl -skf -m 6 %s || true" % url), LIMIT_S, 1)

    certificates = next(b.text for b in BLOCKS if b.kind == "sh")
    subprocess.run(["chroot", "root", "env", "HOME=/root", "bash", "-ec", certificates], check=True, stdout=subprocess.DEVNULL)
    pods = [new_pod(image, spec, stateful["ordinals"]["start"] + i) for i in range(stateful["replicas"])]
    for pod in pods:
        start(pod)
    for pod in pods:  # names resolve only some time after the start
        publish("{0}.{1}.default.svc {1}.default.svc".format(pod.name, stateful["serviceName"]), pod)
    for pod in pods:
        await_ready(pod)
    pods[0].run("".join(re.search(r"(.*)kubectl exec .* -- (.*)", "".join(b.text for b in BLOCKS)).groups()))
    cairn = "cairn --bootstrap cairn.default.svc:7400 --profile /var/lib/cairn/alice --timeout 60s "
    pods[0].run("umask 077; echo tls_ca_file=/etc/cairn/tls/1/nodes-ca.crt >/var/lib/cairn/alice; ! " + cairn + "topic list")
    pods[0].run("printf 'user=alice\npassword=a long password\n' >>/var/lib/cairn/alice; " + cairn + "topic create orders")
    for pod in reversed(pods):
        check("can be stopped" in pod.run(hooks["preStop"]).stdout, "%s is not drained" % pod.name)
        pod.stop()
        old, pod.address = pod.address, pod.address + "0"  # a new pod has a new address
        sh("{0} {1} sh -ec 'ip address flush eth0; ip address add {2}/24 dev eth0'; sed -i 's/^{3} /{2} /' root/etc/hosts"
           .format(*pod.prefix[:2], pod.address, old))
        start(pod)
        await_ready(pod)
        pods[0].run("seq 100 | " + cairn + "produce --topic orders")
    pods[0].await_success(cairn + "cluster check")
    check(len(pods[0].run(cairn + "consume --topic orders").stdout.split()) == 300, "records are missing")
    say("kubernetes: three pods with TLS have had a rolling restart, and are healthy")


def within_namespaces(archive):
    sh("mkdir image root; tar -xf '%s' -C image" % archive)
    manifest = json.loads(pathlib.Path("image/manifest.json").read_text())[0]
    image = json.loads(pathlib.Path("image", manifest["Config"]).read_text())["config"]
    sh("tar --numeric-owner -xf image/%s -C root" % manifest["Layers"][0])
    sh("ip link set lo up; ip link add switch up type bridge; ip address add 10.1.0.254/24 dev switch")
    for number in NODES:
        sh("""touch net{0}; unshare --net=net{0} true; ip link add port{0} up master switch type veth peer eth0 netns ./net{0}
              nsenter --net=net{0} sh -ec 'ip link set lo up; ip link set eth0 up; ip address add 10.1.0.{0}/24 dev eth0'
           """.format(number))
    compose(image)
    kubernetes(image)


def main():
    archive = pathlib.Path(sys.argv[1]).resolve() if sys.argv[1:] else ROOT / "build/packages/cairn-image.tar"
    if sys.argv[2:] == ["within"]:
        return within_namespaces(archive)
    subprocess.run(["kubernetes-validate", "--strict", MANIFEST], check=True)
    if not sys.argv[1:]:
        subprocess.run(["bash", "-ec", next(b.text for b in BLOCKS if b.kind == "sh image")], cwd=ROOT, check=True)
    with tempfile.TemporaryDirectory(dir="/var/tmp") as folder:  # processes, mounts and networks end with the child
        return subprocess.call(["unshare", "--net", "--pid", "--kill-child", "--mount-proc", sys.executable, "-B",
                                os.path.abspath(__file__), archive, "within"], cwd=folder)


if __name__ == "__main__":
    sys.exit(main())
