#!/usr/bin/env python3
"""open_early.py BUILD_DIR minio|seaweedfs|azurite: a restore opens early, its segments are copied to another bucket,
and the one that is missing is listed and given up. On MinIO, all objects get SSE-KMS and a storage class."""

import contextlib
import os
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say
from s3_servers import BUCKET, KMS_KEY, SERVERS, Azurite, MinIO

BUILD = Path(sys.argv[1]).resolve()
SERVER = SERVERS[sys.argv[2]]
SOURCE = f"{SERVER.scheme}://{BUCKET}/old prod"  # the space must be escaped in the header of a copy
TARGET = f"{SERVER.scheme}://second/new"
UPLOADS = {
    MinIO: f"bucket.sse.kms.key.id={KMS_KEY} bucket.storage.class=REDUCED_REDUNDANCY",
    Azurite: "bucket.storage.class=Cool",
}.get(SERVER, "")
TIERED = "-c remote.storage.enable=true -c retention.ms=-1 -c local.retention.bytes=0 -c segment.bytes=8000"
ROUNDS, ROUND_RECORDS = 12, 20


@contextlib.contextmanager
def new_cluster(server, url):
    with Cluster.started(BUILD, config={"bucket.credentials.file": server.credentials}) as cluster:
        cairn = Cairn(cluster, timeout="120s")
        cairn.until(f"config set 'bucket.url={url}' {server.config} {UPLOADS} backup.pause.max.ms=5000")
        yield cairn


def check_uploads(server):
    """Packs, points, uploaded segments and copied ones are all written by different code."""
    for bucket in BUCKET, "second":
        keys = server.keys(bucket)
        check(any("/seg-" in key for key in keys), keys)
        for key in keys if SERVER is MinIO else ():
            server.check_stored_with_kms(f"{bucket}/{key}")
        if SERVER is Azurite:
            check(server.listing(bucket).count("<AccessTier>Cool<") == len(keys), "a blob has another tier")


def main():
    with SERVER() as server:
        check(server.create("second") == server.created, "the second bucket cannot be created")
        with new_cluster(server, SOURCE) as cairn:
            cairn.run(f"topic create history -p 1 {TIERED}")
            for _ in range(ROUNDS):  # Each record fills a segment, so that none waits for its upload.
                cairn.run("produce history", stdin=f"{'x' * 8000}\n" * ROUND_RECORDS)
            cairn.until("topic describe history", says=": 0 B local")
            cairn.until("backup now")
        victim = min(key for key in server.keys(BUCKET) if "/seg-" in key)
        status = server.curl("DELETE", f"{BUCKET}/{victim.replace(' ', '%20')}")
        check(status == server.deleted, "the segment cannot be deleted")
        with new_cluster(server, TARGET) as cairn:
            cairn.run(f"restore --from '{SOURCE}' --open-early")
            cairn.run("restore finish")
            cairn.until("produce history", stdin="new\n")
            cairn.run("restore status --wait", 1, says=victim.removeprefix("old prod/"))
            (lost,) = cairn.json("restore lost")["lost"]
            cairn.run("restore accept-loss --yes")
            cairn.run("restore status --wait")
            offsets = [int(line) for line in cairn.run("consume history --format '%o\\n'").split()]
            check(offsets == list(range(lost["last_offset"] + 1, ROUNDS * ROUND_RECORDS + 1)), offsets)
            check(
                not any("restore_copy_failed" in node.log() for node in cairn.cluster.nodes.values()), "a copy failed"
            )
            cairn.until("backup now")
        command = [BUILD / "node" / "cairnd", "bucket", "verify", TARGET, *server.options]
        command += ["--credentials-file", server.credentials]
        done = subprocess.run(command, env={"PATH": os.environ["PATH"]}, capture_output=True, text=True, check=False)
        check(done.returncode == 0 and "Borrowed" not in done.stdout, done)
        check_uploads(server)
        say("the segments are copied, and the new backup stands alone")


if __name__ == "__main__":
    main()
