"""How far the services are behind, and one screen that shows it."""
import collections
import json
import shutil
import sys
import time
from collections.abc import Callable, Iterable

from stage import Stage


def percentile(values, percent):
    return sorted(values)[len(values) * percent // 100] if values else float("nan")


class Lags:
    """Follows the output of `demo lag`."""

    def __init__(self, stage, groups):
        stage.start("lag", "demo", "lag", groups=",".join(groups))
        self.path, self.position = stage.dir / "lag.log", 0
        self.samples = collections.deque(maxlen=7)
        self.idle_since_ms = None

    def read(self):
        with open(self.path, "rb") as file:
            file.seek(self.position)
            for line in file.read().split(b"\n")[:-1]:
                self.position += len(line) + 1
                self.samples.append(json.loads(line))

    def settled(self, rest_is_idle):
        """True if no group had anything to do at two looks in a row, and the rest was idle before and after them."""
        self.idle_since_ms = (self.idle_since_ms or time.time() * 1000) if rest_is_idle else None
        self.read()
        last = [s["groups"] for s in self.samples if rest_is_idle and s["time_ms"] > self.idle_since_ms][-2:]
        if len(last) < 2 or last[0] != last[1] or any(not lag or lag["waiting"] for lag in last[0].values()):
            return False
        self.idle_since_ms = None
        return True

    def table(self):
        self.read()
        row = "{:<14}{:>10}{:>10}{:>10}   {}".format
        yield row("SERVICE", "RECORDS/S", "WAITING", "BEHIND", "CAUGHT UP")
        for group, now in self.samples[-1]["groups"].items() if len(self.samples) > 1 else ():
            then = self.samples[0]["groups"][group]
            if not now or not then:
                yield row(group, "?", "?", "?", "?")
                continue
            seconds = (self.samples[-1]["time_ms"] - self.samples[0]["time_ms"]) / 1000
            gain = (then["waiting"] - now["waiting"]) / seconds
            when = "yes" if now["behind_ms"] < 1500 else f"in {now['waiting'] / gain:.0f} s" if gain > 0 else "falls behind"
            yield row(group, round((now["end"] - then["end"]) / seconds + gain), now["waiting"],
                      f"{now['behind_ms'] / 1000:.1f} s", when)


class Screen:
    """On a terminal it is drawn anew every second. Elsewhere it is printed every 10 s, and each fault at once."""

    def __init__(self, stage: Stage, content: Callable[[], Iterable[str]]) -> None:
        self.stage, self.content = stage, content
        self.due, self.frames, self.notes_shown = 0, 0, 0

    def draw(self, last: bool = False) -> None:
        if time.monotonic() < self.due and not last:
            return
        self.due = max(self.due + 1, time.monotonic() + 0.5)
        self.frames += 1
        lines, notes = list(self.content()), self.stage.notes
        if sys.stdout.isatty():
            room = max(1, shutil.get_terminal_size().lines - len(lines) - 2)
            print("\033[H\033[J" + "\n".join([*lines, "", *notes[-room:]]))
            return
        for line in notes[self.notes_shown:] + (["", *lines, ""] if last or self.frames % 10 == 0 else []):
            print(line)
        self.notes_shown = len(notes)

    def until(self, condition: Callable[[], object], what: str, seconds: float) -> None:
        self.stage.until(lambda: self.draw() or condition(), what, seconds)
