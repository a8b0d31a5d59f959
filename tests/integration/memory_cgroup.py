"""A memory cgroup below that of this process, as a container would have. It limits the page cache too."""

import contextlib
import itertools
import os
from pathlib import Path

ROOT = Path("/sys/fs/cgroup")
numbers = itertools.count()


@contextlib.contextmanager
def memory_cgroup(limit_bytes):
    """Yields its directory; a process joins by writing its pid to cgroup.procs there. End the processes before leaving.
    Raises OSError without the right to make one."""
    own = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    name = f"cairn-test-{os.getpid()}-{next(numbers)}"
    if "memory" in own:
        home, limit = ROOT / "memory" / own["memory"].lstrip("/") / name, "memory.limit_in_bytes"
    else:  # in version 2, only a cgroup without processes can pass a controller on
        home, limit = ROOT / Path(own[""].lstrip("/")).parent / name, "memory.max"
    home.mkdir()
    try:
        (home / limit).write_text(str(limit_bytes))
        yield home
    finally:
        home.rmdir()
