#!/usr/bin/env python3
"""Measures what transactions cost: starts three nodes, fills their caches, and runs txn_bench."""
import argparse
import os
import pathlib
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "integration"))

from cluster import Cluster  # noqa: E402
import steady_state  # noqa: E402


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", default="5")
    parser.add_argument("--build", type=os.path.abspath, default=os.path.join(HERE, "..", "..", "build", "release"))
    parser.add_argument("--cairnd", help="another build of the node")
    args = parser.parse_args()
    with Cluster(args.cairnd or os.path.join(args.build, "node", "cairnd"), config=steady_state.CONFIG) as cluster:
        cluster.start()
        cluster.wait_formed()
        steady_state.create_topic(pathlib.Path(args.build), cluster, "bench", 3)
        steady_state.fill(pathlib.Path(args.build), cluster, "bench")
        return subprocess.call([os.path.join(args.build, "tests", "bench", "txn_bench"), cluster.bootstrap(), "bench", args.rounds])


if __name__ == "__main__":
    sys.exit(main())
