#!/usr/bin/env python3
"""Checks the manual that MkDocs has built: links, length, and that nothing is missing.

check_manual.py BUILD_DIR
"""

import posixpath
import re
import subprocess
import sys
from pathlib import Path

from reference import NOTICE

sys.path.append(str(Path(__file__).resolve().parents[1]))

from results import select

ROOT = Path(__file__).resolve().parents[2]
SITE = ROOT / "deploy/site"
WORDS_MAX = 85000  # for all pages that are not generated
NOT_IN_MENU = ("c/", "findings/", "alerts/", "404")
# Addresses in the sources that are not meant to be pages.
NOT_PAGES = {"404", "none", "alerts", "findings", "c"}


class Manual:
    def __init__(self, folder):
        self.folder = folder
        self.pages = {str(path.relative_to(folder)): path.read_text() for path in folder.rglob("*.html")}

    def has(self, address):
        """Whether a file or section is at this address."""
        name, _, anchor = address.partition("#")
        if name not in self.pages:
            return not name.endswith(".html") and (self.folder / name).is_file()
        return not anchor or f'id="{anchor}"' in self.pages[name]

    def headings(self, page):
        return [re.sub("<.*?>", "", text) for text in re.findall(r"<h[23] .*?>(.*)</h", self.pages.get(page, ""))]


def links(manual):
    for name, text in manual.pages.items():
        for target in re.findall(r' (?:href|src)="([^"]*)"', text):
            path, mark, anchor = target.partition("#")
            path = posixpath.normpath(posixpath.join("/", posixpath.dirname(name), path))[1:] if path else name
            if "://" not in target and not manual.has(path + mark + anchor):
                yield f"{name}: the link to {target} leads nowhere"
        if re.search(r'<(?!a )\w+ [^>]*(href|src)="(\w+:|//)|<script(?![^>]* src=)|<style| style="', text):
            yield f"{name} needs another host, or something that the Content-Security-Policy forbids"


def markup(manual):
    """Python-Markdown is stricter than GitHub, and leaves what it does not understand as text."""
    for name, text in manual.pages.items():
        prose = re.sub(r"<code.*?</code>", "CODE", text, flags=re.S)
        for line in re.findall(r"^ *(?:<p>)?(?:- |\| |#+ |\d\. ).*|(?:\]\(|\*\*\w).*", prose, re.M):
            yield f"{name}: this is not rendered: {line[:100]}"
        if re.search(r"(?<!<pre tabindex=\"0\">)<code>(sh|text|python|c)\b.*\n", text):
            yield f"{name}: a block of code is not rendered; its fences must begin at the left margin"


def menu(manual):
    listed = set(re.findall(r'href="(?:\./)?([^"]*)"', manual.pages["index.html"].partition('<nav id="pages"')[2]))
    for name in manual.pages.keys() - listed - {"index.html"}:
        if not name.startswith(NOT_IN_MENU):
            yield f"nav.yml does not list {name}"


def references_in_sources(manual):
    """Messages, alerts, the console, comments and READMEs must name a page's present place."""
    pattern = r"(^|[^a-z.])(docs|site)/[A-Za-z0-9_/#.%-]+|deploy/site/[A-Za-z0-9_/#.-]+"
    folders = ["proto", "raft", "node", "client", "deploy", "jepsen", "tests", *(p.name for p in ROOT.glob("*.md"))]
    skipped = ["--exclude-dir=docs", "--exclude-dir=manual", "--exclude=*.tsv", "--exclude-dir=node_modules"]
    found = subprocess.check_output(
        ["grep", "-rIoE", *skipped, pattern, *folders], cwd=ROOT, text=True, env={"LC_ALL": "C"}
    )
    for line in found.splitlines():
        source, _, text = line.partition(":")
        if page := re.search(r"site/([\w/-]+)\.md(#[\w-]+)?", text):
            address = f"{page[1]}.html{page[2] or ''}"
        elif not source.startswith("tests/") and (page := re.fullmatch(r"\W?docs/([\w/-]*\w)(#[\w-]+)?\.?", text)):
            address = "index.html" if page[1] in NOT_PAGES else f"{page[1]}.html{page[2] or ''}"
        else:
            continue
        if not manual.has(address) and not (ROOT / "tests/docs" / page[1]).exists():
            yield f"{source}: {page[0]} is not in the manual"


def word_budget():
    written = [path for path in SITE.rglob("*.md") if NOTICE not in path.read_text()]
    words = sum(len(path.read_text().split()) for path in written)
    print(f"the {len(written)} written pages have {words:,} of at most {WORDS_MAX:,} words")
    if words > WORDS_MAX:
        yield "the written pages are too long: merge them, leave details out, or move mechanisms to a module's README"


