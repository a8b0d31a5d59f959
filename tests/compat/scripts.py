"""Scripts that worked with a release: each step must give the same output and exit status, and ask no new question.

The steps run on a terminal, as when someone starts a script by hand. Every question is answered with no."""

import os
import pty
import select
import subprocess
import termios
import tty
from itertools import takewhile

from cairntest import Deadline, check
from release import Build, Release
from session import LIMIT_S, Session

INDENT = "    "
ANSWERS = b"n\n" * 8


def read_terminals(terminals: list[int]) -> list[str]:
    """What each terminal shows until the programs on it have ended."""
    shown = dict.fromkeys(terminals, b"")
    still_open, deadline = set(terminals), Deadline(2 * LIMIT_S)
    while still_open:
        readable = select.select(list(still_open), [], [], 1)[0]
        check(readable or not deadline.passed(), f"the step does not end: {list(shown.values())}")
        for terminal in readable:
            try:
                shown[terminal] += os.read(terminal, 65536)
            except OSError:  # EIO: the other side is closed
                still_open.remove(terminal)
    return [shown[terminal].decode(errors="backslashreplace") for terminal in terminals]


def run_step(session: Session, command: str) -> tuple[list[str], str]:
    """The step's result as lines of scripts.txt, and its standard error, whose wording is not compared."""
    keyboard, stdin = pty.openpty()
    screen, stdout = pty.openpty()
    tty.setraw(stdout)  # Leaves the line endings unchanged.
    modes = termios.tcgetattr(stdin)
    modes[tty.LFLAG] &= ~termios.ECHO
    termios.tcsetattr(stdin, termios.TCSANOW, modes)
    os.write(keyboard, ANSWERS)
    with subprocess.Popen(**session.shell(command), stdin=stdin, stdout=stdout, stderr=stdin) as process:
        os.close(stdin)
        os.close(stdout)
        try:
            errors, output = read_terminals([keyboard, screen])
            status = process.wait(LIMIT_S)
        finally:
            process.kill()
            os.close(keyboard)
            os.close(screen)
    lines = output.splitlines() + (["[asks]"] if "[y/N]" in errors else []) + ([f"[status {status}]"] if status else [])
    return [INDENT + line for line in lines], errors


def steps_of(release: Release) -> list[tuple[str, list[str]]]:
    """Each line of scripts.txt that is not indented, with the indented ones below it."""
    lines = (release.folder / "scripts.txt").read_text().splitlines()
    return [
        (line, list(takewhile(lambda below: below.startswith(INDENT), lines[i + 1 :])))
        for i, line in enumerate(lines)
        if not line.startswith(INDENT)
    ]


def record(release: Release, build: Build) -> None:
    lines = []
    with Session(release, build) as session:
        session.begin()
        for line, _ in steps_of(release):
            lines += [line, *(run_step(session, line[2:])[0] if line.startswith("$ ") else [])]
    (release.folder / "scripts.txt").write_text("".join(line + "\n" for line in lines))


def verify(release: Release, build: Build) -> None:
    problems = []
    with Session(release, build) as session:
        session.begin()
        for line, wanted in steps_of(release):
            result, errors = run_step(session, line[2:]) if line.startswith("$ ") else (wanted, "")
            if result != wanted:
                problems += [line, f"  release {release.commit}:", *wanted, "  this build:", *result, errors[-500:]]
    check(not problems, "\n" + "\n".join(problems))
