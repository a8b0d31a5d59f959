"""A cluster on machines that are reached by SSH, with Cairn's packages, systemd and TLS: `jepsen/run --hosts`."""

import contextlib
import glob
import io
import os
import re
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tarfile
import threading
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import faults
from cluster import CLIENT, KAFKA, PEER, Cluster, Node
from waiting import wait_until

NAME = re.compile(r"(\w[\w.-]*@)?\w[\w.-]*", re.ASCII)
SSH = "ssh -4 -T -o BatchMode=yes -o ControlPath=none -o ConnectTimeout=30 -o ServerAliveInterval=15".split()
LIMIT_S = 900  # of a command, and of a restart of a machine
RULES_EXPIRE_S = 120
HOME = "/var/lib/cairn-jepsen"
DROP_IN = "/etc/systemd/system/cairnd.service.d"
NO_RULES = "add table inet cairn_jepsen; delete table inet cairn_jepsen"
PACKAGES = {  # the files, and the commands that install and remove them
    "apt-get": (
        ("cairn_*.deb", "cairn-server_*.deb"),
        "apt-get install -y --no-remove -o DPkg::Lock::Timeout=600",
        "dpkg -P cairn-server cairn",
    ),
    "dnf": (("cairn-*.{machine}.rpm",), "dnf install -y", "! rpm -q cairn || rpm -e cairn"),
}
PLAN = f"""This will do the following as root on {{hosts}}, and on no other machine:
- Stop without a change if one of them has Cairn's programs, user, configuration or data.
- Install Cairn from {{packages}}. The package manager fetches missing dependencies, which stay.
- Keep a node's configuration, certificates and up to 1 GB of data in {HOME}, and add {DROP_IN}.
- Run the service cairnd on the ports {CLIENT}, {PEER} and {KAFKA}, which require TLS and a certificate.
- Inject these faults for {{seconds}} s, also on all machines at once:{{faults}}
- Remove the packages, the user cairn, these files and the nftables table cairn_jepsen, also after Ctrl-C.
  If that is impossible, the table stops dropping packets after {RULES_EXPIRE_S} s, and `sh {HOME}/remove` cleans up."""
SYSRQ = """sysrq-b resets the machine. Other programs on it lose their unsynced data too. The disks keep their power, so
    this does not test their write caches; --power-command does"""
INSPECT = f"""
for tool in systemctl nft tar; do command -v $tool >/dev/null || echo "it lacks the program $tool"; done
if systemd-detect-virt -cq; then echo "it is a container, so faults could strike the machine that runs it"; fi
if [ -e {HOME}/remove ]; then echo "another run uses it or was killed; to clean up: sh {HOME}/remove"; exit; fi
{{ ls -d /etc/cairn /var/lib/cairn /var/log/cairn /etc/systemd/system/cairnd* {HOME}/* | grep -v lost+found
  command -v cairn; command -v cairnd; id cairn; grep -lx cairnd /proc/*/comm; }} 2>/dev/null | sed 's/^/it has /'"""
UNIT = f"""[Service]
Environment=CAIRND_CONFIG={HOME}/cairnd.conf
ReadWritePaths={HOME}
StandardOutput=append:{HOME}/log
Restart=no
"""
REMOVE = f"""set -e
nft '{NO_RULES}'
systemctl kill --signal=KILL cairnd 2>/dev/null || true
systemctl stop cairnd 2>/dev/null || true
systemctl reset-failed cairnd 2>/dev/null || true
{{uninstall}}
rm -rf {DROP_IN}/jepsen.conf {HOME}/data {HOME}/tls {HOME}/packages {HOME}/cairnd.conf {HOME}/log
! id cairn 2>/dev/null || userdel cairn
rm {HOME}/remove
rmdir {DROP_IN} /etc/cairn /var/lib/cairn /var/log/cairn {HOME} 2>/dev/null || true
systemctl daemon-reload
sync
"""
# Lasts as long as the node, and ends with its status, so that the local ssh process can stand for it.
RUN = """systemctl start cairnd; echo started
pid=$(systemctl show --value -p MainPID cairnd); [ $pid = 0 ] || tail --pid=$pid -f /dev/null
exit $(systemctl show --value -p ExecMainStatus cairnd)"""
ALLOW_ALL = f"""for attempt in $(seq 60); do
cairn config alter authorization=off --timeout 1s --bootstrap unix:{HOME}/data/admin.sock && exit; sleep 1
done; exit 1"""


