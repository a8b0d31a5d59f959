#!/usr/bin/env python3
"""Runs integration tests: run.py --build-dir DIR --test NAME [--test NAME]... | --list"""
import argparse
import os
import random
import sys
import time
import traceback

sys.path[:0] = [os.path.dirname(os.path.abspath(__file__)), os.path.dirname(os.path.dirname(os.path.abspath(__file__)))]

import backup  # noqa: E402
import bad_input  # noqa: E402
import balance  # noqa: E402
import load_balance  # noqa: E402
import client_certificates  # noqa: E402
import command  # noqa: E402
import compaction  # noqa: E402
import configuration  # noqa: E402
import disks  # noqa: E402
import examples  # noqa: E402
import faults  # noqa: E402
import formation  # noqa: E402
import groups  # noqa: E402
import io_threads  # noqa: E402
import limits  # noqa: E402
import members  # noqa: E402
import mirror_readiness  # noqa: E402
import mirror_reverse  # noqa: E402
import mirror_sync  # noqa: E402
import mirrors  # noqa: E402
import monitoring  # noqa: E402
import moves  # noqa: E402
import names  # noqa: E402
import oauth  # noqa: E402
import operating  # noqa: E402
import queues  # noqa: E402
import record_files  # noqa: E402
import restore  # noqa: E402
import restore_limits  # noqa: E402
import retention  # noqa: E402
import schemas  # noqa: E402
import racks  # noqa: E402
import rights  # noqa: E402
import runbooks  # noqa: E402
import tiered_readers  # noqa: E402
import tls  # noqa: E402
import topics  # noqa: E402
import transactions  # noqa: E402
import trial  # noqa: E402
import users  # noqa: E402
from cluster import SCALE, TestFailure, say  # noqa: E402

TESTS = dict(disks.TESTS, **tls.TESTS)
for module in (faults, formation, members, topics, groups, bad_input, configuration, examples, command, limits, moves, retention,
               balance, load_balance, compaction, monitoring, operating, record_files, schemas, transactions):
    TESTS.update(module.TESTS)
TESTS.update(mirrors.TESTS, **restore.TESTS)
TESTS.update(restore_limits.TESTS)
TESTS.update(mirror_reverse.TESTS)
TESTS.update(mirror_sync.TESTS)
TESTS.update(backup.TESTS)
TESTS.update(mirror_readiness.TESTS)
TESTS.update(trial.TESTS)
TESTS.update(io_threads.TESTS)
TESTS.update(racks.TESTS)
TESTS.update(tiered_readers.TESTS)
TESTS.update(client_certificates.TESTS, **names.TESTS, **oauth.TESTS)
TESTS.update(queues.TESTS, **runbooks.TESTS)
TESTS.update(rights.TESTS, **users.TESTS)


class Environment:
    def __init__(self, build_dir, seed):
        self.build_dir = build_dir
        self.cairnd = os.path.join(build_dir, "node", "cairnd")
        self.checker = os.path.join(build_dir, "tests", "integration", "checker")
        self.examples = os.path.join(build_dir, "tests", "integration", "examples")
        self.seed = seed
        for program in (self.cairnd, self.checker):
            if not os.access(program, os.X_OK):
                sys.exit("run.py: %s is not there: build it first" % program)


def run_one(name, env):
    say("%s (seed %d, scale %g)" % (name, env.seed, SCALE))
    begin = time.monotonic()
    try:
        TESTS[name](env)
    except TestFailure as e:
        print("FAILED %s after %.1f s (seed %d): %s" % (name, time.monotonic() - begin, env.seed, e), flush=True)
        return False
    except Exception:
        traceback.print_exc()
        print("FAILED %s after %.1f s (seed %d)" % (name, time.monotonic() - begin, env.seed), flush=True)
        return False
    print("ok %s (%.1f s)" % (name, time.monotonic() - begin), flush=True)
    return True


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--build-dir", default="build/release")
    parser.add_argument("--test", action="append", choices=sorted(TESTS), metavar="NAME")
    parser.add_argument("--seed", type=int, default=None)
    parser.add_argument("--list", action="store_true")
    args = parser.parse_args()
    if args.list:
        print("\n".join(TESTS))
        return 0
    seed = args.seed if args.seed is not None else random.SystemRandom().randrange(1 << 31)
    env = Environment(os.path.abspath(args.build_dir), seed)
    good = [run_one(name, env) for name in (args.test or TESTS)]
    return 0 if all(good) else 1


if __name__ == "__main__":
    sys.exit(main())
