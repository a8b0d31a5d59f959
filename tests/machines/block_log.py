"""Records the writes and flushes of a guest's disks, and builds the disks that a power cut could have left.

QEMU's blklogwrites driver keeps one log for each disk, with no order between the logs. Samples of their sizes give
that order, and are also the clock of a recording: a time is the number of a sample."""

import bisect
import collections
import itertools
import os
import random
import struct
import threading
import time
from pathlib import Path

import vm

FILES = Path("/run/files")
SECTOR = 512
UNITS = (1 << 30, 4096, SECTOR)  # A disk keeps or loses whole writes, pages or sectors.
MKFS = {"ext4": "mkfs.ext4 -q -E lazy_itable_init=0,lazy_journal_init=0", "xfs": "mkfs.xfs -q"}
Entry = collections.namedtuple("Entry", "time disk position data")  # A flush has no data.
Cut = collections.namedtuple("Cut", "index time")  # The disks had received the entries before the index.


def copy(source, target):
    vm.run("cp", "-r", "--sparse=always", source, target, cwd=FILES)


class Recorder:
    """Makes new disks. Its `options` attach them to a guest."""

    def __init__(self, disks, file_system):
        self.logs = [FILES / f"{disk}.log" for disk in range(disks)]
        self.samples, self.lock, self.options, self.running = [(0,) * disks], threading.Lock(), [], True
        for disk, log in enumerate(self.logs):
            vm.run("sh", "-ec", f"truncate -s 1G {disk}.new; {MKFS[file_system]} {disk}.new; touch {log}", cwd=FILES)
            copy(f"{disk}.new", f"{disk}.image")
            driver = f"driver=blklogwrites,node-name=disk{disk},file=file{disk},log=log{disk},log-sector-size={SECTOR}"
            self.options += vm.disk(f"file{disk}", FILES / f"{disk}.image") + vm.disk(f"log{disk}", log)
            self.options += ["-blockdev", driver, *vm.attach(f"disk{disk}")]
        threading.Thread(target=self.sample, daemon=True).start()

    def sample(self):
        while self.running and len(self.logs) > 1:
            self.now()
            time.sleep(0.0005)

    def now(self):
        """Logs only grow, so if two readings agree, all logs had these sizes at one moment."""
        with self.lock:
            while self.running and (sizes := tuple(map(os.path.getsize, self.logs))) != self.samples[-1]:
                if sizes == tuple(map(os.path.getsize, self.logs)):
                    self.samples.append(sizes)
            return len(self.samples) - 1


def read_entries(samples):
    """The format is that of Linux's dm-log-writes: a superblock, then a header sector and the data of each request."""
    for disk, sizes in enumerate(zip(*samples, strict=True)):
        log, at = memoryview((FILES / f"{disk}.log").read_bytes()), SECTOR
        while at < sizes[-1]:
            sector, sectors, is_flush = struct.unpack_from("<3Q", log, at)
            end = at + (1 + sectors) * SECTOR
            assert is_flush == (sectors == 0) and end <= len(log), f"bad entry at byte {at} of {disk}.log"
            yield Entry(bisect.bisect_right(sizes, at), disk, sector * SECTOR, log[at + SECTOR : end])
            at = end


def possible_cuts(entries):
    """Yields (cut, kind). A cut is just before a flush. If several disks were written between two samples, their
    order is unknown, so the cut is before all of that. The kind is roughly how much is in each disk's cache."""
    index, cached = 0, collections.defaultdict(list)
    for group in (list(group) for _, group in itertools.groupby(entries, lambda entry: entry.time)):
        is_ordered = len({entry.disk for entry in group}) == 1
        for entry in group:
            if not entry.data if is_ordered else entry is group[0]:
                yield Cut(index, entry.time), [(min(len(c), 3), sum(c).bit_length() // 3) for c in cached.values()]
            cached[entry.disk] = [*cached[entry.disk], len(entry.data)] if entry.data else []
            index += 1
    yield Cut(index, entries[-1].time + 1), []


def choose_cuts(entries, count, operations, rng):
    """The first cut after each operation, and random ones during the operations, which take turns. Each kind of cut is
    equally likely, so that a rename is not lost among thousands of appends."""
    cuts = list(possible_cuts(entries))
    chosen = {next(cut for cut, _ in cuts if cut.time > operation.end) for operation in operations}
    for operation in itertools.islice(itertools.cycle(operations), 10 * count):
        left = [(cut, tuple(kind)) for cut, kind in cuts if operation.begin < cut.time <= operation.end]
        left = [(cut, kind) for cut, kind in left if cut not in chosen]
        if left and len(chosen) < count:
            kinds = collections.Counter(kind for _, kind in left)
            chosen.add(rng.choices(left, [1 / kinds[kind] for _, kind in left])[0][0])
    return sorted(chosen)


def build_image(entries, cut, disk, seed):
    """Makes DISK.image, with all that was flushed before the cut and random parts of the rest."""
    rng, entries = random.Random(f"{seed} {cut} {disk}"), [e for e in entries[: cut.index] if e.disk == disk]
    flushed = max((i for i, entry in enumerate(entries) if not entry.data), default=0)
    unit, share = rng.choice(UNITS), rng.choice((0, 0.3, 0.7, 0.95))
    copy(f"{disk}.new", f"{disk}.image")
    with open(FILES / f"{disk}.image", "r+b") as image:
        for i, entry in enumerate(entries):
            size = len(entry.data) + 1 if i < flushed else unit
            for at in range(0, len(entry.data), size):
                if i < flushed or rng.random() < share:
                    os.pwrite(image.fileno(), entry.data[at : at + size], entry.position + at)
