"""Data directories that a release wrote, and what it read from them after a restart."""

import contextlib
import ctypes
import glob
import json
import os
import socket
import subprocess
import tempfile
import time
import uuid
from unittest import mock

from cairntest.cluster import oldest_version
from cluster import check, wait_until
from release import LAST_RELEASE
from session import LIMIT_S, Session, Step

FIRST_PORT = 9700  # Below the ports that other tests choose from. Addresses are part of the data.
# Fields that describe the running cluster instead of the stored data.
VOLATILE = {"leader", "leader_epoch", "epoch", "coordinator", "behind_ms", "bytes", "lag_seconds", "open_ms"}
VOLATILE |= {"once_memory_bytes", "help", "traffic", "in_sync", "status", "alarms"}
VOLATILE |= {"catch_up_seconds", "stalled_seconds", "loss_in_seconds"}
VOLATILE |= {"dead_letter_age_seconds", "dead_letter_loss_in_seconds"}
VOLATILE |= {"late_ms", "delivered", "index_bytes", "wait_text", "notes", "readiness", "offsets_age_seconds"}
VOLATILE |= {"lag_records", "source_end", "records_per_s", "bytes_per_s", "time_left_seconds"}
VOLATILE |= {"stage_ms", "waited_ms", "idle_ms", "loss_in_ms"}
VOLATILE_OF_NODE = {"address", "leaders", "version", "metadata_leader"}


@contextlib.contextmanager
def fixed_ports(release):
    port = int(*release.section("first port") or [FIRST_PORT])
    with socket.socket(socket.AF_UNIX) as claim:
        wait_until("other tests leave the ports", lambda: claim.bind(f"\0cairn-test-compat-{port}") is None, 600)
        yield port


@contextlib.contextmanager
def faketime_shared():
    """A semaphore and shared memory for libfaketime. Left to itself, it names them after a process id and leaves them
    behind, so that a later process with the same id fails to start."""
    name, libc = f"/cairn-faketime-{uuid.uuid4()}", ctypes.CDLL(None)
    check(libc.sem_open(name.encode(), os.O_CREAT | os.O_EXCL, 0o600, 1) != 0, "cannot create a semaphore")
    try:
        with tempfile.NamedTemporaryFile(dir="/dev/shm") as memory:
            memory.truncate(4096)
            yield f"{name} /{os.path.basename(memory.name)}"
    finally:
        libc.sem_unlink(name.encode())


@contextlib.contextmanager
def clock_at(seconds):
    """Programs start at this time, so retention, expiry and timeouts treat the data as on the day it was written."""
    libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    check(libraries, "libfaketime is missing: run deploy/install-deps --tests")
    offset = f"{seconds - int(time.time()):+d}"
    fake = {"FAKETIME": offset, "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0"}
    fake |= {"LD_PRELOAD": libraries[0], "NO_FAKE_STAT": "1"}
    with faketime_shared() as shared, mock.patch.dict(os.environ, FAKETIME_SHARED=shared, **fake):
        yield


def stable(value):
    if isinstance(value, dict):
        volatile = VOLATILE | VOLATILE_OF_NODE if "node" in value else VOLATILE
        return {key: stable(item) for key, item in value.items() if key not in volatile}
    return [stable(item) for item in value] if isinstance(value, list) else value


def contains(have, want):
    """Later releases may add fields and items."""
    if isinstance(want, dict):
        return isinstance(have, dict) and all(key in have and contains(have[key], want[key]) for key in want)
    if isinstance(want, list):
        return isinstance(have, list) and all(any(contains(h, w) for h in have) for w in want)
    return have == want


@contextlib.contextmanager
def opened(release, build, written_at):
    with fixed_ports(release) as port, Session(release, build, first_port=port) as session:
        subprocess.run(["tar", "-xf", release.folder / "data.tar.xz", "-C", session.dir], check=True)
        with clock_at(written_at + 5):
            session.run_section("before opening")
            session.begin()
            yield session


def record(release, build):
    with fixed_ports(release) as port, Session(release, build, first_port=port) as session:
        session.begin()
        session.run_section("write")
        session.nodes[3].kill()  # One log ends as after a crash.
        session.stop()
        written_at = int(time.time())
        options = ["--sparse", "--owner=0", "--group=0", "--exclude=*.sock", "--exclude=tls", "-I", "xz -9e"]
        folders = [folder.name for folder in session.data_folders()]
        subprocess.run(["tar", "-cf", release.folder / "data.tar.xz", *options, *folders], cwd=session.dir, check=True)
    with opened(release, build, written_at) as session:
        time.sleep(5)  # Lets all leaders be elected.
        outputs = {line: stable(session.run(Step(line))) for line in release.section("read")}
    lines = ",\n".join(f"{json.dumps(line)}: {json.dumps(output)}" for line, output in outputs.items())
    (release.folder / "data.json").write_text(f'{{"written_at": {written_at}, "outputs": {{\n{lines}\n}}}}\n')


def recording_of(release):
    recorded = json.loads((release.folder / "data.json").read_text())
    check(list(recorded["outputs"]) == release.section("read"), "session.txt has changed since it was recorded")
    return recorded


def read_everything(session, recorded):
    for line, want in recorded["outputs"].items():
        session.run(Step(line), lambda have, want=want: not contains(have, want) and f"{have}\n    lacks {want}")


def verify(release, build):
    recorded = recording_of(release)
    with opened(release, build, recorded["written_at"]) as session:
        read_everything(session, recorded)
        for cluster in session.clusters():
            session.run(Step(f"? cairn cluster upgrade --finalize --bootstrap {cluster.bootstrap()}"))
        session.stop()
        session.run(Step('for node in node*/; do "$CAIRND" fsck "$node" || exit; done'))
        session.begin()
        read_everything(session, recorded)
        session.run_section("continue")


def verify_unfinalized(release, build):
    """The first new node raises the cluster to the last release's version, so it serves at once, and can go back."""
    recorded, last = recording_of(release), LAST_RELEASE.build()
    with opened(release, last, recorded["written_at"]) as session:
        session.cairn = build.cairn
        versions = session.run(Step("? cairn cluster upgrade --json"))
        check(versions["cluster_version"] < versions["cluster_version_possible"], f"it is finalized: {versions}")
        for number, programs in (1, build), (1, last), (1, build), (2, build), (3, build):
            node = session.nodes[number]
            check(node.term() == 0, f"node {number} did not stop cleanly")
            session.cairnd = programs.cairnd
            node.start()
            session.wait_formed(limit_s=LIMIT_S)
            session.run(Step(f"? cairn topic describe orders --bootstrap {node.address}"))
            now = session.run(Step(f"? cairn cluster upgrade --json --bootstrap {node.address}"))
            check(now["cluster_version"] == oldest_version(), f"after node {number}: {now}")
        read_everything(session, recorded)
