"""Remembers the commit at which each stage of tests/run last passed, and finds the stages that a change concerns.

    stages.py source                    names the state of the source: the commit, and a hash of uncommitted changes
    stages.py record FOLDER STAGE       after a successful run, whose results are in FOLDER (see results.py)
    stages.py status SINCE STAGE...     prints a line for each stage
    stages.py choose FOLDER SINCE STAGE...  prints the stages to run, and discards their outdated results

SINCE is the commit to compare with. If it is empty, each stage is compared with the commit at which it last passed.
Those commits are the git references refs/passed/STAGE, which all work trees of a repository share.
"""

import hashlib
import subprocess
import sys
from pathlib import Path

from results import recorded

REPLICATION = "raft node/fsm node/shard node/cluster node/control"
KAFKA = "node/kafka node/conn node/service node/fsm node/shard proto/kafka proto/record proto/auth proto/tls"
PRODUCT = "raft node proto client"
SIMULATED = "raft node proto client/src tests/sim tests/unit tests/model"
BUCKETS = "raft/bucket proto/bucket proto/net node/*/backup node/*/tier node/*/restore node/service/keyring"
# What each stage is there to test. A change elsewhere can still break it, so a release needs all stages.
PATHS = {
    "release": ".",
    "fuzz": "raft node proto tests/fuzz",
    "simulator": SIMULATED,
    "clusters": f"{PRODUCT} deploy tests/integration tests/console tests/examples tests/docs tests/model",
    "clients": f"{KAFKA} tests/interop",
    "tools": f"{KAFKA} node/registry node/proxy proto/schema tests/interop",
    "kafka-suite": f"{KAFKA} node/control tests/interop/kafka_suite",
    "mirrors": f"{KAFKA} node/mirror tests/mirror tests/differential",
    "buckets": f"{BUCKETS} tests/s3",
    "jepsen": f"{REPLICATION} {KAFKA} client/src jepsen",
    "machines": "raft/wal raft/env raft/group node/cluster jepsen tests/machines",
    "upgrades": f"{REPLICATION} node/native node/service proto/native tests/compat tests/integration/upgrade*",
    "previous": f"{PRODUCT} tests/compat",
    "asan": f"{SIMULATED} client",
    "asan-clusters": f"{PRODUCT} tests/integration",
    "tsan": "raft node client/src proto/tls tests/integration",
    "mutants": SIMULATED,
}
OF_ALL_STAGES = "CMakeLists.txt CMakePresets.json proto/base tests/cairntest"
FOLDERS_SHOWN = 3


def git(*arguments, check=True):
    done = subprocess.run(["git", *arguments], capture_output=True, text=True, errors="replace", check=False)
    if check and done.returncode != 0:
        sys.exit(f"tests/run: git {arguments[0]} failed: {done.stderr.strip()}")
    return done.stdout.strip() if done.returncode == 0 else ""


def source():
    commit = git("rev-parse", "HEAD", check=False)
    changes = git("status", "--porcelain", check=False) + git("diff", "HEAD", check=False)
    return commit if commit and not changes else f"{commit}+{hashlib.sha256(changes.encode()).hexdigest()[:16]}"


def record(folder, stage):
    """A run that was continued counts for the oldest commit among its results."""
    results = recorded(folder, stage).values()
    sources = {result["source"] for result in results} | {source()}
    if any(result["verdict"] != "passed" for result in results):
        return f"{stage} is not recorded as passed, because tests were skipped"
    commit = git("merge-base", "--octopus", *sources, check=False)
    if not commit:
        return f"{stage} is not recorded as passed, because it ran on uncommitted changes"
    git("update-ref", f"refs/passed/{stage}", commit)
    return f"{stage} passed at {commit[:8]}"


def passed_at(stage):
    return git("for-each-ref", "--format=%(objectname)", f"refs/passed/{stage}")


def changed_folders(stage, commit):
    names = f"{PATHS[stage]} {OF_ALL_STAGES}".split()
    paths = [*names, *(f"{name}/*" for name in names)]  # With a wildcard, a folder's name does not match its files.
    if stage != "release":
        paths.append(":!*README.md")
    files = git("diff", "--name-only", "--no-renames", commit, "--", *paths).splitlines()
    files += git("ls-files", "--others", "--exclude-standard", "--", *paths).splitlines()
    return sorted({"/".join(name.split("/")[:2]) for name in files})


def status(since, *stages):
    lines = [f"{'stage':14} {'last passed at':20} changed since {since or 'then'}"]
    for stage in stages:
        commit = passed_at(stage)
        when = git("show", "--no-patch", "--abbrev=8", "--format=%h %cs", commit) if commit else "no commit"
        folders = changed_folders(stage, since or commit) if since or commit else ["-"]
        more = f" and {len(folders) - FOLDERS_SHOWN} more" if len(folders) > FOLDERS_SHOWN else ""
        lines.append(f"{stage:14} {when:20} {', '.join(folders[:FOLDERS_SHOWN]) or 'nothing'}{more}")
    return "\n".join(lines)


def choose(folder, since, *stages):
    chosen, now = [], source()
    for stage in stages:
        commit = since or passed_at(stage)
        if not commit or changed_folders(stage, commit):
            chosen.append(stage)
            if any(result["source"] != now for result in recorded(folder, stage).values()):
                Path(folder, stage + ".jsonl").unlink()
    return " ".join(chosen)


if __name__ == "__main__":
    print({"source": source, "record": record, "status": status, "choose": choose}[sys.argv[1]](*sys.argv[2:]))
