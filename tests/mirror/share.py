#!/usr/bin/env python3
"""A share group and ACLs move from a real Kafka to Cairn. Usage: share.py BUILD_DIR"""

import json
import pathlib
import subprocess
import sys

from kafka_source import TESTS, KafkaSource, java

# isort: split
from cluster import TestFailure, check, say, wait_until
from locksmith import Locksmith

LIMIT_S = 600
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


def share(verb, address):
    command = [*java(), TESTS / "mirror/Share.java", verb, address]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=LIMIT_S).stdout.split()


def skipped_rules(target):
    notes = json.loads(target.run("mirror status old --json"))["notes"]
    return [note["text"] for note in notes if note["code"] == "acls_not_copied" and "skipped" in note["text"]]


def run(source, target):
    share("prepare", source.bootstrap)
    target.run("mirror create old --from %s --topics tasks --acls" % source.bootstrap)
    skipped = wait_until("the ACLs are copied", lambda: skipped_rules(target), LIMIT_S, 0.5)
    check(len(skipped) == 1 and "Group:staff" in skipped[0], skipped)
    rules = target.run("acl list")
    check("alice" in rules and "bob" in rules and "staff" not in rules, rules)

    promote = "mirror promote old --wait 60s"
    wait_until("the mirror is promoted", lambda: "can write now" in "".join(target.attempt(promote)[1:]), LIMIT_S, 0.5)
    values = share("consume", target.cluster.kafka_bootstrap())
    check(sorted(map(int, values)) == list(range(10, 20)), "the share group went on with %s" % values)


def main():
    build_dir = str(pathlib.Path(sys.argv[1]).resolve())
    try:
        with KafkaSource(properties=AUTHORIZER) as source, Locksmith.of_new_cluster(build_dir, 1) as target:
            run(source, target)
    except TestFailure as failure:
        sys.exit("FAILED: %s" % failure)
    say("ok")


if __name__ == "__main__":
    main()
