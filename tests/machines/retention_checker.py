"""Judges one partition after a power cut, although retention may delete its records while they are read."""

OVERHEAD_BYTES = 80  # at most, of a record that has a batch to itself


def judge(known, read, offsets, retention_bytes):
    """Yields (name, text) for each anomaly.

    @known: {offset: value} of the records that were acknowledged, or read after an earlier cut.
    @read: the same for this reading. @offsets: (log start, log end), requested afterwards; None without an answer.
    @retention_bytes: None if the topic keeps everything."""
    if offsets is None:
        yield "no-answer", "the partition could not be read, so nothing is known about its records"
        return
    start, end = offsets
    kept = [read[offset] for offset in range(start, end) if offset in read]
    anomalies = {
        "lost": [offset for offset in {*known, *range(start, end)} if offset >= start and offset not in read],
        "changed": [offset for offset, value in read.items() if known.get(offset, value) != value],
    }
    for name, found in anomalies.items():
        if found:
            yield name, f"{len(found)} records from offset {min(found)} to {max(found)}; the log has [{start}, {end})"
    if len(set(read.values())) != len(read):
        yield "duplicate", "a value was read at two offsets"
    kept_bytes = sum(len(value) + OVERHEAD_BYTES for value in kept)
    if start > 0 and (retention_bytes is None or kept_bytes < retention_bytes):
        yield "deleted", f"retention does not permit the log start {start}, which leaves {kept_bytes} bytes"