class HostError(Exception):
    pass


def execute(what, command, data=b""):
    """The command gets a session of its own, so that Ctrl-C does not end it halfway."""
    try:
        done = subprocess.run(command, input=data, capture_output=True, timeout=LIMIT_S, start_new_session=True)
    except (OSError, subprocess.TimeoutExpired) as e:
        raise HostError(f"{what}: {e}") from e
    if done.returncode != 0:
        text = (done.stderr or done.stdout).decode(errors="replace").strip()[-1000:]
        raise HostError(f"{what} failed with status {done.returncode}: {text!r}")
    return done.stdout.decode(errors="replace")


def each(function, nodes):
    """Calls @function for all @nodes at the same time, and reports every failure."""
    with ThreadPoolExecutor(max(len(nodes), 1)) as pool:
        calls = [pool.submit(function, node) for node in nodes]
        wait(calls)  # After an interruption here, the pool still waits for them.
    errors = [str(call.exception()) for call in calls if call.exception()]
    if errors:
        raise HostError("\n".join(errors))


class Host(Node):
    def create_machine(self):
        args = self.cluster.args
        self.host, self.enter = args.hosts[self.number - 1], []
        self.ssh = [*SSH, *(["-F", args.ssh_config] if args.ssh_config else [])]
        self.sudo, self.changed, self.off = "", False, False

    def command(self, script):
        return [*self.ssh, "--", self.host, f"{self.sudo}sh -c {shlex.quote(script)}"]

    def sh(self, script, data=b""):
        return execute(f"{self.host}: `{script.strip().splitlines()[0]}`", self.command(script), data)

    def current_boot(self):
        return self.sh("cat /proc/sys/kernel/random/boot_id")

    def inspect(self):
        """Changes nothing."""
        facts = self.sh("echo $(id -u) $(uname -m) $(command -v dnf || command -v apt-get) $SSH_CONNECTION").split()
        if len(facts) != 7:
            raise HostError(f"{self.host} has neither apt-get nor dnf, or its login prints text")
        user, machine, manager, _, _, self.address, _ = facts
        self.sudo = "" if user == "0" else "sudo -n "
        self.boot = self.current_boot()
        reasons = self.sh(INSPECT).splitlines()
        name = re.search(r"^hostname (.*)", execute("ssh -G", [*self.ssh, "-G", "--", self.host]), re.MULTILINE)[1]
        if self.address not in {entry[4][0] for entry in socket.getaddrinfo(name, None)}:
            reasons.append(f"its own address is {self.address}, but clients and nodes must reach it without NAT")
        patterns, self.installer, self.uninstaller = PACKAGES[os.path.basename(manager)]
        self.packages = []
        for pattern in (pattern.format(machine=glob.escape(machine)) for pattern in patterns):
            found = list(Path(self.cluster.args.packages).glob(pattern))
            self.packages += found
            if len(found) != 1:
                reasons.append(f"--packages must have exactly one {pattern}, which deploy/release builds")
        if reasons:
            raise HostError(f"{self.host} cannot be used: " + "; ".join(reasons))

    def install(self):
        cluster = self.cluster
        config = {
            "node.id": self.id,
            "data.dir": f"{HOME}/data",
            "tls.dir": f"{HOME}/tls",
            "cluster.seeds": ",".join(f"{node.id}@{node.address}:{PEER}" for node in cluster.nodes),
            "peer.listen": f"{self.address}:{PEER}",
            "listeners": f"client@{self.address}:{CLIENT}",
            "kafka.listeners": f"kafka@{self.address}:{KAFKA}",
            **cluster.config,
        }
        archive = io.BytesIO()
        with tarfile.open(fileobj=archive, mode="w", dereference=True) as tar:
            tar.add(cluster.certificates / f"node-{self.id}", "tls")
            for package in self.packages:
                tar.add(package, f"packages/{package.name}")
        files = {
            f"{HOME}/remove": REMOVE.format(uninstall=self.uninstaller),
            f"{HOME}/cairnd.conf": "".join(f"{key} = {value}\n" for key, value in config.items()),
            f"{DROP_IN}/jepsen.conf": UNIT,
        }
        writes = "; ".join(f"printf %s {shlex.quote(text)} >{path}" for path, text in files.items())
        self.sh(f"set -eC; umask 022; mkdir -p {HOME} {DROP_IN}\n{writes}")  # -C: another run may have come first
        self.changed = True
        script = f"""set -e; tar -xmo -C {HOME}; DEBIAN_FRONTEND=noninteractive {self.installer} {HOME}/packages/*
            mkdir {HOME}/data; chown -R cairn: {HOME}/data {HOME}/tls; systemctl daemon-reload; sync"""
        self.sh(script, archive.getvalue())

    def start(self):
        pipes = dict(stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, start_new_session=True)
        self.process = subprocess.Popen(self.command(RUN), **pipes)
        self.process.stdout.readline()
        threading.Thread(target=self._wait_ready, args=(self.process,), daemon=True).start()

    def signal(self, number):
        if self.alive():  # The node may still end first, which check_alive() reports.
            self.sh(f"systemctl kill --signal={number:d} cairnd || ! systemctl is-active cairnd")

    def kill(self):
        self._serve(False)
        self.sh("systemctl kill --signal=KILL cairnd; systemctl stop cairnd")
        super().kill()

    def last_line(self):
        Path(self.log_path).write_text(self.sh(f"cat {HOME}/log || true"))
        return super().last_line()

    def switch(self, state):
        self.off = True  # also if the command fails
        execute(f"--power-command {state} {self.host}", [*self.cluster.args.power_command, state, self.host])
        self.off = state == "off"

    def go_down(self, script=None):
        """Cuts the power, or runs a @script that restarts the machine, for which ssh cannot wait."""
        self._serve(False)
        if script:
            self.sh(f"systemd-run --quiet --no-block sh -c 'sleep 1; {script}'")
        else:
            self.switch("off")
        super().kill()

    def come_back(self):
        """Only a new boot id proves that the machine was down."""
        if self.off:
            self.switch("on")

        def new_boot():
            boot = self.current_boot()
            return boot != self.boot and boot

        self.boot = wait_until(f"{self.host} is back after a restart", new_boot, LIMIT_S, 1, HostError, HostError)

    def close(self):
        super().kill()
        try:
            if self.off:
                self.come_back()
            if self.changed:
                with contextlib.suppress(OSError, HostError):  # The copy of the log matters less than cleaning up.
                    self.last_line()
                self.sh(f"sh {HOME}/remove")
        except HostError as e:
            raise HostError(f"{e}\n{self.host} is not cleaned up; run there as root: sh {HOME}/remove") from e


