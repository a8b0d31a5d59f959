"""Searches of a node's files that also see compressed records.

They know nothing about the format of the log, so a bug in its parser cannot hide anything: every zstd or gzip stream is
decoded, wherever it begins, and as far as it is intact."""

import contextlib
import re
import zlib
from pathlib import Path

PIECE_BYTES = 512  # A call that fails returns none of its output, so a decoder gets one sector at a time.


def decode(decoder, error, data, begin):
    pieces = []
    with contextlib.suppress(error):
        for at in range(begin, len(data), PIECE_BYTES):
            pieces.append(decoder.decompress(data[at : at + PIECE_BYTES]))
            if decoder.eof:
                break
    return b"".join(pieces)


def contents(data):
    """The bytes, and then what each compressed stream in them holds, at any depth."""
    from compression import zstd  # noqa: PLC0415  # Debian's Python lacks it, and runs tests that never search.

    yield data
    for magic, new_decoder, error in (
        (b"\x28\xb5\x2f\xfd", zstd.ZstdDecompressor, zstd.ZstdError),
        (b"\x1f\x8b\x08", lambda: zlib.decompressobj(31), zlib.error),
    ):
        for found in re.finditer(re.escape(magic), data):
            yield from contents(decode(new_decoder(), error, data, found.start()))


def files(folder):
    """The path and the bytes of each file below the folder. A running node renames files, so it is listed twice."""
    seen = set()
    for _ in range(2):
        for path in sorted(set(Path(folder).rglob("*")) - seen):
            seen.add(path)
            with contextlib.suppress(FileNotFoundError):
                if path.is_file():
                    yield path, path.read_bytes()


def search(folder, *texts):
    """Each text that is stored below the folder, with the files that have it."""
    found = {}
    for path, data in files(folder):
        for content in contents(data.rstrip(b"\0") + bytes(PIECE_BYTES)):  # Most of a new log file is zeros.
            for text in texts:
                if text.encode() in content:
                    found.setdefault(text, set()).add(path)
    return found


def files_with(folder, text):
    return sorted(search(folder, text).get(text, ()))


def log_files(folder):
    """The files with the entries of the logs below the folder: those that were appended to, and packs."""
    return sorted([*Path(folder).rglob("wal-*.log"), *Path(folder).rglob("pack-*.log")])
