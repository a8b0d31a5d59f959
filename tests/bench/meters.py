"""The processor time of other processes."""
import contextlib
import os
import time


def cpu_seconds(pids):
    ticks = 0
    for pid in pids:
        with open("/proc/%d/stat" % pid) as f:
            fields = f.read().rsplit(")", 1)[1].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


def thread_seconds(pid):
    """The processor time of each thread, by its id."""
    seconds = {}
    for thread in os.listdir("/proc/%d/task" % pid):
        with contextlib.suppress(OSError), open("/proc/%d/task/%s/schedstat" % (pid, thread)) as f:  # it may end
            seconds[thread] = int(f.read().split()[0]) / 1e9
    return seconds


def idle_percent(pids, seconds):
    """Waits, and returns how much of a core each process has used on average."""
    begin, cpu = time.monotonic(), cpu_seconds(pids)
    time.sleep(seconds)
    return 100.0 * (cpu_seconds(pids) - cpu) / (time.monotonic() - begin) / len(pids)
