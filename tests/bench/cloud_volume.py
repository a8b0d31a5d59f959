"""Volumes like those of a cloud, for `run.py --versus --cloud`: a journalled file system on a loop device, with slow
syncs and a limit on requests and bytes. It needs root, and version 1 of the blkio cgroup controller.

The limit is a rule for the loop device in the root cgroup. So it also holds for what the kernel writes on a node's
behalf: the page cache and the journal. Reads and writes are limited separately, whereas a real volume has one
budget for both; split_budget() keeps their sum within it.

Volumes on the machine's disk all stall when that disk does, which no quorum can hide. Those in memory are independent
like real ones, but small, and their reads and writes cost CPU time.
"""

import contextlib
import os
import pathlib
import subprocess
import tempfile
import threading

from cluster import check

IOPS = 3000
BYTES_PER_SECOND = 125_000_000
SIZE_BYTES = 8 << 30
IN_MEMORY_BYTES = 1536 << 20
MKFS = {
    "ext4": ["mkfs.ext4", "-q", "-b4096", "-Elazy_itable_init=0,lazy_journal_init=0"],
    "xfs": ["mkfs.xfs", "-q"],
}
STALL_S = 0.3
STALL_EVERY_S = 3
EVENTS = "slow_events.txt"  # beside the volumes
BLKIO = pathlib.Path("/sys/fs/cgroup/blkio")


def describe(file_system, sync_us, in_memory):
    return (
        f"Each node has {file_system} on a loop device {'in memory' if in_memory else 'on one disk'}: {IOPS:,} IOPS, "
        f"{BYTES_PER_SECOND // 10**6} MB/s, and at least {sync_us:,} µs for a sync."
    )


def set_limits(device, iops, bytes_per_second):
    """0 removes a limit."""
    for direction in ("read", "write"):
        for unit, limit in (("iops", iops), ("bps", bytes_per_second)):
            rule = f"{os.major(device)}:{os.minor(device)} {limit}"
            (BLKIO / f"blkio.throttle.{direction}_{unit}_device").write_text(rule)


@contextlib.contextmanager
def split_budget(paths):
    """Meanwhile, reads and writes each get half of the limits of the volumes that hold @paths."""
    with contextlib.ExitStack() as stack:
        for device in (os.stat(path).st_dev for path in paths):
            stack.callback(set_limits, device, IOPS, BYTES_PER_SECOND)
            set_limits(device, IOPS // 2, BYTES_PER_SECOND // 2)
        yield


@contextlib.contextmanager
def stalling(path):
    """Meanwhile, the volume that holds @path stalls for STALL_S every STALL_EVERY_S."""
    device = os.stat(path).st_dev
    is_over = threading.Event()

    def stall():
        while not is_over.wait(STALL_EVERY_S - STALL_S):
            set_limits(device, 2, 2)  # the lowest that Linux takes
            is_over.wait(STALL_S)
            set_limits(device, IOPS, BYTES_PER_SECOND)

    thread = threading.Thread(target=stall)
    thread.start()
    try:
        yield
    finally:
        is_over.set()
        thread.join()


def mount(stack, path, file_system, in_memory):
    image = path.with_suffix(".img")
    with image.open("wb") as f:
        f.truncate(IN_MEMORY_BYTES if in_memory else SIZE_BYTES)
        subprocess.run([*MKFS[file_system], image], check=True)
        if in_memory:  # or its pages would count against the memory of the node that writes them
            os.posix_fallocate(f.fileno(), 0, IN_MEMORY_BYTES)
    # With direct I/O, the image is not cached a second time.
    direct = "--direct-io=" + ("off" if in_memory else "on")
    loop = subprocess.check_output(["losetup", "--find", "--show", direct, image], text=True).strip()
    stack.callback(subprocess.run, ["losetup", "--detach", loop], check=True)
    image.unlink()
    path.mkdir()
    subprocess.run(["mount", loop, path], check=True)
    stack.callback(subprocess.run, ["umount", path], check=True)
    device = path.stat().st_dev
    stack.callback(set_limits, device, 0, 0)
    set_limits(device, IOPS, BYTES_PER_SECOND)


@contextlib.contextmanager
def volumes(file_system, sync_us, in_memory, count=3):
    """Yields a directory in which they are mounted as 0, 1 and so on, and the environment that slows a node's syncs
    and records its slow events. End the nodes before leaving."""
    check(
        os.access(BLKIO / "blkio.throttle.write_iops_device", os.W_OK),
        f"--cloud limits its volumes through {BLKIO}: run it as root, on a machine with cgroups of version 1",
    )
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="cairn-volumes-")))
        if in_memory:
            subprocess.run(["mount", "-t", "tmpfs", "tmpfs", directory], check=True)
            stack.callback(subprocess.run, ["umount", "--lazy", directory], check=True)
        libraries = [directory / "slow_events.so", directory / "slow_sync.so"]
        options = ["-D_GNU_SOURCE", f"-DSYNC_NS={sync_us * 1000}L", "-shared", "-fPIC"]
        for library in libraries:
            source = pathlib.Path(__file__).with_name(library.stem + ".c")
            subprocess.run(["cc", *options, "-o", library, source], check=True)
        (directory / EVENTS).touch()
        for number in range(count):
            mount(stack, directory / str(number), file_system, in_memory)
        yield str(directory), {"LD_PRELOAD": ":".join(map(str, libraries)), "SLOW_EVENTS": str(directory / EVENTS)}
