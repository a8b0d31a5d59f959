"""Holds every command to one pattern: its verb, its options, its help and its errors. It needs no cluster.

command_pattern.py BUILD_DIR
"""

import json
import re
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import check, say

# A word that means the same as the standard one. The parser may accept it, but the help must not show it.
VERBS = {
    "describe": {"show", "status", "get", "info", "inspect", "view"},
    "alter": {"update", "set", "edit", "modify", "change"},
    "list": {"ls"},
    "delete": {"remove", "rm", "drop"},
}
OPTIONS = {
    "dry-run": {"validate-only", "validate", "execute", "preview", "check-only", "apply", "dry"},
    "no-wait": {"detach", "async", "background", "nowait"},
    "time": {"since", "to-datetime", "before-time", "by-duration", "at", "timestamp", "datetime", "date"},
}
# What users of Kafka's tools and of rpk type: the command that it runs, or "? " and the suggestion.
GUESSES = {
    "topic consume t --num 1": "consume",
    "topic produce t --broker-list h:1 --compression-codec lz4": "produce",
    "topic alter-config t --set a=1": "topic alter",
    "topic ls --bootstrap-server h:1": "topic list",
    "topic info t": "topic describe",
    "topic create --topic t --replication-factor 3 --topic-config a=1 --if-not-exists": "topic create",
    "topic delete t --no-confirm": "topic delete",
    "group ls --brokers h:1": "group list",
    "group offset-delete": "group delete-offsets",
    "node describe 1": "node list",
    "partition list --under-replicated-partitions --unavailable-partitions": "partition list",
    "bench produce --num-records 5 --record-size 100": "bench produce",
    "cluster health": "cluster check",
    "cluster info": "cluster describe",
    "cluster config set a 1": "config alter",
    "security acl list": "acl list",
    "registry subject list": "schema list",
    "topic add-partitions t -n 2": "? cairn topic alter NAME --partitions TOTAL",
    "topic trim-prefix t --offset 2": "? cairn topic delete-records",
    "group seek g --to start": "? cairn group reset-offsets",
    "partition describe t/0": "? cairn topic describe NAME",
    **{f"{noun} describe x": f"? cairn {noun} list" for noun in ("acl", "client", "profile", "quota", "user")},
    "security acl create": "? cairn acl allow",
    "registry schema create s": "? cairn schema register",
    "registry": "? cairn schema",
    "topics --list": "? cairn topic list",
    "brokers list": "? cairn node",
    "consumer-groups --list": "? cairn group",
    "console-consumer --topic t": "? cairn consume",
    "redpanda admin config log-level set": "? cairn node log-level",
    "topic consume t -o 1": "? --from",
    "topic consume t --offset=1": "? --from",
    "topic produce t -k a": "produce",
    "security role list": "? cairn role list",
    "security role assign r": "? cairn role add",
    "cluster config export": "? cairn export",
    "redpanda admin brokers recommission 1": "? cairn node decommission NODE --cancel",
    "shadow failover": "? cairn mirror promote",
    "consume t --property print.key=true": "? --format",
    "consume t --isolation-level read_uncommitted": "? --uncommitted",
    "produce t --property parse.key=true": "? --key-delimiter",
    "produce t --producer-property linger.ms=5": "? --option",
    "acl allow --allow-principal User:bob": "? the operand USER",
    "acl allow bob --operation read": "? --OPERATION RESOURCE",
    "acl allow bob --allow-host 10.0.0.1": "? --host",
    "acl list --principal User:bob": "? --user",
    "config alter --entity-type brokers": "? NAME=VALUE",
    "group reset-offsets g --to start": "? --to-earliest",
    "topic alter t --add-config a=1": "? --config NAME=VALUE",
    "topic alter t --delete-config a": "? --config NAME=",
    "topic describe t --format json": "? --json",
    "topic list --under-replicated-partitions": "? cairn partition list --under-replicated",
    "topic list --command-config f": "? --profile",
    "schema register s --dry-run": "? cairn schema check",
}
DANGEROUS_OPTION = r"yes|force|purge|prune|permanent|admin|finalize|no-dry-run|(allow|accept|skip|delete|drop)-.*"
ASK_ONLY_SOMETIMES = {
    "cluster upgrade",
    "config alter",
    "mirror alter",
    "rebalance apply",
    "restore finish",
    "topic alter",
}


