"""The processor time and the disk traffic of other processes."""
import contextlib
import os
import time

FROM_DISK_MIN = 0.95  # a read counts as one from disk if the disk delivers this part of its bytes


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


def disk_read_bytes(pids):
    """What these processes have requested from a disk. Reads from the page cache do not count."""
    return disk_bytes(pids, "read_bytes")


def disk_bytes(pids, counter):
    total = 0
    for pid in pids:
        with open("/proc/%d/io" % pid) as f:
            total += int(dict(line.split() for line in f)[counter + ":"])
    return total


def disk_writes(directories):
    """The requests and the bytes that the disks of @directories have written, for all processes. A process's own counter
    would include the dirty pages in the page cache. Linux counts a flush of the disk's cache as a request too.
    Raises OSError if a file system is not on a block device."""
    requests = sectors = 0
    for device in {os.stat(directory).st_dev for directory in directories}:
        with open("/sys/dev/block/%d:%d/stat" % (os.major(device), os.minor(device))) as f:
            fields = f.read().split()
        requests += int(fields[4])
        sectors += int(fields[6])
    return requests, sectors * 512


def idle_percent(pids, seconds):
    """Waits, and returns how much of a core each process has used on average."""
    begin, cpu = time.monotonic(), cpu_seconds(pids)
    time.sleep(seconds)
    return 100.0 * (cpu_seconds(pids) - cpu) / (time.monotonic() - begin) / len(pids)
