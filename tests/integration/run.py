#!/usr/bin/env python3
"""Runs integration tests: run.py --build-dir DIR --test NAME [--test NAME]... [--seed N] | --list

Every module of this folder that has a table TESTS adds its scenarios."""
import argparse
import importlib
import os
import re
import sys
import time
import traceback
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent)]

from cluster import SCALE, TestFailure, check, say  # noqa: E402


def find_scenarios():
    scenarios = {}
    for path in sorted(HERE.glob("*.py")):
        if re.search(r"^TESTS\b", path.read_text(), re.MULTILINE):
            for name, scenario in importlib.import_module(path.stem).TESTS.items():
                check(name not in scenarios, "%s: another module has a scenario named %s" % (path.name, name))
                scenarios[name] = scenario
    return scenarios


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


def run_one(name, scenario, env):
    say("%s (seed %d, scale %g)" % (name, env.seed, SCALE))
    begin = time.monotonic()
    try:
        scenario(env)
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
    scenarios = find_scenarios()
    parser = argparse.ArgumentParser()
    parser.add_argument("--build-dir", default="build/release")
    parser.add_argument("--test", action="append", choices=sorted(scenarios), metavar="NAME")
    parser.add_argument("--seed", type=int, default=1, help="tests/repeat tries fresh ones")
    parser.add_argument("--list", action="store_true")
    args = parser.parse_args()
    if args.list:
        print("\n".join(scenarios))
        return 0
    env = Environment(os.path.abspath(args.build_dir), args.seed)
    good = [run_one(name, scenarios[name], env) for name in (args.test or scenarios)]
    return 0 if all(good) else 1


if __name__ == "__main__":
    sys.exit(main())
