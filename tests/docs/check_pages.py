#!/usr/bin/env python3
"""Compares the commands that the manual names, the man pages and the completion with the programs.

    check_pages.py BUILD_DIR
"""
import json
import pathlib
import re
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
SITE = ROOT / "deploy/site"

# A test runs or compiles the first kinds. The others hold no commands.
KINDS = {"sh", "sh foreground", "c", "c part", "text", "text example", "json", "yaml", "properties", "java", "js", "python", "go"}
KINDS_OF_PAGE = {"index.md": {"sh build", "sh root"}, "install-and-configure.md": {"sh root"}, "operate.md": {"sh root"},
                 "kubernetes.md": {"sh image", "sh engine"},
                 "encryption.md": {"sh vault", "sh luks"},  # integration_encryption_vault; the page says that no test runs LUKS
                 "sso.md": {"sh provider"},  # integration_login and console_keycloak
                 "outage.md": {"console"}, "standby.md": {"console"}, "mirrors.md": {"console"},  # integration_standby_*
                 "monitoring.md": {"sh prometheus"},  # integration_paged_once
                 "nodes.md": {"console"},  # tests/interop/node_loss.py
                 "erase.md": {"console"},  # integration_erase_commands
                 "schedule_topic_missing.md": {"sh remedy"},  # integration_schedule_timers
                 "c-client.md": {"cmake"}, "testing.md": {"sh suite", "sh engine"}}  # tests/packages and integration_trial


def commands(table):
    """Commands inside a sentence have placeholders and cannot run. But they and their options must exist."""
    for page in SITE.rglob("*.md"):
        text = page.read_text()
        for kind in set(re.findall(r"^ *```(.*)", text, re.M)[::2]) - KINDS - KINDS_OF_PAGE.get(page.name, set()):
            yield "%s: no test runs a block ```%s" % (page.name, kind)
        for line in re.findall(r"`cairn\s+(?!help)([a-z][^`|]*)", text):
            words = line.split()
            fitting = [c for c in table["commands"] for name in (c["name"], *c["aliases"])
                       if all(a == b for a, b in zip(name.split(), words) if b[0] != "-")]
            known = {name for c in fitting + [table] for o in c["options"] for name in (o["name"], *o["aliases"])} | {"help"}
            if not fitting or set(re.findall(r"\s--([\w-]+)", line)) - known:
                yield "%s: there is no such command or option: cairn %s" % (page.name, line)


def manuals(build, table):
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        for program, path in {"cairn": build / "client/cairn", "cairnd": build / "node/cairnd",
                              "cairn-node-hook": ROOT / "deploy/node-hook",
                              "cairn-rolling-restart": ROOT / "deploy/rolling-restart"}.items():
            (folder / program).symlink_to(path)
        subprocess.run([sys.executable, ROOT / "deploy/debian/manuals.py", folder, folder], check=True)
        wanted = {"man1/cairn-%s.1" % c["name"].replace(" ", "-"): ["--" + o["name"] for o in c["options"]]
                  for c in table["commands"]}
        wanted["man5/cairnd.conf.5"] = re.findall(r"^#?([\w.]+ =)", (ROOT / "deploy/cairnd.conf").read_text(), re.M)
        for page, terms in wanted.items():
            text = (folder / "man" / page).read_text().replace("\\-", "-")
            yield from ("%s lacks %s" % (page, term) for term in terms if term not in text)
        for typed, offer in {"top": "topic", "--json topic cr": "create", "topic create x --replicat": "--replication"}.items():
            script = '. "$0"; COMP_WORDS=(cairn "$@") COMP_CWORD=$#; _cairn ./cairn "${!#}"; echo "${COMPREPLY[@]}"'
            got = subprocess.check_output(["bash", "-c", script, folder / "bash-completion/completions/cairn", *typed.split()],
                                          cwd=folder)
            if got.decode().split() != [offer]:
                yield "bash completes cairn %s with %s" % (typed, got)


def build_dependencies():
    needed = re.findall(r"^[^#].* (\S+)$", (ROOT / "deploy/libraries").read_text(), re.M)
    control = (ROOT / "deploy/debian/control").read_text()
    for name in needed:
        if name not in control:
            yield "deploy/debian/control lacks " + name


def main():
    build = pathlib.Path(sys.argv[1]).resolve()
    table = json.loads(subprocess.check_output([build / "client/cairn", "help", "--json"]))
    wrong = [*commands(table), *manuals(build, table), *build_dependencies()]
    print(*sorted(wrong), "pages: %d wrong" % len(wrong), sep="\n")
    sys.exit(1 if wrong else 0)


if __name__ == "__main__":
    main()
