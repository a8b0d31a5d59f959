"""The report of one run: one HTML file that needs no network."""
import html

import measure
from checkers import CHECKERS, failover
from checkers.cycles import write_cycles
from checkers.service import SECOND
from history import Op, write_op

WIDTH, HEIGHT, LEFT = 1000, 120, 60
ANOMALIES_MAX, AROUND, LINE_MAX = 10, 3, 600
STYLE = """
body { font: 15px/1.5 system-ui, sans-serif; margin: 2em auto; max-width: 1080px; padding: 0 1em; color: #222; background: #fff }
table { border-collapse: collapse } td, th { text-align: left; padding: .15em 1em .15em 0; vertical-align: top }
.good { color: #18794e } .bad { color: #c62828; font-weight: 600 } .note { color: #666 }
pre { background: #f5f5f5; padding: .7em; overflow-x: auto; font-size: 12px } pre b { color: #c62828 }
svg { display: block; margin: .3em 0 1em } svg text { font-size: 11px; fill: #555 }
"""
COLOURS = {"ok": "#18794e", "info": "#e08a00", "fail": "#c62828", "send": "#1565c0", "poll": "#8e24aa", "txn": "#00897b",
           "unread": "#1565c0"}


def text(value):
    return html.escape(str(value))


class Chart:
    """Seconds of the run from left to right."""

    def __init__(self, seconds, top, height=HEIGHT):
        self.scale = (WIDTH - LEFT) / max(seconds, 1)
        self.top, self.height, self.parts = max(top, 1e-9), height, []
        step = next((s for s in (5, 10, 20, 30, 60, 120, 300) if seconds / s <= 15), 600)
        for second in range(0, int(seconds) + 1, step):
            self.parts.append('<text x="%.1f" y="%d">%d s</text>' % (self.x(second), height + 14, second))

    def x(self, second):
        return LEFT + second * self.scale

    def y(self, value):
        return self.height * (1 - min(value / self.top, 1))

    def bar(self, begin, end, y, height, colour, title):
        self.parts.append('<rect x="%.1f" y="%.1f" width="%.1f" height="%.1f" fill="%s"><title>%s</title></rect>' % (
            self.x(begin), y, max((end - begin) * self.scale, 1.5), height, colour, text(title)))

    def label(self, y, words):
        self.parts.append('<text x="0" y="%.1f">%s</text>' % (y, text(words)))

    def line(self, points, colour):
        self.parts.append('<polyline fill="none" stroke="%s" stroke-width="1.5" points="%s"/>' % (
            colour, " ".join("%.1f,%.1f" % (self.x(s), self.y(v)) for s, v in points)))

    def dots(self, points, colour):
        self.parts.append('<path fill="none" stroke="%s" stroke-width="2" stroke-linecap="round" d="%s"/>' % (
            colour, "".join("M%.1f %.1fh0" % (self.x(s), self.y(v)) for s, v in points)))

    def svg(self):
        return '<svg viewBox="0 0 %d %d" width="100%%">%s</svg>' % (WIDTH, self.height + 18, "".join(self.parts))


def time_line(history, seconds):
    """A row for each node, and one for faults that strike the whole cluster."""
    found = measure.faults(history)
    rows = sorted({node for fault in found for node in fault[3]}) + ["cluster"]
    chart = Chart(seconds, 1, 18 * (len(rows) + 1))
    for i, row in enumerate(rows):
        chart.label(18 * i + 12, row)
        for begin, end, name, nodes, what in found:
            if row in nodes or (row == "cluster" and not nodes):
                chart.bar(begin / SECOND, end / SECOND, 18 * i + 2, 14, "#ef9a9a", "%s, second %.1f to %.1f" %
                          (what, begin / SECOND, end / SECOND))
    chart.label(18 * len(rows) + 12, "majority")
    for begin, end in measure.healthy_times(history):
        chart.bar(begin / SECOND, end / SECOND, 18 * len(rows) + 2, 14, "#a5d6a7", "a majority is up and connected")
    return chart.svg()


def charts(facts, seconds):
    rates = measure.rates(facts)
    chart = Chart(seconds, max((n for counts in rates.values() for n in counts.values()), default=1))
    chart.label(12, "%d/s" % chart.top)
    for type, counts in rates.items():
        chart.line([(second, counts[second]) for second in range(int(seconds) + 1)], COLOURS[type])
    yield "Operations per second", "green: ok, orange: unknown outcome, red: failed", chart.svg()
    found = measure.latencies(facts)
    chart = Chart(seconds, max((took for f in ("send", "poll", "txn") for _, took in found.get(f, ())), default=1))
    chart.label(12, "%.2f s" % chart.top)
    for f in ("poll", "txn", "send"):
        chart.dots(found.get(f, ()), COLOURS[f])
    yield "Latency", "blue: sends, violet: polls (which wait up to 0.2 s for records), green: transactions", chart.svg()
    series = measure.unread(facts)
    chart = Chart(seconds, max((n for _, n in series), default=1))
    chart.label(12, "%d" % chart.top)
    chart.line(series, COLOURS["unread"])
    yield "Unread records", "acknowledged records that no client had polled yet", chart.svg()