class Firewall:
    """Stands for Network, but can only lose packets. It never touches other ports than Cairn's."""

    def __init__(self, cluster):
        self.cluster, self.links = cluster, {}

    def rules(self, node, links):
        """A node drops what it should not receive. The clients' machine is left alone, so the sender drops for it."""
        addresses = {each.number: each.address for each in self.cluster.nodes}
        clients = "!= { " + ", ".join(addresses.values()) + " }"
        for (a, b), (loss, *_) in links.items():
            drop = "drop" if loss == 1000 else f"numgen random mod 1000 < {loss} drop"
            if b == node.number:
                yield f"input ip saddr {addresses.get(a, clients)} tcp dport @ports {drop}"
            if b == node.number and a != 0:
                yield f"input ip saddr {addresses[a]} tcp sport @ports {drop}"
            if (a, b) == (node.number, 0):
                yield f"output ip daddr {clients} tcp sport @ports {drop}"

    def set(self, links, _owner):
        def apply(node):
            ports = ", ".join(f"{port} timeout {RULES_EXPIRE_S}s" for port in (CLIENT, PEER, KAFKA))
            table = f"""table inet cairn_jepsen {{
                set ports {{ type inet_service; flags timeout; elements = {{ {ports} }}; }}
                chain input {{ type filter hook input priority -1; }}
                chain output {{ type filter hook output priority -1; }}
            }}"""
            rules = [f"add rule inet cairn_jepsen {rule}" for rule in self.rules(node, links)]
            if rules or any(self.rules(node, self.links)):
                node.sh("nft -f -", "\n".join([NO_RULES, *([table, *rules] if rules else []), ""]).encode())

        each(apply, self.cluster.nodes)
        self.links = links