class Command:
    def __init__(self, build, home):
        self.program, self.home = f"{build}/client/cairn", home
        self.table = json.loads(self.run("help --json").stdout)["commands"]

    def run(self, line, status=0):
        done = subprocess.run(
            [self.program, *line.split()],
            env={"HOME": self.home},
            input="",
            capture_output=True,
            text=True,
            check=False,
        )
        check(done.returncode == status, f"cairn {line}: status {done.returncode}, not {status}: {done.stderr}")
        return done

    def resolves(self, words, name):
        check(f"Usage: cairn {name} [options]" in self.run(words + " --help").stdout, f"{words} is not {name}")

    def offers(self, words):
        return {line.split("\t")[0] for line in self.run("__complete " + words).stdout.splitlines()}


def violations(command):
    name, options = command["name"], {o["name"]: o for o in command["options"]}
    text = " ".join([command["summary"], command["examples"], command["notes"], *(o["help"] for o in options.values())])
    for standard, others in VERBS.items():
        if name.split()[-1] in others:
            yield f"{name}: the verb is {standard}"
        for word in re.findall(r"cairn (?!produce|consume)[a-z]+ ([a-z-]+)", text):
            if word in others:
                yield f"{name}: its help says {word}, not {standard}"
    for standard, others in OPTIONS.items():
        for word in others & {*options, *re.findall(r"--([a-z-]+)", text)}:
            yield f"{name}: --{word} is spelled --{standard}"
    if ("wait" in options) != ("no-wait" in options):
        yield f"{name}: --wait and --no-wait come together"


def names(cairn):
    wrong = [problem for command in cairn.table for problem in violations(command)]
    check(not wrong, "\n".join(wrong))
    options = [{"name": name, "help": ""} for name in ("detach", "wait")]
    bad = {"name": "x show", "summary": "", "examples": "cairn y set --since 1h", "notes": "", "options": options}
    check(len(list(violations(bad))) == 5, f"the rules miss something: {list(violations(bad))}")


def other_spellings(cairn):
    for command in cairn.table:
        name = command["name"]
        noun, _, verb = name.partition(" ")
        synonyms = {"describe": ["show", "status", "get"], "alter": ["update", "set"]}.get(verb, [])
        for words in [*command["aliases"], *(f"{noun} {synonym}" for synonym in synonyms)]:
            cairn.resolves(words, name)
        hidden = {f"--{a}" for o in command["options"] if o["name"] in (*OPTIONS, "no-dry-run") for a in o["aliases"]}
        if hidden:
            shown = set(re.findall(r"--[a-z-]+", cairn.run(name + " --help").stdout)) | cairn.offers(name + " --")
            check(not hidden & shown, f"{name} shows {hidden & shown}")
    check(cairn.offers("restore s") == set() and cairn.offers("restore d") == {"describe"}, "completion of verbs")
    for line in "group reset-offsets --exec", "mirror promote --wait", "mirror promote --wait 30s":
        cairn.run(line + " --help")
    check("one mirror" in cairn.run("mirror promote old --wait never", 2).stderr, "--wait takes any word")


def guesses(cairn):
    for line, wanted in GUESSES.items():
        if wanted.startswith("? "):
            said = cairn.run(line, 2).stderr
            check(re.search("did you mean:? " + re.escape(wanted[2:]), said), f"{line}: {said}")
        else:
            cairn.resolves(line, wanted)
    for line in "transform list", "cluster license info", "registry mode get", "redpanda tune", "profile set a=1":
        check("has no equivalent: " in cairn.run(line, 2).stderr, f"{line} must say that there is no equivalent")


def output_json(cairn):
    for line in "help -o json", "help -ojson", "help --output=json", "--output json help", "-o json help":
        check(json.loads(cairn.run(line).stdout)["commands"] == cairn.table, line)
    for command in cairn.table:
        own = {spelling for o in command["options"] for spelling in (o["name"], o["letter"])}
        for option in {"-o", "--output"} - {"-o" * ("o" in own), "--output" * ("output" in own)}:
            said = cairn.run(f"{command['name']} {option} yaml", 2).stderr
            check("only json" in said, f"{command['name']} {option}: {said}")
    for line in "topic describe t -o", "cluster report -o FILE", "rebalance plan --output FILE":
        cairn.run(line + " --help")
    for line in "cluster report -o json", "rebalance plan --output json":
        check('a file named "json"' in cairn.run(line + " --nonsense", 2).stderr, line)
    check(json.loads(cairn.run("topic list --nonsense -o json", 2).stderr.splitlines()[-1])["error"] == "USAGE", "-o")


