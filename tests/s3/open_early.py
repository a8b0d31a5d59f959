#!/usr/bin/env python3
"""open_early.py BUILD_DIR minio|seaweedfs: a restore opens early, a real S3 server copies its segments to another
bucket, and the one that is missing is listed and given up."""

import contextlib
import os
import subprocess
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say
from s3_servers import BUCKET, KEY_ID, SECRET, MinIO, SeaweedFS

BUILD = Path(sys.argv[1]).resolve()
SOURCE = f"s3://{BUCKET}/old prod"  # the space must be escaped in the header of a copy
TARGET = "s3://second/new"
TIERED = "-c remote.storage.enable=true -c retention.ms=-1 -c local.retention.bytes=0 -c segment.bytes=8000"
ROUNDS, ROUND_RECORDS = 12, 20


@contextlib.contextmanager
def new_cluster(server, url):
    with Cluster.started(BUILD, config={"bucket.credentials.file": server.credentials}) as cluster:
        cairn = Cairn(cluster, timeout="120s")
        cairn.until(f"config set 'bucket.url={url}' bucket.endpoint={server.endpoint} backup.pause.max.ms=5000")
        yield cairn


def first_segment(server, folder):
    """Its key in the bucket."""
    command = ["curl", "-sf", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{KEY_ID}:{SECRET}"]
    command += ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", f"{server.endpoint}/{BUCKET}"]
    listing = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    keys = (part.split("</Key>")[0] for part in listing.split("<Key>")[1:])
    return min(key for key in keys if key.startswith(folder) and "/seg-" in key)


def main():
    with {"minio": MinIO, "seaweedfs": SeaweedFS}[sys.argv[2]]() as server:
        check(server.curl("PUT", "second") == 200, "the second bucket cannot be created")
        with new_cluster(server, SOURCE) as cairn:
            cairn.run(f"topic create history -p 1 {TIERED}")
            for _ in range(ROUNDS):  # Each record fills a segment, so that none waits for its upload.
                cairn.run("produce history", stdin=f"{'x' * 8000}\n" * ROUND_RECORDS)
            cairn.until("topic describe history", says=": 0 B local")
            cairn.until("backup now")
        victim = first_segment(server, "old prod/")
        check(server.curl("DELETE", f"{BUCKET}/{victim.replace(' ', '%20')}") == 204, "the segment cannot be deleted")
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
        command = [BUILD / "node" / "cairnd", "bucket", "verify", TARGET, "--endpoint", server.endpoint]
        command += ["--credentials-file", server.credentials]
        done = subprocess.run(command, env={"PATH": os.environ["PATH"]}, capture_output=True, text=True, check=False)
        check(done.returncode == 0 and "Borrowed" not in done.stdout, done)
        say("the server has copied the segments, and the new backup stands alone")


if __name__ == "__main__":
    main()
