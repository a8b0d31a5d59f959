"""A disk of its own for each node: an ext4 file system in a file, so that it can lose power, fill up and rot."""
import errno
import fcntl
import os
import struct
import subprocess

from waiting import wait_until

EXT4_IOC_SHUTDOWN = 0x8004587D
NO_LOG_FLUSH = 2  # what the journal has not written yet is lost, as when the power fails
SIZE = 1 << 30
PAGE = 4096
ZEROS = bytes(PAGE)
OLD_PAGES_MIN = 64


class Disk:
    def __init__(self, folder, name):
        self.image = os.path.join(folder, name + ".img")
        self.path = os.path.join(folder, name)
        os.makedirs(self.path)
        with open(self.image, "wb") as f:
            f.truncate(SIZE)
        subprocess.run(["mkfs.ext4", "-q", "-E", "lazy_itable_init=0,nodiscard", "-m", "0", self.image], check=True)
        self.mounted = False
        self.mount()

    def mount(self):
        subprocess.run(["mount", "-o", "loop", self.image, self.path], check=True)
        self.mounted = True

    def unmount(self):
        """The processes that used it must have ended; the kernel may need a moment more."""
        wait_until("%s is unmounted" % self.path, lambda: subprocess.run(["umount", self.path], capture_output=True, check=True),
                   5, 0.05, subprocess.CalledProcessError, RuntimeError)
        self.mounted = False

    def cut_power(self):
        """Nothing reaches the disk any more. Kill the node, then mount it again."""
        fd = os.open(self.path, os.O_RDONLY)
        try:
            fcntl.ioctl(fd, EXT4_IOC_SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
        finally:
            os.close(fd)

    def restore_power(self):
        self.unmount()
        self.mount()

    @property
    def filler(self):
        return os.path.join(self.path, "filler")

    def fill(self):
        with open(self.filler, "ab") as f:
            size = os.statvfs(self.path).f_bavail * PAGE
            while size >= PAGE:
                try:
                    os.posix_fallocate(f.fileno(), os.fstat(f.fileno()).st_size, size)
                except OSError as e:
                    if e.errno != errno.ENOSPC:
                        raise
                    size //= 2

    def empty(self):
        if os.path.exists(self.filler):
            os.unlink(self.filler)
            subprocess.run(["sync", self.path], check=True)  # or a power loss brings the file back

    def flip_bit(self, rng):
        """Flips a bit in the older half of a log file or pack. Not in the newest writes: damage there cannot be told from
        a torn write, which was never acknowledged. Returns a text that says where, or None."""
        logs = [os.path.join(root, name) for root, _, names in os.walk(self.path) for name in names
                if name.startswith(("wal-", "pack-"))]
        for path in rng.sample(logs, len(logs)):
            with open(path, "r+b") as f:
                written = [at for at in range(0, os.fstat(f.fileno()).st_size, PAGE) if f.read(PAGE) != ZEROS]
                if len(written) < OLD_PAGES_MIN:
                    continue
                at = rng.choice(written[:len(written) // 2]) + rng.randrange(PAGE)
                f.seek(at)
                byte = f.read(1)[0]
                f.seek(at)
                f.write(bytes([byte ^ 1 << rng.randrange(8)]))
                f.flush()
                os.fsync(f.fileno())
                return "%s at %d" % (os.path.basename(path), at)
        return None

    def close(self):
        if self.mounted:
            self.unmount()
