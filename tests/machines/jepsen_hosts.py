#!/usr/bin/env python3
"""Runs `jepsen/run --hosts` on three virtual machines: jepsen_hosts.py BUILD_DIR [SCENARIO...]"""

import argparse
import runpy
import shlex
import shutil
import subprocess
import sys
import threading
import time
from pathlib import Path

import debian
import vm

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tests"))
from cairntest import check, say, wait_until

BUILD = Path(sys.argv[1]).resolve() if sys.argv[1:] else sys.exit(__doc__)
FOLDER = BUILD / "machines-hosts"  # stays if the test fails
PROGRAMS = (BUILD / "node/cairnd", BUILD / "client/cairn")
HOSTS = (vm.address(1), vm.address(2), f"tester@{vm.address(3)}")
LEFTOVERS = """ls -d /etc/cairn /var/l*/cairn* /usr/bin/cairn* /etc/systemd/system/cairn*; id cairn; pidof cairnd
    sudo nft list tables; true"""
# The power command. It gets "off" or "on", and the host.
SWITCH = f"cd {shlex.quote(str(FOLDER))}; if [ $0 = on ]; then rm off-$1; else touch off-$1; kill -9 $(cat pid-$1); fi"


def keep_running(number, host, initrd):
    """Starts the guest again whenever it has ended and has power."""
    while True:
        guest = vm.Guest(number, initrd, [*vm.disk("root", FOLDER / f"disk-{number}"), *vm.attach("root")])
        (FOLDER / f"pid-{host}").write_text(str(guest.process.pid))
        with open(FOLDER / f"console-{number}", "ab", buffering=0) as console:
            shutil.copyfileobj(guest.process.stdout, console)
        guest.cut_power()
        while (FOLDER / f"off-{host}").exists():
            time.sleep(0.1)


def ssh(host, script):
    return subprocess.run(["ssh", "-F", FOLDER / "ssh", host, script], capture_output=True, text=True, input="")


def start(name, options):
    command = [sys.executable, "-B", ROOT / "jepsen/run", "--hosts", ",".join(HOSTS), "--ssh-config", FOLDER / "ssh"]
    command += ["--build-dir", BUILD, "--packages", FOLDER, "--out", FOLDER / name, "--yes", *shlex.split(options)]
    slow = "--seed 66 --clients 4 --rate 20 --allow unavailable --config raft.failure.detection.ms=3000"
    return subprocess.Popen([*command, *slow.split()])


def passes(options):
    return lambda name: check(start(name, options).wait() == 0, "jepsen/run has failed")


def refusal(name):
    """One host has data, so none is changed."""
    ssh(HOSTS[1], "mkdir /var/lib/cairn; echo mine >/var/lib/cairn/data")
    check(start(name, "--seconds 1").wait() == 1, "jepsen/run has used a host with data")
    check(ssh(HOSTS[1], "cat /var/lib/cairn/data && rm -r /var/lib/cairn").stdout == "mine\n", "the data is gone")


def interruption(name):
    """The run is interrupted while a firewall drops packets."""
    run = start(name, "--faults partition --seconds 3000")
    log = FOLDER / name / "history.edn"
    wait_until("the faults begin", lambda: ":partition" in log.read_text(), 1800, 1)
    wait_until("a partition", lambda: "cairn_jepsen" in ssh(HOSTS[0], "nft list tables").stdout, 1800, 2)
    run.terminate()
    check(run.wait() == 1, "an interrupted run has passed")


SCENARIOS = {
    "refusal": refusal,
    "power": passes(
        f"--faults power --targets all --seconds 60 --power-command {shlex.quote(shlex.join(['sh', '-c', SWITCH]))}"
    ),
    # The seed and this order make the first six faults all different. Without a power command, `power` is sysrq-b.
    "faults": passes("--workload bank --faults kill,stop,pause,partition,power,reboot --targets one --seconds 360"),
    "interruption": interruption,
}


def main():
    vm.require()
    system = debian.system(PROGRAMS)
    needs = dict(hosts=HOSTS, build_dir=BUILD, workload="queue", client=["kafka"], mutant=None)
    runpy.run_path(ROOT / "jepsen/run")["prepare"](argparse.Namespace(**needs))  # while there is a network
    vm.isolate(len(HOSTS))
    shutil.rmtree(FOLDER, ignore_errors=True)
    debian.packages(FOLDER, *PROGRAMS)
    (FOLDER / "ssh").write_text(
        f'User root\nIdentityFile "{system}/key"\nUserKnownHostsFile "{FOLDER}/known"\n'
        "StrictHostKeyChecking accept-new\nLogLevel error\nConnectTimeout 30\n"
        "KexAlgorithms curve25519-sha256\nCiphers aes128-gcm@openssh.com\n"
    )
    initrd = vm.initramfs(FOLDER / "initrd", drivers=debian.DRIVERS, init=debian.INIT)
    for number, host in enumerate(HOSTS, 1):
        vm.run("cp", "--reflink=auto", "--sparse=always", system / "root", FOLDER / f"disk-{number}")
        threading.Thread(target=keep_running, args=(number, host, initrd), daemon=True).start()
    wait_until("the guests have booted", lambda: all(ssh(host, "true").returncode == 0 for host in HOSTS), 900, 2)
    for name in sys.argv[2:] or SCENARIOS:
        say(f"==== {name}")
        SCENARIOS[name](name)
        for host in HOSTS:
            left = ssh(host, LEFTOVERS)
            check((left.returncode, left.stdout) == (0, ""), f"{host} is not as it was: {left}")
    shutil.rmtree(FOLDER)


if __name__ == "__main__":
    main()