def touches(op, key):
    """The operation with nothing but what it did to this key, or None if it did nothing to it."""
    steps = []
    for step in op.value if op.f in ("send", "poll", "txn") and op.value else ():
        if step[0] == "send" and step[1] == key:
            steps.append(step)
        elif step[0] == "poll" and len(step) > 1 and step[1].get(key):
            steps.append([step[0], {key: step[1][key]}])
    return Op(op.process, op.type, op.f, steps, op.time, op.index) if steps else None


def around(history, anomaly):
    """The operations of an anomaly (bold), and for each the operations on the same key before and after it."""
    wanted, key = set(anomaly["ops"]), anomaly.get("key")
    shown = [(i, touches(op, key) or (op if i in wanted else None)) for i, op in enumerate(history)]
    shown = [(i, op) for i, op in shown if op is not None]
    places = [n for n, (i, _) in enumerate(shown) if i in wanted]
    lines, last = [], None
    for n in sorted({n for place in places for n in range(place - AROUND, place + AROUND + 1) if 0 <= n < len(shown)}):
        if last is not None and n > last + 1:
            lines.append("...")
        index, op = shown[n]
        line = write_op(op)
        line = text(line if len(line) <= LINE_MAX else line[:LINE_MAX] + " ...")
        lines.append("<b>%s</b>" % line if index in wanted else line)
        last = n
    return "<pre>%s</pre>" % "\n".join(lines)


def verdicts(verdict, history):
    yield "<table><tr><th>checker</th><th>found</th><th>what it looks for</th></tr>"
    for name, bad in verdict.items():
        yield '<tr><td>%s</td><td class="%s">%s</td><td class="note">%s</td></tr>' % (
            name, "bad" if bad else "good", len(bad) or "nothing",
            text(" ".join(({**CHECKERS, **failover.CHECKERS}[name].__doc__ or "").split())))
    yield "</table>"
    for name, bad in verdict.items():
        for anomaly in bad[:ANOMALIES_MAX]:
            yield '<h3 class="bad">%s</h3><p>%s</p>%s' % (name, text(anomaly["text"]), around(history, anomaly))
        if len(bad) > ANOMALIES_MAX:
            yield "<p>... and %d more of %s.</p>" % (len(bad) - ANOMALIES_MAX, name)


def numbers(facts):
    """What the run measured: [(name, text)]"""
    sends, transactions = (sorted(took for _, took in measure.latencies(facts).get(f, ())) for f in ("send", "txn"))

    def three(values):
        if not values:
            return "-"
        return "p50 %.3f s, p99 %.3f s, longest %.3f s" % (*(measure.percentile(values, p) for p in (50, 99)), values[-1])
    return [("operations", len(facts.done)), ("records acknowledged", sum(1 for op in facts.writer.values() if op.type == "ok")),
            ("faults", len(measure.faults(facts.history))),
            ("a send took", three(sends)),
            *([("transactions committed", len(transactions)), ("a committed transaction took", three(transactions))]
              if transactions else []),
            ("all partitions took writes again after a death", three(measure.waits(facts, True, measure.DEATHS))),
            ("the same after any fault that left a majority", three(measure.waits(facts, True))),
            ("the slowest other client waited after a death", three(measure.waits(facts, False, measure.DEATHS))),
            ("groups of operations in cycles that need the order of writes (normal)", write_cycles(facts))]


def write(path, facts, verdict, run, problems):
    """@run: {name: value}, how the run was started."""
    history = facts.history
    seconds = history[-1].time / SECOND if history else 0
    count = sum(map(len, verdict.values()))
    good = not count and not problems
    parts = ['<!doctype html><html lang="en"><meta charset="utf-8"><title>Cairn under faults</title><style>%s</style>' % STYLE,
             "<h1>Cairn under faults: %s</h1>" % text(run["workload"]),
             '<p class="%s">%s</p>' % ("good" if good else "bad", "No anomaly." if good else
                                       "%d anomalies, %d problems." % (count, len(problems))),
             "<pre>%s</pre>" % text(run["command"]),
             "<ul>%s</ul>" % "".join('<li class="bad">%s</li>' % text(p) for p in problems) if problems else "",
             "<table>%s</table>" % "".join("<tr><td>%s</td><td>%s</td></tr>" % (text(name), text(value))
                                           for name, value in numbers(facts) + list(run.items()) if name != "command"),
             "<h2>Faults</h2>", time_line(history, seconds)]
    for title, note, svg in charts(facts, seconds):
        parts.append('<h2>%s</h2><p class="note">%s</p>%s' % (title, note, svg))
    parts += ["<h2>Verdicts</h2>", *verdicts(verdict, history), "</html>"]
    with open(path, "w", encoding="utf-8") as f:
        f.write("\n".join(parts))
