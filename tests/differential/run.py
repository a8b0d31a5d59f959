#!/usr/bin/env python3
"""Sends the same requests to a Kafka broker and to a Cairn node, and compares the answers. See README.md."""

import argparse
import fnmatch
import glob
import importlib
import json
import pathlib
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path += [str(HERE.parent / "integration"), str(HERE.parent / "bench")]

import servers  # noqa: E402
import versus  # noqa: E402
from cases_defaults import table_faults  # noqa: E402
from cluster import TestFailure, say  # noqa: E402
from codec import load_definitions  # noqa: E402
from differences import DELIBERATE  # noqa: E402
from session import SCENARIOS, Session  # noqa: E402
from wording import missing_words  # noqa: E402

PAGE = HERE.parent.parent / "deploy/site/reference/kafka-compatibility.md"
WIRE_PAGE = HERE.parent.parent / "node/kafka/DIFFERENCES.md"
ABSENT = "absent"
MESSAGES = "error messages"
BROKEN = "could not go on"


def answers_of(server, definitions):
    with server as address:
        session = Session(address, definitions)
        session.begin()
        for scenario in SCENARIOS:
            session.prefix = scenario.__name__
            say(f"{address}: {scenario.__name__}")
            try:
                scenario(session)
            except (TestFailure, TypeError, LookupError) as e:  # an answer lacks what the next request needs
                session.note(BROKEN, f"{address}: {e!r}")
        session.close()
    return json.loads(json.dumps({**session.answers, MESSAGES: session.messages}))


def compare(path, kafka, cairn):
    """Yields (path, Kafka's value, Cairn's value) for each difference."""
    if kafka == [] and isinstance(cairn, dict):
        kafka = {}
    if cairn == [] and isinstance(kafka, dict):
        cairn = {}
    if isinstance(kafka, dict) and isinstance(cairn, dict):
        for key in {**kafka, **cairn}:
            yield from compare(f"{path}/{key}" if path else key, kafka.get(key, ABSENT), cairn.get(key, ABSENT))
    elif kafka != cairn:
        yield path, kafka, cairn


def brief(value):
    """A whole item that only one side has is not spelled out."""
    return "present" if isinstance(value, dict) else json.dumps(value, ensure_ascii=False).strip('"')


def judge(kafka, cairn):
    """Returns the faults."""
    lines = [f"{path}: {brief(a)} -> {brief(b)}" for path, a, b in compare("", kafka, cairn)]
    section = PAGE.read_text().split("## What differs")[1].split("\n## ")[0] + WIRE_PAGE.read_text()
    faults, explained = [], set()
    for statement, patterns in DELIBERATE.items():
        if statement not in section:
            faults.append(f'neither "What differs" of {PAGE.name} nor {WIRE_PAGE.name} says: {statement}')
        for pattern in patterns:
            matches = fnmatch.filter(lines, pattern.replace("[", "[[]"))
            explained.update(matches)
            if not matches:
                faults.append(f"differences.py expects a difference that is gone: {pattern}")
    return faults + [line for line in lines if line not in explained]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build-dir", required=True)
    parser.add_argument(
        "--kafka-answers", type=pathlib.Path, help="use Kafka's answers in this file, or save them there"
    )
    args = parser.parse_args()
    for path in sorted(HERE.glob("cases_*.py")):
        importlib.import_module(path.stem)
    class_path = versus.class_path()
    definitions = load_definitions(glob.glob(class_path.replace("*", "kafka-clients-*.jar"))[0])

    if args.kafka_answers and args.kafka_answers.exists():
        kafka = json.loads(args.kafka_answers.read_text())
    else:
        kafka = answers_of(servers.kafka(class_path), definitions)
        if args.kafka_answers:
            args.kafka_answers.write_text(json.dumps(kafka, indent=1))
    cairn = answers_of(servers.cairn(str(pathlib.Path(args.build_dir).resolve())), definitions)

    faults = list(table_faults(kafka, cairn))
    faults += missing_words(kafka.pop(MESSAGES), cairn.pop(MESSAGES)) + judge(kafka, cairn)
    asked = {title.split()[1] for title in cairn}
    names = {d["apiKey"]: name.removesuffix("Request") for name, d in definitions.items() if d["type"] == "request"}
    offered = {names[int(key)] for key in cairn["handshakes: ApiVersions the list"]["api_keys"]}
    faults += [f"no case for {api}" for api in sorted(offered - asked)]
    print("\n".join(faults))
    say(
        f"{len(kafka)} cases for {len(offered)} APIs, {len(faults)} faults (lines read: Kafka's value -> Cairn's value)"
    )
    return 1 if faults else 0


if __name__ == "__main__":
    sys.exit(main())
