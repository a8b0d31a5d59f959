"""Virtual machines for tests: Debian's cloud kernel under QEMU, in a network namespace that has no way out."""

import contextlib
import fcntl
import os
import platform
import re
import select
import shutil
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))
from cairntest import Deadline

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "cairn-machines"
INSIDE = "CAIRN_MACHINES_INSIDE"
SKIPPED = 77
UNPACKERS = {b"\x02\x21": "lz4", b"\xfd\x37": "xz", b"\x28\xb5": "zstd", b"\x1f\x8b": "gzip"}
INIT = """#!/bin/busybox sh
/bin/busybox --install -s /bin
mount -t devtmpfs dev /dev; mount -t proc proc /proc; mount -t sysfs sys /sys
modprobe -a virtio_pci virtio_blk virtio_net
ip link set lo up; ip address add $address/24 dev eth0; ip link set eth0 up
ulimit -n 65536; stty -echo; echo "@@ 0"
while read -r line; do eval "$line" </dev/null; echo "@@ $?"; done
"""


def run(*command, **options):
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, **options).stdout


def address(number):
    """Of guest @number. The test itself is number 254."""
    return f"10.77.0.{number}"


@contextlib.contextmanager
def cached(name):
    """Yields (path, draft). If @draft is not None, the caller must create it, and it becomes @path."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / f"{name}.lock", "w") as lock, tempfile.TemporaryDirectory(dir=CACHE) as folder:
        fcntl.flock(lock, fcntl.LOCK_EX)
        draft = None if (CACHE / name).exists() else Path(folder) / name
        yield CACHE / name, draft
        if draft:
            draft.rename(CACHE / name)


def package(name):
    """The folder with the files of a Debian package, which is not installed. The first call needs the network."""
    with cached(name) as (path, draft):
        if draft:
            if name == "linux-image-cloud-amd64":  # It only depends on the current kernel.
                name = re.search(r"Depends: (linux-image-\S+)", run("apt-cache", "depends", name, text=True))[1]
            run("apt-get", "-qq", "-o", "APT::Sandbox::User=root", "download", name, cwd=draft.parent)
            run("dpkg-deb", "-x", next(draft.parent.glob("*.deb")), draft)
    return path


def modules():
    """The kernel's folder lib/modules/VERSION, with the index that modprobe needs."""
    folder = next(package("linux-image-cloud-amd64").glob("**/lib/modules/*"))
    if not (folder / "modules.dep").exists():
        run("depmod", "-b", folder.parents[2], folder.name)
    return folder


def kernel():
    """Uncompressed, because unpacking it under emulation takes seconds. Linux's boot protocol gives the offsets."""
    with cached("vmlinux") as (path, draft):
        if draft:
            image = next(package("linux-image-cloud-amd64").glob("boot/vmlinuz-*")).read_bytes()
            offset, length = struct.unpack_from("<II", image, 0x248)
            payload = image[(image[0x1F1] + 1) * 512 + offset :][: length - 4]
            draft.write_bytes(run(UNPACKERS[payload[:2]], "-dc", input=payload))
    return path


def initramfs(path, programs=(), drivers=(), init=INIT):
    """Packs busybox, @programs (stripped, in /bin, with their libraries), and the kernel modules @drivers."""
    with tempfile.TemporaryDirectory() as folder:
        root, tree = Path(folder), modules()
        for name in ("bin", "dev", "proc", "sys", "mnt", "tmp", "etc", "lib"):
            (root / name).mkdir()
        shutil.copy(next(package("busybox-static").glob("**/bin/busybox")), root / "bin")
        for program in programs:
            run("strip", "-o", root / "bin" / Path(program).name, program)
            listed = run("ldd", program, text=True)
            run("cp", "-L", *re.findall(r"=> (/\S+)", listed), root / "lib")  # the guest's loader has no cache
            run("cp", "-L", "--parents", *re.findall(r"^\s*(/\S+)", listed, re.MULTILINE), root)
        wanted = ("virtio_pci", "virtio_blk", "virtio_net", *drivers)
        listed = run("modprobe", "-d", tree.parents[2], "-S", tree.name, "--show-depends", "-a", *wanted, text=True)
        target = root / "lib/modules" / tree.name
        target.mkdir(parents=True)
        for file in set(re.findall(r"^insmod (\S+)", listed, re.MULTILINE)):
            content = run("xz", "-dc", file) if file.endswith(".xz") else Path(file).read_bytes()
            (target / Path(file).name.removesuffix(".xz")).write_bytes(content)
        run("depmod", "-b", root, tree.name, stderr=subprocess.DEVNULL)
        (root / "init").write_text(init)
        (root / "init").chmod(0o755)
        Path(path).write_bytes(run("cpio", "-o", "-H", "newc", "--quiet", input=run("find", ".", cwd=root), cwd=root))
    return path


