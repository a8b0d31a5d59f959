#!/usr/bin/python3
"""Measures the console, on three nodes. It wants an optimised build and a quiet machine.

pages:  each page with 10,000 partitions and 2,000 groups (aim: 300 ms)
search: the p99 of a producer beside a search through 10 GB (aim: below twice its value)"""
import argparse
import json
import os
import signal
import statistics
import subprocess
import time

from scene import Scene, check, same, say, wait_until

PAGES = ("", "topics", "topics?skip=50", "topics/wide", "topics/t1", "topics/wide/partitions", "topics/t1/groups", "topics/t2/dead",
         "topics/wide/settings", "groups", "groups?skip=1950", "groups/g1", "groups/all", "nodes", "schemas")


def pages(s, ready, args):
    from browser import Browser
    ids = [s.api("topics", "POST", {"name": "t%d" % i, "partitions": 100})["topic"]["id"] for i in range(90)]
    s.commit("all", s.api("topics", "POST", {"name": "wide", "partitions": 1000})["topic"]["id"], [0] * 1000)
    for topic in "wide", "t1":
        s.write(topic, [{"key": str(i), "value": "x" * 200, "timestamp_ms": int(time.time() * 1000) - 5000 + i} for i in range(5000)])
    for i in range(1999):
        s.commit("g%d" % i, ids[i % 90], [1] * 10)
    wait_until("all is there", lambda: s.api("status")["partitions_without_leader"] == 0 and
               s.api("activity/groups?limit=1")["total"] == 2000, 300, 1)
    with Browser(s) as b:
        ready()
        times = {page: [] for page in PAGES}
        for _ in range(5):
            for page in reversed(PAGES):
                times[page].append(b.visit(page))
                check(not b.text(".note.bad"), "%s: %s" % (page, b.text(".note.bad")))
        for page, ms in times.items():
            say("#/%-24s median %4.0f ms, slowest %4.0f ms" % (page, statistics.median(ms), max(ms)))


def search(s, ready, args):
    def p99_ms(seconds):
        return json.loads(s.run("bench produce -t live --rate 2000 --linger 0 --json --seconds %d" % seconds))["latency_us"]["p99"] / 1000

    s.run("topic create live --partitions 6")
    s.run("topic create old --partitions 6 --replicas 1")
    s.write("old", [{"value": "the needle"}])
    for _ in range(args.gb):
        s.run("bench produce -t old --size 1000 --records 1000000")
    ready()
    alone, beside = [p99_ms(3), p99_ms(3)], []
    begin = time.monotonic()
    searcher = s.background("consume --timeout 60 -t old --value-contains needle --newest-first", stdout=subprocess.PIPE)
    while searcher.poll() is None:
        beside.append(p99_ms(3))
        say("%.2f ms, after %.2f ms alone" % (beside[-1], statistics.mean(alone)))
    same("found", (searcher.returncode, searcher.stdout.read()), (0, b"the needle\n"))
    say("%d GB in at most %.0f s" % (args.gb, time.monotonic() - begin))
    alone += [p99_ms(3), p99_ms(3)]
    for name, ms in ("alone", alone), ("beside the search", beside):
        say("p99 %s: median %.2f ms; for each 3 s: %s" % (name, statistics.median(ms), " ".join("%.1f" % one for one in ms)))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("build_dir")
    parser.add_argument("what", choices=("pages", "search"))
    parser.add_argument("--gb", type=int, default=10)
    parser.add_argument("--pause", action="store_true", help="stop before measuring, until SIGCONT says that the machine is quiet")
    args = parser.parse_args()

    def ready():
        say("ready, process %d" % os.getpid())
        if args.pause:
            os.kill(os.getpid(), signal.SIGSTOP)

    with Scene(args.build_dir) as s:
        s.config.update({"log.max.bytes": "%dG" % (args.gb + 2), "log.file.bytes": "128M", "log.reserve.bytes": "256M", "log.level": "warn"})
        s.shards = 2 if args.what == "search" else 1
        s.begin()
        (pages if args.what == "pages" else search)(s, ready, args)


if __name__ == "__main__":
    main()
