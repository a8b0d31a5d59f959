"""What scripts and dashboards rely on, as lines of text: commands, flags, config keys, routes, JSON fields, metrics.

A build is compatible with a release if it still has each of the release's lines."""

import json
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import abi
from cluster import TestFailure, check
from session import Session, Step

WHILE_A_NODE_IS_DOWN = {".series[].partial[] number"}  # Otherwise such lines come only by chance.
RECORDINGS = 3  # A line is recorded only if each run has it, which leaves out fields that come and go.


def output_of(*command):
    return subprocess.check_output(command, text=True)


def spellings_of(cairn):
    """Each name of each command, with its options."""
    commands = json.loads(output_of(cairn, "help", "--json"))["commands"]
    return {name: c["options"] for c in commands for name in (c["name"], *c["aliases"])}


def unlisted_flags(cairn, command, options):
    """The spellings that the help does not show, if the parser accepts them."""
    for option in options:
        for flag in ("--" + alias for alias in option["aliases"]):
            for value in [], ["1"]:  # A flag that needs a value takes --help for it, and fails.
                words = [cairn, *command.split(), flag + "".join("=" + v for v in value), "--help", "--no-such-flag"]
                if subprocess.run(words, capture_output=True, check=False).returncode == 0:
                    yield "", flag, value


def command_lines(cairn, wanted=None):
    """With the wanted lines, it tries their commands, also those that the help does not list."""
    found, spellings = set(), spellings_of(cairn)
    commands = (
        [line.removeprefix("command ") for line in wanted if line.startswith("command ")] if wanted else spellings
    )
    for command in commands:
        done = subprocess.run([cairn, *command.split(), "--help"], capture_output=True, text=True, check=False)
        names = [name for name in spellings if f"Usage: cairn {name} [" in done.stdout]
        if done.returncode != 0 or not names:
            continue
        found.add(f"command {command}")
        text, options = done.stdout, spellings[names[0]]
        listed = re.findall(r"(?m)^  (?:(-\w), |    )(--[\w-]+)( \S)?", text)
        for short, long, value in [*listed, *unlisted_flags(cairn, command, options)]:
            found.add(f"flag {command} {long}")
            found.update([f"flag {command} {long} takes a value"] if value else [])
            found.update([f"flag {command} {long} is also {short}"] if short else [])
    return found


def config_lines(cairnd):
    keys = re.findall(r"(?m)^#?([a-z.]+) =", output_of(cairnd, "--config", "/dev/null", "--print-config"))
    return {f"config {key}" for key in keys}


def field_lines(value, path=""):
    """The path and type of each JSON field. Null has no type, so that it may become a value."""
    if isinstance(value, dict):
        for key, item in value.items():
            yield f"{path}.{key}"
            yield from field_lines(item, f"{path}.{key}")
    elif isinstance(value, list):
        yield f"{path} list"
        for item in value:
            yield from field_lines(item, f"{path}[]")
    elif value is not None and path:
        yield f"{path} {'boolean' if isinstance(value, bool) else 'string' if isinstance(value, str) else 'number'}"


def openapi_lines(document):
    for path, methods in document["paths"].items():
        for method, route in methods.items():
            yield f"route {method} {path}"
            yield from (f"route {method} {path} {p['name']}" for p in route.get("parameters", []))
    yield from schema_lines(document)


def schema_lines(value):
    """The fields of each named type, at whatever depth it is defined."""
    if isinstance(value, dict):
        for field, schema in value.get("properties", {}).items() if "title" in value else ():
            kinds = schema["type"] if isinstance(schema.get("type"), list) else [schema.get("type", "")]
            yield from (f"field {value['title']}.{field} {kind}" for kind in kinds if kind != "null")
        for item in value.values():
            yield from schema_lines(item)


def metric_lines(text):
    yield from (f"{name} {kind}" for name, kind in re.findall(r"(?m)^# TYPE (\S+) (\S+)", text))
    for name, labels in re.findall(r"(?m)^(\w+)(?:\{(.*)\})? \S+$", text):
        yield f"{name} has samples"
        yield from (f"{name} label {label}" for label in re.findall(r'(\w+)="(?:[^"\\]|\\.)*"', labels))


