#!/usr/bin/env python3
"""Turns the results of `run.py --versus` into Markdown or a chart, on the standard output.

    tests/bench/report.py tables build/versus.json     all figures, for benchmarks.md
    tests/bench/report.py summary build/versus.json    the main figure of each workload; the README has some
    tests/bench/report.py chart build/versus.json > deploy/site/images/versus.svg

The exit status is 1 if a measurement is invalid. No output shows its figures.
"""

import argparse
import html
import json
import pathlib
import statistics
import sys

RATES = ("MB/s", "requests/s")  # in the other units, less is better
# These show what was measured, and are neither better nor worse.
UNRATED = ("read", "written", "iops", "tail_disks", "tail_nodes", "tail_other")
TAILS = ("p99", "p99.9")  # a median would hide the slow rounds
PUBLISHED_ROUNDS = 5

# All have a contrast of about 4 to 1 on white and on GitHub's dark background.
TEXT_COLOUR = "#757b83"
BAR_COLOURS = {"Cairn": "#1f8a70"}
PANEL_WIDTH = 410
NAME_WIDTH = 118
BAR_WIDTH = 205
LINE = 22


class Results:
    """The file: {"remarks": [text], "works": {name: {"title", "units": {key: unit}, "systems": {name: [round]}}}}.
    A round has a figure for each key, and under "invalid" null or the reason. "behind" is true if the system did not
    keep up with a paced workload. "versions" has those of the systems."""

    def __init__(self, path, update):
        self.path = pathlib.Path(path)
        self.data = json.loads(self.path.read_text()) if update else {"remarks": [], "works": {}}
        self.measured = set()
        self.path.parent.mkdir(parents=True, exist_ok=True)

    def remark(self, text):
        if text not in self.data["remarks"]:
            self.data["remarks"].append(text)

    def add(self, name, title, units, system, found):
        """The first round of a workload and system replaces those of earlier runs."""
        systems = self.data["works"].setdefault(name, {"title": title, "units": units, "systems": {}})["systems"]
        if (name, system) not in self.measured:
            self.measured.add((name, system))
            systems[system] = []
        systems[system].append(found)
        temporary = self.path.with_name(self.path.name + ".new")
        temporary.write_text(json.dumps(self.data, indent=1) + "\n")
        temporary.replace(self.path)


def figure(value):
    if value >= 100:
        return f"{value:,.0f}"
    return f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def works_of(data):
    """The memory comes last, although it is measured first."""
    return [data["works"][name] for name in sorted(data["works"], key=lambda name: name == "memory")]


def systems_of(data):
    names = {name for work in works_of(data) for name in work["systems"]}
    return sorted(names, key=lambda name: (name.startswith("Kafka"), name))


def label(data, system):
    return f"{system} {data.get('versions', {}).get(system, '')}".strip()


def labels(data):
    return [label(data, system) for system in systems_of(data)]


def invalid(data):
    return [
        f"INVALID: {work['title']}, {system}, round {number}: {found['invalid']}."
        for work in works_of(data)
        for system, rounds in work["systems"].items()
        for number, found in enumerate(rounds, 1)
        if found["invalid"]
    ]


def why_omitted(work, system):
    """What a table has in place of the figures, or None."""
    rounds = work["systems"].get(system)
    if not rounds:
        return "-"
    if any(found["invalid"] for found in rounds):
        return "invalid"
    return "cannot keep up" if 2 * sum(found.get("behind", False) for found in rounds) >= len(rounds) else None


def values(work, system, key):
    return [] if why_omitted(work, system) else [found[key] for found in work["systems"][system]]


def cell(work, system, key, describe):
    return why_omitted(work, system) or describe(values(work, system, key))


def median_text(found):
    return figure(statistics.median(found))


def factor(work, system, key):
    """How many times better Cairn is than @system."""
    ours, theirs = values(work, "Cairn", key), values(work, system, key)
    if system == "Cairn" or key in UNRATED or not ours or not theirs:
        return ""
    more, less = (ours, theirs) if work["units"][key] in RATES else (theirs, ours)
    return f" (**{statistics.median(more) / statistics.median(less):.2f}**)" if statistics.median(less) else ""


