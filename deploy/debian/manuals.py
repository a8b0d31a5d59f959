#!/usr/bin/env python3
"""Writes man pages and shell completion from what the programs in BIN say about themselves.

    manuals.py BIN SHARE
"""
import json
import os
import pathlib
import re
import subprocess
import sys
import textwrap
import time

HELP = {"name": "help", "letter": "h", "kind": "flag", "value": "", "help": "show the help", "aliases": []}
COMPLETIONS = {"bash": "bash-completion/completions/cairn", "zsh": "zsh/vendor-completions/_cairn",
               "fish": "fish/vendor_completions.d/cairn.fish"}


def roff(text):
    text = text.replace("\\", r"\e").replace("-", r"\-").replace("'", r"\(aq").replace("`", r"\(ga")
    return re.sub(r"^\.", r"\\&.", text, flags=re.M)


def verbatim(text):
    return text and ".EX\n%s\n.EE" % roff(textwrap.dedent(text).strip("\n"))


def terms(pairs):
    return "\n".join(".TP\n\\fB%s\\fR\n%s" % (roff(term), roff(" ".join(text.split()))) for term, text in pairs)


def option_terms(options):
    return terms((("-%s, " % o["letter"] if o["letter"] else "") + "--%(name)s %(value)s" % o,
                  o["help"] + "".join("; also --" + alias for alias in o["aliases"])) for o in options)


def man(name, number, summary, sections):
    """Returns (path, text). Empty sections are left out."""
    date = time.strftime("%F", time.gmtime(int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))))
    text = ".TH %s %d %s Cairn\n.nh\n.ad l\n.SH NAME\n%s \\- %s\n" % (name.upper(), number, date, name, roff(summary))
    return "man/man%d/%s.%d" % (number, name, number), text + "".join(".SH %s\n%s\n" % s for s in sections.items() if s[1])


def command_pages(table, usage):
    shared = option_terms(table["options"] + [HELP])
    yield man("cairn", 1, "the command line of a Cairn cluster", {
        "SYNOPSIS": "cairn COMMAND [options]",
        "COMMANDS": terms((c["name"], c["summary"]) for c in table["commands"]),
        "OPTIONS": shared,
        "ENVIRONMENT": terms([("CAIRN_BOOTSTRAP", "the nodes to ask first, unless --bootstrap or --profile names them"),
                              ("CAIRN_PROFILE", "the profile to use without --profile")]),
        "FILES": terms([("~/.config/cairn/profiles/NAME", "a named profile; see cairn-profile-create(1)"),
                        ("~/.config/cairn/profile", "the profile to use if no other is chosen")]),
        "EXIT STATUS": terms(re.findall(r"^  (\d+) +(.*(?:\n   .*)*)", usage, re.M)),
        "SEE ALSO": roff("cairnd(8), and a page for each command, such as cairn-topic-create(1)")})
    for c in table["commands"]:
        yield man("cairn-" + c["name"].replace(" ", "-"), 1, c["summary"], {
            "SYNOPSIS": roff("cairn %(name)s [options] %(operands)s" % c),
            "DESCRIPTION": roff(c["notes"]),
            "OPTIONS": option_terms(c["options"]),
            "OPTIONS OF EVERY COMMAND": shared,
            "EXAMPLES": verbatim(c["examples"]),
            "SEE ALSO": "cairn(1)"})
        for alias in c["aliases"]:
            yield "man/man1/cairn-%s.1" % alias.replace(" ", "-"), ".so man1/cairn-%s.1\n" % c["name"].replace(" ", "-")


def node_files(usage):
    synopsis, *parts = re.split(r"^([a-z ]+):\n", usage, flags=re.M)
    sections = dict(zip(parts[::2], parts[1::2]))
    keys = re.findall(r"^    --([\w.]+)=(.*)\n((?: {8}.*\n)+)", sections.pop("keys"), re.M)
    yield man("cairnd", 8, "a node of a Cairn cluster", {
        "SYNOPSIS": verbatim(synopsis), **{title.upper(): verbatim(text) for title, text in sections.items()},
        "SEE ALSO": "cairn(1), cairnd.conf(5), and /docs on the HTTP port of a node"})
    yield man("cairnd.conf", 5, "the configuration of a Cairn node", {
        "DESCRIPTION": "Each line of /etc/cairn/cairnd.conf is key = value. A change takes effect at the next start. "
                       "The values below are the defaults, unless they are marked as examples.",
        "KEYS": terms(("%s = %s" % (key, re.sub(r"(\S{56})\S+", r"\1...", value)), text) for key, value, text in keys),
        "SEE ALSO": "cairnd(8)"})
    words = sorted(set(re.findall(r"--[a-z][\w.-]*\w", synopsis)) - {"--key"} | {"--" + key[0] for key in keys})
    yield "bash-completion/completions/cairnd", "complete -o default -W 'fsck %s' cairnd\n" % " ".join(words)


def main():
    programs, share = map(pathlib.Path, sys.argv[1:])

    def usage(name, *more):
        return subprocess.check_output([programs / name, *(more or ["--help"])], text=True, env={"COLUMNS": "80"})

    table = json.loads(usage("cairn", "help", "--json"))
    files = [*command_pages(table, usage("cairn", "help", "--all")), *node_files(usage("cairnd"))]
    files += [(path, usage("cairn", "completion", shell)) for shell, path in COMPLETIONS.items()]
    for name, number, summary in (("cairn-rolling-restart", 1, "restart the nodes of a cluster one after the other"),
                                  ("cairn-node-hook", 8, "drain a node before it stops")):
        files.append(man(name, number, summary, {"SYNOPSIS": verbatim(usage(name)), "SEE ALSO": "cairn(1)"}))
    for path, text in files:
        (share / path).parent.mkdir(parents=True, exist_ok=True)
        (share / path).write_text(text, encoding="utf-8")


if __name__ == "__main__":
    main()
