#!/usr/bin/env python3
"""Runs the code and the commands of deploy/site/build/spring.md against three real nodes. Needs Maven and a JDK."""

import json
import pathlib
import re
import shlex
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests/integration"))

import libraries
from cluster import check
from exactly_once import cairn, main
from queues import Members, must

PROGRAM = ROOT / "tests/interop/programs/spring"
TOPICS = {"cards": "card-charges", "paying": "payouts"}


def blocks(language):
    page = (ROOT / "deploy/site/build/spring.md").read_text()
    return "".join(re.findall(f"^```{language}\n(.*?)^```$", page, re.S | re.M))


def build(folder):
    source = pathlib.Path(folder, "Payments.java")
    source.write_text((PROGRAM / "Payments.java.in").read_text().replace("// PAGE", blocks("java")))
    jars = libraries.jars(PROGRAM / "pom.xml")
    path = f"{folder}:{jars}/*"
    subprocess.run(["javac", "-J-XX:TieredStopAtLevel=1", "-cp", path, source], check=True)
    return ["java", "-Xmx192m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-cp", path, "Payments"]


def ask(cluster, line):
    return json.loads(cairn(cluster, *line.split(), "--json").stdout or "{}")


def check_group(cluster, members, group, topic):
    def is_traced():
        records = ask(cluster, f"trace {topic} bad").get("records", [])
        return [g["state"] for r in records for g in r["groups"] if g["group"] == group] == ["dead_letter"]

    members.until(
        f"{group} has a dead letter", lambda: ask(cluster, f"group lag {group}").get("account", {}).get("dead_letters")
    )
    members.until("the trace shows it", is_traced)
    (letter,) = json.loads(must(cluster, f"dead list {group} --json"))["letters"]
    found = letter["original_topic"], letter["original_offset"], letter["attempts"]
    check(found == (topic, 2, 3) and "declined" in letter["reason"], str(letter))
    members.until("the retry succeeds", lambda: (f"flaky-{group}", 0) in members.lines("done"))


def page(cluster, folder):
    program = build(folder)
    for line in blocks("sh").splitlines():
        must(cluster, " ".join(shlex.split(line, comments=True)[1:]))
    must(cluster, "group retries cards on --from earliest --attempts 3 --first-delay 20ms")
    for group, topic in TOPICS.items():
        must(cluster, f"topic create {topic} --partitions 1")
        records = "".join(f"{key}:{key}-{group}\n" for key in ("good", "flaky", "bad"))
        must(cluster, f"produce --topic {topic} --key-delimiter :", records)
    with Members(folder, [[*program, cluster.kafka_bootstrap()]]) as members:
        for group, topic in TOPICS.items():
            check_group(cluster, members, group, topic)


if __name__ == "__main__":
    sys.exit(main(__doc__, {"page": page}))