def lines_of(step, output):
    if step.command.startswith("metrics "):
        return set(metric_lines(output))
    if step.command.endswith("openapi.json"):
        return set(openapi_lines(output))
    return {line.strip() for line in field_lines(output)} if output != [] else set()


def steps_of(release):
    return [Step(line) for part in ("write", "read", "change") for line in release.section(part)]


def static_lines(build, wanted=None):
    return command_lines(build.cairn, wanted) | config_lines(build.cairnd) | abi.constants(build.headers)


def record_once(release, build):
    found = {}
    with Session(release, build) as session:
        session.begin()
        for step in steps_of(release):
            time.sleep(0.3 if step.repeats else 0)  # Lets the state settle, so that the output has more fields.
            lines = lines_of(step, session.run(step))
            found[step.line] = found.get(step.line, lines) & lines
    return found


def record(release, build):
    with ThreadPoolExecutor() as pool:
        runs = list(pool.map(lambda _: record_once(release, build), range(RECORDINGS)))
    kept = {line: set.intersection(*(run[line] for run in runs)) for line in runs[0]}
    steps = {"programs": static_lines(build), **kept}
    rows = ["# Recorded by tests/compat/run record. Do not edit: what is removed on purpose belongs in removed.txt."]
    for step, lines in steps.items():
        if lines:
            rows += [step, *sorted({"\t" + line.strip() for line in lines})]
    (release.folder / "interface.txt").write_text("".join(row + "\n" for row in rows))


def read(release, name):
    """The indented lines of a fixture, by the step above them."""
    groups = {}
    for line in release.lines(name):
        if line.startswith("\t"):
            groups[next(reversed(groups))].add(line.strip())
        else:
            groups[line] = set()
    return groups


class Recorded:
    """A release's lines, by the step that gives them, without those that were removed on purpose."""

    def __init__(self, release):
        self.release, self.lines = release, read(release, "interface.txt")
        unused = set(self.lines) - {"programs"} - {step.line for step in steps_of(release)}
        check(not unused, f"session.txt has changed since it was recorded: {unused}")
        for heading, lines in read(release, "removed.txt").items():
            check(lines <= self.lines[heading], f"removed.txt has lines that were not recorded below {heading}")
            self.lines[heading] -= lines

    def missing(self, heading, found):
        lines = sorted(self.lines.get(heading, set()) - {line.strip() for line in found})
        return "\n      ".join([f"release {self.release.commit} had, and this build lacks:", *lines]) if lines else ""


def lacking_in_one_run(release, build, cairn, wanted):
    """The recorded lines that the steps which cannot be repeated did not give. Other steps repeat until they do."""
    lacking = {}

    def problem_with(step, output):
        problem = wanted.missing(step.line, lines_of(step, output) | WHILE_A_NODE_IS_DOWN)
        if "members[].partitions" in problem:
            session.rejoin_streams(step)
        return problem

    with Session(release, build, cairn) as session:
        session.begin()
        for step in steps_of(release):
            if step.repeats:
                session.run(step, lambda output, step=step: problem_with(step, output))
            elif step.line in wanted.lines:
                found = {line.strip() for line in lines_of(step, session.run(step))}
                lacking.setdefault(step.line, set()).update(wanted.lines[step.line] - found)
            else:
                session.run(step)
        for step in steps_of(release):
            if lines := WHILE_A_NODE_IS_DOWN & wanted.lines.get(step.line, set()):
                check(len(session.running()) < len(session.nodes), "the session must end with a node that is down")
                session.run(step, lambda output, step=step, lines=lines: "\n".join(lines - lines_of(step, output)))
    return lacking


def verify(release, build, cairn=None):
    """Runs the release's session with the build's nodes, and with its command unless another is given.

    Some fields appear only after a background job has run. A line is gone if none of several sessions has it."""
    wanted = Recorded(release)
    problem = wanted.missing("programs", static_lines(build, wanted.lines["programs"]))
    check(not problem, problem)
    for _ in range(RECORDINGS):
        wanted.lines = lacking_in_one_run(release, build, cairn, wanted)
        if not any(wanted.lines.values()):
            return
    steps = [step for step, gone in wanted.lines.items() if gone]
    raise TestFailure("\n".join(f"{step[:200]}\n    {wanted.missing(step, ())}" for step in steps))
