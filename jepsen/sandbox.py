"""Runs this program in namespaces of its own: processes, mounts, network. When it ends, however it ends, the kernel ends
all processes, removes the mounts and interfaces, and frees the loop devices. So a killed run leaves only files behind.
"""
import ctypes
import fcntl
import os
import re
import shutil
import signal
import subprocess
import sys

INSIDE = "CAIRN_JEPSEN_INSIDE"
PR_SET_PDEATHSIG = 1
TOOLS = ("unshare", "nsenter", "ip", "mount", "umount", "mkfs.ext4")


def missing():
    """Which privilege this process lacks, as a sentence, or None."""
    if os.geteuid() != 0:
        return "this needs root: it creates network namespaces and mounts disk images"
    absent = [tool for tool in TOOLS if not shutil.which(tool)]
    if absent:
        sys.exit("jepsen: run deploy/install-deps --tests; these programs are missing: " + ", ".join(absent))
    if not os.path.exists("/dev/net/tun"):
        return "/dev/net/tun is missing"
    if not os.path.exists("/dev/loop-control"):
        return "this machine has no loop devices"
    done = subprocess.run(["unshare", "--mount", "--net", "--pid", "--fork", "true"], capture_output=True, text=True)
    return "namespaces are not allowed here: " + done.stderr.strip() if done.returncode else None


def _die_with_parent():
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def enter(path):
    """Starts this program again inside, and ends with its status. Returns only there. @path: the folder of the run."""
    if os.environ.get(INSIDE) == "1":
        signal.signal(signal.SIGINT, lambda *_: None)  # the process outside ends everything
        os.makedirs("/run/netns", exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "none", "/run/netns"], check=True)
        return
    sys.stdout.flush()
    child = subprocess.Popen(["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
                              sys.executable, "-B", *sys.argv], env=dict(os.environ, **{INSIDE: "1"}),
                             preexec_fn=_die_with_parent)
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: child.kill())
    status = child.wait()
    shutil.rmtree(os.path.join(path, "disks"), ignore_errors=True)
    sys.exit(status if status >= 0 else 128 - status)


class Folder:
    """Where a run keeps its files. Disk images of runs that were killed are deleted first."""

    def __init__(self, path):
        self.path = os.path.abspath(path)
        self.disks = os.path.join(self.path, "disks")
        above = os.path.dirname(self.path)
        os.makedirs(self.path, exist_ok=True)
        self.lock = self._lock(self.path)
        if self.lock is None:
            raise SystemExit("jepsen: another run uses %s" % self.path)
        shutil.rmtree(self.disks, ignore_errors=True)
        os.makedirs(self.disks)
        for name in os.listdir(self.path):  # an earlier run's verdict must not stand beside this run's history
            if name in ("report.html", "verdict.json") or re.fullmatch(r"(clients|[ns]\d+)\.log|standby\.(edn|json)", name):
                os.remove(os.path.join(self.path, name))
        for name in os.listdir(above):
            self._clean(os.path.join(above, name))

    @staticmethod
    def _lock(path):
        f = open(os.path.join(path, "lock"), "w")
        try:
            fcntl.flock(f, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return f
        except OSError:
            f.close()
            return None

    def _clean(self, other):
        if other != self.path and all(os.path.exists(os.path.join(other, name)) for name in ("disks", "lock", "history.edn")):
            lock = self._lock(other)
            if lock is not None:
                shutil.rmtree(os.path.join(other, "disks"), ignore_errors=True)
                lock.close()