def runbooks(manual):
    sources = "".join(path.read_text() for path in (ROOT / "node").rglob("*.c"))
    codes = re.findall(r'check_add\(\s*\w+,[^";]*"(\w+)"', sources)
    codes += re.findall(r'X\(\w+, "(group_\w+)"\)', (ROOT / "node/service/consumer/lag_rules.h").read_text())
    codes += re.findall(r'add_finding\(whole, [^"]*"(\w+)"', (ROOT / "proto/native/merge.c").read_text())
    codes += re.findall(r'add_finding\(whole, \w+, "(\w+)"', (ROOT / "client/src/admin/admin_survey.c").read_text())
    wanted = {f"findings/{code}.html" for code in codes}
    for rule in (ROOT / "deploy/monitoring/alerts.yml").read_text().split("- alert: ")[1:]:
        alert = rule.split()[0]
        address = "".join(re.findall(r'runbook_url: ".*/docs/(.*)"', rule))
        page = address + ".html"
        if address == "findings/{{ $labels.code }}":
            page = "reference/problems.html"
            if not re.search(r"by \([^)]*\bcode\)", rule):
                yield f"alerts.yml: the runbook_url of {alert} needs the label code"
        elif address == f"alerts/{alert}":  # It has no finding whose page it could share.
            wanted.add(page)
        if f"<code>{alert}</code>" not in manual.pages.get(page, ""):
            yield f"alerts.yml: the runbook_url of {alert} must lead to a page that names the alert"
    for name in wanted:
        if not {"What it means", "What to do"} <= set(manual.headings(name)):
            yield f'{name} must exist, with the sections "What it means" and "What to do"'
    for name in manual.pages.keys() - wanted:
        if name.startswith(("findings/", "alerts/")):
            yield f"{name} explains what nothing reports"


def reference(manual):
    """Finds the names in another way than the generators do, so that a row which they overlook is noticed."""

    def names(pattern, *paths):
        found = re.findall(pattern, "".join(path.read_text() for glob in paths for path in ROOT.glob(glob)), re.M)
        assert found, paths
        return found

    cluster_tables = ("node/fsm/metadata/cluster_config.def", "node/fsm/metadata/topic_defaults.def")
    wanted = {
        "reference/node-configs.html": names(r'\.name = "(.*?)"', "node/config/config_keys.def"),
        "reference/cluster-configs.html": names(r'^(?:X|TOPIC_DEFAULT\w*)\([^"]*"(.*?)"', *cluster_tables),
        "reference/topic-configs.html": names(r'^X\("(.*?)"', "proto/base/topic_config.def"),
    }
    for header in (ROOT / "client/include/cairn").glob("*.h"):
        wanted[f"c/{header.stem}.html"] = re.findall(r"CAIRN_API [^(;]*\b(cairn_\w+)\(", header.read_text())
    for page, keys in wanted.items():
        headings = {name for heading in manual.headings(page) for name in heading.split(", ")}
        yield from (f"{page} has no heading for {key}" for key in keys if key not in headings)
    rows = re.findall(r"^\| `(\w+)` .* \| (\w+) \| (.*) \|$", (SITE / "reference/metrics.md").read_text(), re.M)
    facts = {(name, fact) for name, kind, labels in rows for fact in (kind, *labels.split(", "))}
    released = r"^\t(\w+) (?:label )?((?<=label )(?!le$)\w+|counter|gauge|histogram)$"
    removed = "".join(path.read_text() for path in ROOT.glob("tests/compat/releases/*/removed.txt"))
    recorded = set(names(released, "tests/compat/releases/*/interface.txt"))
    for name, fact in recorded - set(re.findall(released, removed, re.M)):
        if (re.sub("_(bucket|sum|count)$", "", name), fact) not in facts and (name, fact) not in facts:
            yield f"reference/metrics.md: {name} lacks the type or label {fact}"


def kafka_errors(_manual):
    sources = [ROOT / "proto/kafka/kafka_error.c", *(ROOT / "node/kafka").rglob("*.c")]
    sent = {name for path in sources for name in re.findall(r"KAFKA_ERROR_(\w+)", path.read_text())} - {"NONE", "TABLE"}
    first_column = re.findall(r"^\|(.*?)\|", (SITE / "reference/kafka-errors.md").read_text(), re.M)
    explained = set(re.findall(r"`(\w+)`", "".join(first_column)))
    yield from (f"reference/kafka-errors.md lacks {name}" for name in sent - explained)
    yield from (f"reference/kafka-errors.md has {name}, which no node sends" for name in explained - sent)


def cited_tests(manual):
    """The tests of the guarantees are registered, and the tested versions of other software are those in the tests."""
    registered = select(manual.folder.parents[1], [])
    for name in re.findall(
        r"`((?:sim|jepsen|integration|interop|machines)_\w+)`", (SITE / "start/guarantees.md").read_text()
    ):
        if name not in registered:
            yield f"start/guarantees.md: there is no test {name}"
    table = (SITE / "reference/tested-software.md").read_text()
    for software, versions, place in re.findall(r"^\| (.*?) \| (\d[\d., ]+) \| `(.*?)`", table, re.M):
        for version in versions.split(", "):
            if subprocess.run(["grep", "-rqF", version, ROOT / place], check=False).returncode != 0:
                yield f"reference/tested-software.md: {place} does not use {software} {version}"


def main():
    manual = Manual(Path(sys.argv[1], "node/manual"))
    checks = (links, markup, menu, references_in_sources, runbooks, reference, kafka_errors, cited_tests)
    wrong = sorted({*word_budget(), *(text for check in checks for text in check(manual))})
    print(*wrong, f"manual: {len(manual.pages)} pages, {len(wrong)} wrong", sep="\n")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