def restart_machines(nodes, script):
    each(lambda node: node.go_down(script), nodes)
    return lambda: each(lambda node: (node.come_back(), node.start()), nodes)


def power(cluster, nodes, rng):
    """--power-command turns the machine off and on. Other programs on it lose their unsynced data too"""
    if cluster.args.power_command:
        return "power cut", restart_machines(nodes, None)
    return "sysrq-b", restart_machines(nodes, "echo b >/proc/sysrq-trigger")


def reboot(cluster, nodes, rng):
    """the machine reboots, with all its programs"""
    return "reboot", restart_machines(nodes, "systemctl reboot")


FAULTS = {
    f.__name__: f for f in (faults.kill, faults.stop, faults.pause, faults.restart, faults.partition, power, reboot)
}


def handle_signals(handler):
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, handler)


def interrupt(*_):
    handle_signals(lambda *_: None)
    raise KeyboardInterrupt


def confirm(args):
    """Comes before the first connection."""
    texts = {
        name: SYSRQ if name == "power" and not args.power_command else FAULTS[name].__doc__ for name in args.faults
    }
    listed = "".join(f"\n  - {name}: {text}" for name, text in texts.items()) or " none"
    print(PLAN.format(hosts=", ".join(args.hosts), packages=args.packages, seconds=args.seconds, faults=listed))
    if not args.yes:
        print("Continue? [y/N] ", end="", flush=True)
        if sys.stdin.readline().strip().lower() not in ("y", "yes"):
            raise HostError("nothing was done; --yes skips the question")
    handle_signals(interrupt)


class Hosts(Cluster):
    node_type = Host

    def __init__(self, folder, recorder, args):
        self.args, self.certificates = args, Path(folder.disks, "certificates")
        super().__init__(folder, args.build_dir, recorder, len(args.hosts), io_threads=args.io_threads)

    def create_network(self, build, clusters):
        return Firewall(self)

    def start(self):
        each(Host.inspect, self.nodes)
        boots = {Path("/proc/sys/kernel/random/boot_id").read_text(), *(node.boot for node in self.nodes)}
        if len(boots) <= len(self.nodes):
            raise HostError("the hosts must be different machines, and none of them may be this one")
        names = [f"--node={node.id}={node.address}" for node in self.nodes]
        execute(
            "cairn cluster cert", [self.cairn, "cluster", "cert", "--dir", self.certificates, "--client=jepsen", *names]
        )
        own, profile = self.certificates / "client-jepsen", self.certificates / "profile"
        files = {"tls_ca_file": "nodes-ca.crt", "tls_cert_file": "client.crt", "tls_key_file": "client.key"}
        profile.write_text("".join(f"{key} = {own / name}\n" for key, name in files.items()))
        os.environ.update({f"CAIRN_JEPSEN_{key.upper()}": str(own / name) for key, name in files.items()})
        os.environ["CAIRN_PROFILE"] = str(profile)
        each(Host.install, self.nodes)
        with ThreadPoolExecutor(1) as pool:  # No node counts as started before the client may ask for its status.
            allowed = pool.submit(self.nodes[0].sh, ALLOW_ALL)
            super().start(limit_s=120)
        allowed.result()

    def close(self):
        handle_signals(lambda *_: None)
        self.machines.acquire()  # The current fault ends first, and no other begins.
        shutil.rmtree(self.folder.disks, ignore_errors=True)
        each(Host.close, self.nodes)
