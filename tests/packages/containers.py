#!/usr/bin/python3
"""Runs the image as the compose file says, without an engine, and validates the Kubernetes manifest. As root.

    containers.py [IMAGE.tar]

Without IMAGE.tar it builds the image from build/packages, as the documentation says. Each container is a read-only
chroot with a network namespace, and has the user, environment, mounts and health check of its service.
"""
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import tempfile

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests/docs"), str(ROOT / "tests/integration")]
import run_site  # noqa: E402
from cluster import check, say, wait_until  # noqa: E402

MANIFEST = ROOT / "deploy/kubernetes/cairn.yaml"
BLOCKS = [b for b in run_site.read_pages(ROOT / "deploy/site")[1] if b.section in ("The image", "Docker Compose")]
NODES = (1, 2, 3)
CONSOLE = 4
LIMIT_S = 120


def sh(command):
    return subprocess.check_output(["bash", "-ec", command], text=True)


class Container:
    def __init__(self, image, name, number, environment, mounts, command=None):
        self.image, self.name, self.address = image, name, "10.1.0.%d" % number
        self.command = command or image["Cmd"]
        self.process = None
        self.prefix = ["nsenter", "--net=net%d" % number, "chroot", "--userspec", image["User"], name, "env", "-i",
                       "-C", image["WorkingDir"], *image["Env"], *map("=".join, environment.items())]
        sh("mkdir {0}; mount --bind -o ro root {0}; mount -t proc proc {0}/proc; mount --bind /dev {0}/dev".format(name))
        for target, source in mounts.items():
            sh("mkdir -p root{1}; mount --bind {2} {0}{1}".format(name, target, source))

    def start(self):
        self.process = subprocess.Popen(self.prefix + ["CAIRND_LOG_LEVEL=error"] + self.command, process_group=0)

    def stop(self):
        self.process.terminate()
        check(self.process.wait(LIMIT_S) == 0, "%s ends with %d" % (self.name, self.process.returncode))
        with contextlib.suppress(ProcessLookupError):  # an engine ends the container's other processes too
            os.killpg(self.process.pid, signal.SIGKILL)

    def run(self, command, must=True):
        command = ["sh", "-ec", command] if isinstance(command, str) else command
        run = subprocess.run(self.prefix + command, capture_output=True, text=True, timeout=LIMIT_S)
        check(run.returncode == 0 or not must, "%s: %s: %s" % (self.name, command, run.stderr))
        return run

    def await_success(self, command):
        wait_until("%s: %s" % (self.name, command), lambda: self.run(command, False).returncode == 0, LIMIT_S, 1)


def publish(name, container):
    sh("echo %s %s >>root/etc/hosts" % (container.address, name))


def publish_ports(service, container):
    for host, outer, inner in (port.split(":") for port in service["ports"]):
        subprocess.Popen(["socat", "TCP-LISTEN:%s,bind=%s,fork" % (outer, host), "TCP:%s:%s" % (container.address, inner)],
                         stderr=subprocess.DEVNULL)


def console_answers(port):
    request = "curl -s 127.0.0.1:%d/api/v1/topics || true" % port
    wait_until("the console answers on port %d" % port, lambda: "orders" in sh(request), LIMIT_S, 1)


def compose(image):
    services = yaml.safe_load((ROOT / "deploy/compose.yaml").read_text())["services"]
    nodes = []
    for number, (name, service) in zip(NODES, services.items()):
        volume, target = service["volumes"][0].split(":")
        sh("cp -a root%s %s.volume" % (target, volume))  # as an engine fills a new volume
        sh("mkdir -m 1777 %s.tmpfs" % name)
        mounts = {target: volume + ".volume", service["tmpfs"][0].split(":")[0]: name + ".tmpfs"}
        nodes.append(Container(image, name, number, service["environment"], mounts, service["command"]))
        publish(name, nodes[-1])
        nodes[-1].start()
        publish_ports(service, nodes[-1])
    console = Container(image, "console", CONSOLE, {}, {}, services["console"]["command"])
    console.start()
    publish_ports(services["console"], console)
    for node in nodes:
        node.await_success(services[node.name]["healthcheck"]["test"][1:])
    for block in BLOCKS:
        for command in re.findall(r"^docker compose .* exec .*node1 (.*)", block.text, re.M):
            nodes[0].run(command)
    nodes[1].run("seq 100 | cairn produce --topic orders --bootstrap node1:7400")
    for reader in ("chroot node1 cairn consume --topic orders", "kcat -b 127.0.0.1:9092 -Ceqt orders"):
        check(len(sh("timeout %d %s" % (LIMIT_S, reader)).split()) == 100, "through the published ports: " + reader)
    check("First steps" in sh("curl -sf 127.0.0.1:9404/docs"), "the HTTP port is not published")
    nodes[0].run("cairn rebalance plan --output plan.json")
    nodes[0].stop()
    console_answers(9405)
    console_answers(9406)
    nodes[0].start()
    console_answers(9404)
    for node in nodes:
        node.stop()
    say("compose: three nodes serve other containers and the host")


def without_configuration(image):
    sh("cp -a root/var/lib/cairn single.volume")
    node = Container(image, "single", 2, {"CAIRN_ADVERTISED_KAFKA": "10.1.0.2:9092"}, {"/var/lib/cairn": "single.volume"})
    for count in (1, 2):  # the second time with the data of the first
        node.start()
        node.await_success("cairn topic list")
        sh("echo hello | timeout %d kcat -b 10.1.0.2:9092 -Pt greetings" % LIMIT_S)
        check(sh("timeout %d kcat -b 10.1.0.2:9092 -Ceqt greetings" % LIMIT_S).split() == ["hello"] * count, "records are missing")
        check(sh("curl -sf 10.1.0.2:9404/subjects").strip() == "[]", "the registry does not answer")
        node.stop()
    sh("touch single.volume/identity")
    check("node.id" in node.run(image["Cmd"], False).stderr, "a member's volume is used for a test node")
    say("without configuration: one node serves Kafka clients")


def within_namespaces(archive):
    sh("mkdir image root; tar -xf '%s' -C image" % archive)
    manifest = json.loads(pathlib.Path("image/manifest.json").read_text())[0]
    image = json.loads(pathlib.Path("image", manifest["Config"]).read_text())["config"]
    sh("tar --numeric-owner -xf image/%s -C root" % manifest["Layers"][0])
    sh("ip link set lo up; ip link add switch up type bridge; ip address add 10.1.0.254/24 dev switch")
    for number in (*NODES, CONSOLE):
        sh("""touch net{0}; unshare --net=net{0} true; ip link add port{0} up master switch type veth peer eth0 netns ./net{0}
              nsenter --net=net{0} sh -ec 'ip link set lo up; ip link set eth0 up; ip address add 10.1.0.{0}/24 dev eth0'
           """.format(number))
    compose(image)
    without_configuration(image)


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
