"""Backups of real processes to a directory: a mount that goes away, and a clone of the cluster."""

import json
import os
import pathlib
import shutil
import subprocess

from cluster import SCALE, Cluster, check, wait_until

LIMIT_S = 120


def cairn(env, cluster, line, stdin=""):
    """Returns the exit status, and the output with the errors."""
    program = os.path.join(env.build_dir, "client", "cairn")
    clean = {key: value for key, value in os.environ.items() if not key.startswith("CAIRN")}
    command = [program, *line.split(), "--bootstrap", cluster.bootstrap()]
    done = subprocess.run(
        command, input=stdin, env=clean, capture_output=True, text=True, timeout=LIMIT_S * SCALE, check=False
    )
    return done.returncode, done.stdout + done.stderr


def until(env, cluster, line, status=0, says="", stdin=""):
    """On a busy machine a leader may change at any time, so a command gets more than one try."""

    def succeeds():
        got, text = cairn(env, cluster, line, stdin)
        return got == status and says in text and [text]

    return wait_until("cairn %s ends with %d and says '%s'" % (line, status, says), succeeds, LIMIT_S, 0.2)[0]


def switch_on(env, cluster, bucket):
    until(env, cluster, "config set backup.pause.max.ms=5000 bucket.url=file://%s" % bucket)


def backup_directory(env):
    with Cluster(env.cairnd, shards=2) as cluster:
        cluster.start()
        cluster.wait_formed()
        cluster.create_topic("t")
        bucket = pathlib.Path(cluster.dir, "bucket")
        until(env, cluster, "backup now", 1, "backups are off")
        until(env, cluster, "config set bucket.url=file://%s/no/parent" % bucket, 1, "cannot use the bucket")
        until(env, cluster, "produce t", stdin="".join("%d\n" % i for i in range(1000)))
        switch_on(env, cluster, bucket)
        point = json.loads(until(env, cluster, "backup now --json"))
        check(point["complete"] and point["groups"] == 7, "the first point is %s" % point)
        check(list(bucket.glob("*/points/%020d-*" % point["point"])), "the point is not in the bucket")

        # A directory without its marker is what a lost mount leaves.
        marker = bucket / ".cairn-bucket"
        hidden = marker.rename(bucket.with_name("marker"))
        until(env, cluster, "backup now", 1, "no restore point was taken")
        until(env, cluster, "produce t", stdin="still acknowledged\n")
        hidden.rename(marker)
        until(env, cluster, "backup now", says="Took restore point")

        # The command gives a partition without a leader three points to get one.
        until(env, cluster, "partition move t/0 --to 3 --wait")
        cluster.nodes[3].kill()
        before = len(list(bucket.glob("*/points/*")))
        until(env, cluster, "backup now", 1, "is incomplete")
        taken = len(list(bucket.glob("*/points/*"))) - before
        check(taken >= 3, "the command gave up after %d points" % taken)
        cluster.nodes[3].start()
        until(env, cluster, "backup now", says="Took restore point")
        for node in cluster.nodes.values():
            node.term()


def backup_clone(env):
    with Cluster(env.cairnd, nodes=1) as cluster:
        node = cluster.nodes[1]
        cluster.start()
        cluster.wait_formed()
        switch_on(env, cluster, pathlib.Path(cluster.dir, "bucket"))
        until(env, cluster, "backup now")
        node.term()
        clone = shutil.copytree(node.data_dir, node.data_dir + "-clone")
        node.start()
        original = json.loads(until(env, cluster, "backup now --json"))
        node.term()

        node.data_dir = clone
        node.start()
        until(env, cluster, "backup now", 1, "cairn bucket claim")
        until(env, cluster, "bucket claim --yes")
        claimed = json.loads(until(env, cluster, "backup now --json"))
        check(claimed["point"] > original["point"], "%s does not follow %s" % (claimed, original))


TESTS = {test.__name__: test for test in (backup_directory, backup_clone)}
