"""The searches that prove an erasure must find a text that only compressed records have."""

import gzip
import random
import tempfile
import unittest
from compression import zstd
from pathlib import Path

from cairntest import stored

MARKER = "card 4111-1111-1111-1111"
BLOCK_BYTES = 128 << 10


def text(position=1000):
    """Three of zstd's blocks."""
    digits = "".join(random.Random(1).choices("0123456789", k=3 * BLOCK_BYTES))
    return (digits[:position] + MARKER + digits[position:]).encode()


class Search(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.path = self.folder / "shard-0/pack-0000000001000001.log"
        self.path.parent.mkdir()

    def assert_found_only_by_decoding(self, data):
        self.assertNotIn(MARKER.encode(), data)
        self.path.write_bytes(data)
        self.assertEqual(stored.files_with(self.folder, MARKER), [self.path])

    def test_plain_bytes_and_nothing_else(self):
        self.path.write_bytes(zstd.compress(b"other") + MARKER.encode() + bytes(5000))
        self.assertEqual(stored.search(self.folder, MARKER, "absent"), {MARKER: {self.path}})

    def test_any_frame_and_block(self):
        for position in 0, BLOCK_BYTES - 5, 3 * BLOCK_BYTES:
            self.assert_found_only_by_decoding(b"abc" + zstd.compress(b"other") + zstd.compress(text(position)) + b"z")

    def test_frame_that_is_cut_or_overwritten(self):
        frame = zstd.compress(text())
        for rest in b"", b"\xff" * len(frame):
            self.assert_found_only_by_decoding(frame[: len(frame) // 2] + rest)

    def test_magic_number_without_a_frame(self):
        frame = zstd.compress(text())
        self.assert_found_only_by_decoding(frame[:4] + frame + frame[:4])

    def test_compressed_batch_in_a_compressed_run(self):
        for batch in zstd.compress(text()), gzip.compress(text(), mtime=0):
            self.assert_found_only_by_decoding(zstd.compress(b"x" * 100000 + batch))

    def test_log_files_include_packs(self):
        names = "pack-01.log", "packing-02.log", "ready-03.log", "toc-04.log", "wal-04.log"
        for name in names:
            self.path.with_name(name).touch()
        self.assertEqual([path.name for path in stored.log_files(self.folder)], ["pack-01.log", "wal-04.log"])


if __name__ == "__main__":
    unittest.main()
