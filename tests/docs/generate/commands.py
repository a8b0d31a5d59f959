"""The page of the cairn command, from its own help."""

import itertools
import json
import re
import subprocess
import textwrap

from generate.source import prose, table


def options_table(options):
    def name(option):
        letter = f"`-{option['letter']}`, " if option["letter"] else ""
        return letter + "`" + f"--{option['name']} {option['value']}".strip() + "`"

    return table(["option", "meaning"], [[name(o), prose(o["help"])] for o in options]) if options else ""


def page(cairn):
    described = json.loads(subprocess.check_output([cairn, "help", "--json"]))
    yield "# Commands"
    yield "Every command of `cairn`, as `cairn help COMMAND` describes it. Defaults are in parentheses."
    yield "## Options of every command"
    yield options_table(described["options"])
    yield "## Exit status"
    usage = subprocess.check_output([cairn, "help", "--all"], text=True)
    statuses = re.findall(r"^  (\d+) +(.*(?:\n   .*)*)", usage, re.M)
    assert statuses, "the help lists no exit status"
    yield table(["status", "meaning"], [[status, prose(text)] for status, text in statuses])
    in_order = sorted(described["commands"], key=lambda command: command["name"].split()[0])
    for first_word, group in itertools.groupby(in_order, key=lambda command: command["name"].split()[0]):
        commands = sorted(group, key=lambda command: command["name"] != first_word)
        if commands[0]["name"] != first_word:
            yield f"## cairn {first_word}"
        for command in commands:
            yield f"{'##' if command['name'] == first_word else '###'} cairn {command['name']}"
            yield prose(command["summary"]) + "."
            yield "Usage: `" + f"cairn {command['name']} [options] {command['operands']}".strip() + "`"
            if command["aliases"]:
                yield "Also accepted: " + ", ".join(f"`cairn {alias}`" for alias in command["aliases"]) + "."
            yield from map(prose, command["notes"].split("\n\n"))
            yield options_table(command["options"])
            if command["examples"]:
                yield "Examples:"
                yield textwrap.indent(textwrap.dedent(command["examples"]).strip("\n"), "    ")