def require():
    """Skips the test if this machine cannot run it."""
    if platform.machine() != "x86_64":
        reason = "the guests run this machine's programs on an x86-64 kernel"
    elif not os.path.exists("/dev/net/tun") or os.geteuid() or subprocess.run(["unshare", "--net", "true"]).returncode:
        reason = "this needs root, network namespaces and /dev/net/tun"
    else:
        return
    print("skipped:", reason)
    sys.exit(SKIPPED)


def isolate(guests):
    """Starts this program again in namespaces of its own, with a bridge for @guests guests, and returns only there.
    When it ends, however it ends, the kernel ends the guests and removes the mounts and interfaces."""
    if INSIDE not in os.environ:
        require()
        kernel(), modules(), package("busybox-static")
        sys.stdout.flush()
        namespaces = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
        os.execvpe("unshare", [*namespaces, sys.executable, "-B", *sys.argv], {**os.environ, INSIDE: "1"})
    lines = ["link set lo up", "link add br0 up type bridge", f"address add {address(254)}/24 dev br0"]
    for number in range(1, guests + 1):
        lines += [f"tuntap add tap{number} mode tap", f"link set tap{number} master br0 up"]
    run("ip", "-batch", "-", input="\n".join(lines) + "\n", text=True)


def disk(name, path):
    """QEMU's options for the block node @name. A flush need not reach this machine's disk, which keeps its power."""
    return ["-blockdev", f"driver=file,node-name={name},filename={path},cache.no-flush=on,locking=off"]


def attach(name):
    """QEMU's options that make the block node @name the guest's next disk, with a write cache."""
    return ["-device", f"virtio-blk-pci,drive={name},write-cache=on,discard=off,write-zeroes=off"]


class Guest:
    """One QEMU process, which ends when the guest restarts. @options are QEMU's, and @append is for the kernel."""

    def __init__(self, number, initrd, options=(), append="", memory_mib=640):
        self.number, self.address, self.output = number, address(number), b""
        accelerator = "-accel kvm -cpu host"
        append += f" console=ttyS0 quiet loglevel=3 panic=-1 address={self.address}"
        append += " mitigations=off cryptomgr.notests init_on_alloc=0 norandmaps"  # They save time under emulation.
        cpu = Path("/proc/cpuinfo").read_text()
        # Without hardware virtualization, /dev/kvm may belong to PVM, which cannot run an ordinary kernel.
        if not (os.access("/dev/kvm", os.R_OK | os.W_OK) and re.search(r"\b(vmx|svm)\b", cpu)):
            accelerator = "-accel tcg -cpu Westmere,+rdrand"
            # On a busy machine the guest would measure its clock's frequency wrongly.
            mhz = float(re.search(r"cpu MHz\s*: (\S+)", cpu)[1])
            append += f" tsc=reliable tsc_early_khz={int(mhz * 1000)} no_timer_check"
        fixed = f"""qemu-system-x86_64 {accelerator} -m {memory_mib} -nodefaults -display none -no-reboot -serial stdio
            -netdev tap,id=net,ifname=tap{number},script=no,downscript=no
            -device virtio-net-pci,netdev=net,romfile=,mac=52:54:00:00:00:{number:02x}"""
        command = [*fixed.split(), "-kernel", kernel(), "-initrd", initrd, "-append", append, *options]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)

    def send(self, line):
        self.process.stdin.write(line.encode() + b"\n")

    def wait(self, limit_s=300):
        """The status and the output of the last line sent to INIT's shell, or at first of the boot."""
        deadline = Deadline(limit_s)
        while not (end := re.search(rb"@@ (\d+)\r?\n", self.output)):
            ready = select.select([self.process.stdout], [], [], 1)[0]
            more = self.process.stdout.read(65536) if ready else b""
            if not more and (ready or deadline.passed()):
                raise RuntimeError(f"guest {self.number} {'ended' if ready else 'is silent'}: {self.output[-2000:]}")
            self.output += more
        text, self.output = self.output[: end.start()], self.output[end.end() :]
        return int(end[1]), text.decode(errors="replace").replace("\r", "")

    def resume(self):
        """Waits for a guest that starts from a saved state. What is sent before the state is loaded gets lost."""
        while not select.select([self.process.stdout], [], [], 0.2)[0]:
            self.send("")
        self.send("echo resumed")
        while "resumed" not in self.wait()[1]:
            pass

    def sh(self, line):
        self.send(line)
        status, text = self.wait()
        if status:
            raise RuntimeError(f"guest {self.number}: `{line}` ended with {status}: {text}")
        return text

    def cut_power(self):
        """The guest's memory is lost. What it has handed to its disks stays, flushed or not."""
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()
        self.process.stdout.close()
