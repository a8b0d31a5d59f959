#!/usr/bin/python3
"""The CLI and the console on a cluster of more than 16 real nodes in three racks, one of which is then lost."""

import argparse
import base64
import json
import os
import pathlib
import pty
import subprocess
import time

from browser import Browser, axe_source
from scene import Scene, check, same, say, wait_until

TOPICS = 4
FAULTS = "axe.run({resultTypes: ['violations']}).then(r => r.violations.map(v => v.id + ' ' + v.nodes[0].html))"


def run(s, line, **how):
    begin = time.monotonic()
    text = s.run(line, **how)
    say(f"cairn {line}: {len(text.splitlines())} lines in {time.monotonic() - begin:.2f} s")
    return text


def at_terminal(s, line):
    ours, theirs = pty.openpty()
    process = s.background(line, stdout=theirs, stderr=subprocess.STDOUT)
    os.close(theirs)
    pieces = []
    with os.fdopen(ours, "rb", buffering=0) as terminal:
        try:
            pieces.extend(iter(lambda: terminal.read(1 << 16), b""))
        except OSError:  # the command has closed its side
            pass
    same("the exit status of " + line, process.wait(), 0)
    return b"".join(pieces).decode()


def rows(text):
    return [line.split() for line in text.splitlines()]


def commands_when_healthy(s, partitions):
    nodes = len(s.nodes)
    status = run(s, "cluster status")
    check(len(rows(status)) < 20 and "No node is down" in status, status)
    same("racks", [row[:3] for row in rows(status)[4:7]], [[rack, str(nodes // 3), "0"] for rack in "abc"])
    same("nodes with --all", run(s, "cluster status --all").count(" alive "), nodes)
    same("nodes in JSON", len(json.loads(run(s, "cluster status --json"))["nodes"]), nodes)
    same("nodes through admin.sock", len(json.loads(s.cairn("cluster status --json"))["nodes"]), nodes)
    listed = run(s, "node list")
    same("the list's racks", [row[:3] for row in rows(listed)[-3:]], [[rack, str(nodes // 3), "0"] for rack in "abc"])

    every = json.loads(run(s, "partition list --json"))
    same("partitions", len(every), partitions)
    same("rows in a pipe", len(rows(run(s, "partition list"))), partitions + 1)
    shown = at_terminal(s, "partition list --timeout 60")
    check(len(rows(shown)) == 502 and f"... and {partitions - 500} more" in shown, shown[-300:])
    chosen = json.loads(run(s, "partition list --topic t[01] --node 2 --json"))
    wanted = [p for p in every if p["topic"] in ("t0", "t1") and 2 in p["replicas"]]
    same("filtered", [(p["topic"], p["partition"]) for p in chosen], [(p["topic"], p["partition"]) for p in wanted])
    for line in "topic describe t0", "group list", "rebalance plan", "rebalance status":
        run(s, line)


def lose_rack(s):
    lost = [node for node in s.nodes.values() if node.config["node.rack"] == "b"]
    for node in range(3, 16, 3):  # five findings of one kind
        s.run(f"node drain {node}")
    for node in lost:
        node.kill()
    sentence = f'{len(lost)} of the {len(lost)} nodes in rack "b" are down'

    def found():
        findings = json.loads(s.run("cluster check --json", status=None))["findings"]
        down = [f["text"] for f in findings if f["code"] == "node_down"]
        return len(down) == 1 and down[0].startswith(sentence)

    wait_until("the lost rack is one finding", found, 120, 0.5)
    text = run(s, "cluster check", status=1)
    check(text.count("is drained") == 3 and "and 2 more of the kind node_drained" in text, text)
    same("findings with --all", run(s, "cluster check --all", status=1).count("is drained"), 5)
    wait_until(
        "the status shows it", lambda: ["b", *[str(len(lost))] * 2] in [r[:3] for r in rows(s.run("cluster status"))]
    )
    say(text + run(s, "cluster status"))
    return sentence


def look(b, args, page, name, *texts):
    say(f"console, {name}: {b.visit(page):.0f} ms")
    b.shows(*texts)
    check(not any(word in b.text() for word in ("undefined", "NaN", "[object")), b.text())
    for scheme, width in ("dark", 400), ("light", 1280):
        b.dress(scheme, width)
        same("accessibility of " + name, b.js(FAULTS), [])
        check(not b.js("document.documentElement.scrollWidth > innerWidth"), name + " is wider than the window")
        if args.screenshots:
            shot = b.execute_cdp_cmd("Page.captureScreenshot", {"captureBeyondViewport": True})["data"]
            (args.screenshots / f"{name}-{width}.png").write_bytes(base64.b64decode(shot))
    b.check_log()


def console(s, args, sentence):
    per_rack = len(s.nodes) // 3
    with Browser(s) as b:
        b.execute_script(axe_source(args.build_dir))
        look(b, args, "", "overview", sentence, f"0 of {per_rack} nodes up", "2 more of this kind")
        same("squares", b.js("document.querySelectorAll('.cells .cell').length"), len(s.nodes))
        b.press("Rack b")
        b.shows("down", where="table")
        same("the rack's nodes", b.js("document.querySelectorAll('tbody tr').length"), per_rack)
        look(b, args, "nodes", "nodes", f"{2 * per_rack} of {len(s.nodes)} nodes up")
        b.js("document.querySelector('main').focus()")
        b.keys("/")
        b.keys("drained")
        wait_until("the filter applies", lambda: b.js("document.querySelectorAll('tbody tr').length") == 5, 90, 0.2)
        look(b, args, "topics", "topics", "t3")
        look(b, args, "topics/t0/partitions?sort=Leader", "partitions", "1 to 50 of")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build_dir")
    parser.add_argument("--nodes", type=int, default=18, choices=range(18, 127, 3), metavar="N", help="a multiple of 3")
    parser.add_argument("--partitions", type=int, default=250, help=f"of each of {TOPICS} topics; above 125")
    parser.add_argument("--screenshots", type=pathlib.Path, metavar="DIR")
    args = parser.parse_args()
    with Scene(args.build_dir, args.nodes) as s:
        s.seed_ids = [1, 2, 3]
        s.config.update({"topic.default.replication": 3, "log.file.bytes": "8M", "memory.max.bytes": "256M"})
        s.config["raft.failure.detection.ms"] = 3000  # all nodes share one machine
        s.start()
        s.wait_formed(limit_s=300)
        for i in range(TOPICS):
            s.run(f"topic create t{i} --partitions {args.partitions}")
        commands_when_healthy(s, TOPICS * args.partitions)
        console(s, args, lose_rack(s))
    say("ok")


if __name__ == "__main__":
    main()