def markdown(heading, rows):
    return "\n".join(
        [f"| {' | '.join(heading)} |", "|---" * len(heading) + "|", *(f"| {' | '.join(r)} |" for r in rows)]
    )


def summary(data):
    systems = systems_of(data)
    rows = []
    for work in works_of(data):
        for key, unit in list(work["units"].items())[:1] + [u for u in work["units"].items() if u[0] == "cpu"]:
            rows.append([f"{work['title']} ({unit})", *(cell(work, name, key, median_text) for name in systems)])
    return markdown(["", *labels(data)], rows)


def tables(data):
    systems = systems_of(data)
    medians, tails = [], []
    for work in works_of(data):
        for index, (key, unit) in enumerate(work["units"].items()):
            cells = [cell(work, name, key, median_text) + factor(work, name, key) for name in systems]
            medians.append(["" if index else work["title"], unit, *cells])
            if key in TAILS:
                cells = [cell(work, name, key, lambda found: "; ".join(map(figure, found))) for name in systems]
                tails.append([work["title"], unit, *cells])
    parts = [markdown(["Workload", "Unit", *labels(data)], medians)]
    if tails:
        parts.append(markdown(["Each round", "Unit", *labels(data)], tails))
    repeated = [work for name, work in data["works"].items() if name not in ("memory", "many", "many-idle")]
    if any(max(map(len, work["systems"].values())) < PUBLISHED_ROUNDS for work in repeated):
        parts.append(f"TOO FEW ROUNDS TO PUBLISH: a workload has fewer than {PUBLISHED_ROUNDS}.")
    return "\n\n".join(parts + data["remarks"] + invalid(data))


def text(x, y, words, attributes=""):
    return f'<text x="{x:.0f}" y="{y}"{attributes}>{html.escape(words)}</text>'


def panel(data, work):
    """The main figure of @work: a bar for each median, and below it a line from the lowest to the highest round."""
    key, unit = next(iter(work["units"].items()))
    series = {name: values(work, name, key) for name in systems_of(data) if values(work, name, key)}
    scale = BAR_WIDTH / max((max(found) for found in series.values()), default=1)
    yield text(0, 16, work["title"], ' font-size="16" font-weight="bold"')
    yield text(0, 35, f"{unit}; {'more' if unit in RATES else 'less'} is better")
    for index, (name, found) in enumerate(series.items()):
        y = 46 + index * LINE
        colour = BAR_COLOURS.get(name, TEXT_COLOUR)
        low, median, high = (function(found) * scale for function in (min, statistics.median, max))
        yield text(0, y + 12, label(data, name))
        yield f'<rect x="{NAME_WIDTH}" y="{y}" width="{max(median, 1):.1f}" height="13" fill="{colour}"/>'
        yield f'<rect x="{NAME_WIDTH + low:.1f}" y="{y + 15}" width="{high - low:.1f}" height="2" fill="{colour}"/>'
        yield text(NAME_WIDTH + median + 6, y + 12, median_text(found), f' font-weight="bold" fill="{colour}"')


def chart(data):
    systems = systems_of(data)
    works = works_of(data)
    panel_height = 62 + LINE * len(systems)
    width, height = 2 * PANEL_WIDTH, (len(works) + 1) // 2 * panel_height + LINE
    lines = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}"',
        f' role="img" font-family="Helvetica, Arial, sans-serif" font-size="14" fill="{TEXT_COLOUR}">',
        f"<title>Benchmark results: {html.escape(', '.join(systems))}</title>",
    ]
    for index, work in enumerate(works):
        lines.append(f'<g transform="translate({index % 2 * PANEL_WIDTH} {index // 2 * panel_height})">')
        lines += [*panel(data, work), "</g>"]
    lines.append(text(0, height - 6, "Bars are medians. The thin lines span the lowest to the highest measurement."))
    return "\n".join([*lines, "</svg>"])


def main():
    outputs = {"tables": tables, "summary": summary, "chart": chart}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("output", choices=list(outputs))
    parser.add_argument("results", type=pathlib.Path)
    args = parser.parse_args()
    data = json.loads(args.results.read_text())
    print(outputs[args.output](data))
    sys.exit("\n".join(invalid(data)) or 0)


if __name__ == "__main__":
    main()