def no_dangerous_suggestions(cairn):
    def suggested(line):
        return "".join(re.findall("did you mean.*\n", cairn.run(line, 2).stderr))

    commands = {c["name"] for c in cairn.table if c["dangerous"]}
    for command in cairn.table:
        name = command["name"]
        marked = [o for o in command["options"] if o["dangerous"]]
        options = {"--" + spelling for o in marked for spelling in (o["name"], *o["aliases"])}
        for o in command["options"]:
            check(o["dangerous"] or not re.fullmatch(DANGEROUS_OPTION, o["name"]), f"{name} --{o['name']} has no mark")
        check("--yes" not in options or name in commands | ASK_ONLY_SOMETIMES, f"{name} asks, but has no mark")
        for typed in (option + "x" for option in options):
            said = suggested(f"{name} {typed}")
            check(not options & set(re.findall(r"--[a-z-]+", said)), f"{name} {typed}: {said}")
        said = suggested(name + "x")
        check(not commands & set(re.findall("cairn (.*)", said)), f"{name}x: {said}")
    check({"acl allow", "topic delete"} <= commands and not suggested("acl allow u --alll t"), "what widens or deletes")


def abbreviations(cairn):
    """An option may be shortened while only one option begins like that."""
    cairn.run("topic create --dry --help")
    for line in "consume t --tim 1s", "mirror create m --excl a", "topic create t --part 3", "produce t --key :":
        check("is not an option" in cairn.run(line, 2).stderr, f"{line} is ambiguous")


def removed_names(cairn):
    for line in (
        "consume t --since 1h",
        "dead list g --since 1h",
        "rebalance apply --detach",
        "topic alter t --validate-only",
        "topic create t --validate-only",
        "topic delete-records t --before-time 1h",
    ):
        check("is not an option" in cairn.run(line, 2).stderr, f"{line} must be refused")
    check("cairn role revoke" in cairn.run("role remove r u", 2).stderr, "role remove must name its successor")


def help_texts(cairn):
    overview = cairn.run("--help").stdout
    lines = overview.splitlines()
    check(len(lines) < 24 and max(map(len, lines)) < 80, f"the help does not fit on a screen:\n{overview}")
    check(cairn.run("", 2).stdout == overview, "cairn without a command")
    listed = [word for row in re.findall(r"(?m)^  (\w+(?:, \w+)*)", overview) for word in row.split(", ")]
    nouns = {command["name"].split()[0] for command in cairn.table}
    check(listed[:2] == ["produce", "consume"] and sorted(listed) == sorted(nouns), f"the help lists {listed}")
    everything = cairn.run("help --all").stdout
    for noun in nouns:
        commands = [c["name"] for c in cairn.table if c["name"].split()[0] == noun]
        shown = cairn.run(noun + " --help").stdout if noun in commands else cairn.run(noun, 2).stdout
        for name in commands:
            check(name in shown and f"\n  {name} " in everything, f"the help lacks {name}")


def json_errors(cairn):
    def error(line, status):
        done = cairn.run(line, status)
        *text, last = done.stderr.splitlines()
        document = json.loads(last)
        check(not done.stdout and document["status"] == status, f"cairn {line}: {done}")
        check(document["text"].splitlines()[0] in text[0], f"cairn {line}: {done.stderr}")
        return document["error"], text

    for line in ["", "topic", "nonsense", "--nonsense", *(c["name"] + " --nonsense" for c in cairn.table)]:
        check(error(line + " --json", 2)[0] == "USAGE", f"cairn {line}")
    for line, status, name in ("topic list --profile none", 2, "USAGE"), ("profile use none", 1, "FAILED"):
        wanted = name, cairn.run(line, status).stderr.splitlines()
        check(error(line + " --json", status) == wanted, f"cairn {line}")
    with socket.socket() as nobody:
        nobody.bind(("127.0.0.1", 0))
        line = f"topic list --json --timeout 200ms -b 127.0.0.1:{nobody.getsockname()[1]}"
        check(json.loads(cairn.run(line, 3).stderr.splitlines()[-1])["error"] == "TIMEOUT", "no cluster")


def main(build):
    with tempfile.TemporaryDirectory() as home:
        cairn = Command(build, home)
        cases = names, other_spellings, guesses, no_dangerous_suggestions, abbreviations, removed_names, help_texts
        for case in *cases, output_json, json_errors:
            case(cairn)
            say(case.__name__)


if __name__ == "__main__":
    main(sys.argv[1])
