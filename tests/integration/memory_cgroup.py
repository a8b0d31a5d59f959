"""A cgroup below that of this process, as a container would have. A memory limit counts the page cache too."""

import contextlib
import itertools
import os
from pathlib import Path

ROOT = Path("/sys/fs/cgroup")
numbers = itertools.count()


@contextlib.contextmanager
def child_cgroup(controller):
    """Yields its directory; a process joins by writing its pid to cgroup.procs there. End the processes before leaving.
    Raises OSError without the right to make one."""
    lines = (line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    own = {name: path.lstrip("/") for names, path in lines for name in names.split(",")}
    name = f"cairn-test-{os.getpid()}-{next(numbers)}"
    # In version 2, only a cgroup without processes can pass a controller on.
    parent = ROOT / controller / own[controller] if controller in own else ROOT / Path(own[""]).parent
    home = parent / name
    home.mkdir()
    try:
        yield home
    finally:
        home.rmdir()


@contextlib.contextmanager
def memory_cgroup(limit_bytes):
    with child_cgroup("memory") as home:
        v1 = home / "memory.limit_in_bytes"
        (v1 if v1.exists() else home / "memory.max").write_text(str(limit_bytes))
        yield home
