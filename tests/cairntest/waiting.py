"""How every Python test waits: with a limit that leaves out the time for which its processes waited for a core."""

import collections
import contextlib
import os
import time
from pathlib import Path

from . import native

# for slow builds: rates are divided by this, time limits are multiplied by it
SCALE = float(os.environ.get("CAIRN_TEST_SCALE", "1"))
SLOWDOWN_MAX = 5  # so that a limit also ends if the test's own load keeps the cores busy
SAMPLE_S = 1


class TestFailure(Exception):
    pass


def process_tree(root):
    """@root and its descendants, parents first."""
    children = collections.defaultdict(list)
    for pid in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError, IndexError), open(f"/proc/{pid}/stat", "rb") as stat:  # It may have ended.
            children[int(stat.read().rpartition(b")")[2].split()[1])].append(int(pid))
    pids = [root]
    for pid in pids:
        pids.extend(children[pid])
    return pids


def read_threads(root, name):
    """Maps each thread of @root and of its descendants to the content of its file @name in /proc."""
    texts = {}
    for pid in process_tree(root):
        with contextlib.suppress(OSError):
            for thread in Path(f"/proc/{pid}/task").iterdir():
                texts[thread.name] = (thread / name).read_text(errors="replace")
    return texts


def seconds_waited_for_core():
    """For each thread of this process and of its descendants, since it began."""
    texts = read_threads(int(os.readlink("/proc/self")), "schedstat")  # /proc may be of another pid namespace
    return {thread: int(text.split()[1]) / 1e9 for thread, text in texts.items() if text}


class Deadline:
    """The limit of wait_until(). A loop that has work to do while it waits, such as polling a client, uses it too."""

    def __init__(self, limit_s, clock=time.monotonic, waited=seconds_waited_for_core):
        self.clock, self.read_waited = clock, waited
        self.end = clock() + limit_s
        self.sampled, self.waited = clock(), None  # Most waits are over before the first sample.

    def passed(self):
        now = self.clock()
        if now >= self.sampled + SAMPLE_S:
            before, self.waited = self.waited, self.read_waited()
            if before is not None:
                lost = sum(max(0, seconds - before.get(thread, 0)) for thread, seconds in self.waited.items())
                self.end += min(lost, (now - self.sampled) * (1 - 1 / SLOWDOWN_MAX))
            self.sampled = now
        return now >= self.end


def wait_until(what, condition, limit_s=20.0, interval_s=0.02, errors=(OSError, native.NativeError), fail=TestFailure):
    """Waits until the condition is true and returns its value. The exceptions in @errors count as not true yet.

    The last attempt begins after the limit, so a pause of this process cannot fail it. Then this raises @fail, or
    returns None if that is None."""
    deadline, cause = Deadline(limit_s * max(1.0, SCALE / 2)), ""
    while True:
        is_last = deadline.passed()
        try:
            if value := condition():
                return value
        except errors as error:
            cause = f" ({error})"
        if is_last and fail is None:
            return None
        if is_last:
            raise fail(f"waited {limit_s:.0f} s in vain: {what}{cause}")
        time.sleep(interval_s)
