"""Runs inside a release's tests: previous.py puts these functions around what the release's exceptions.txt lists."""

import contextlib
import os
from pathlib import Path


def note(number):
    """Records that the entry with this number was needed."""
    Path(os.environ["CAIRN_EXCEPTIONS_USED"], str(number)).touch()


@contextlib.contextmanager
def failure(texts):
    """Lets the test go on after an error that contains one of the texts, which are keyed by their entries' numbers."""
    try:
        yield
    except Exception as error:
        numbers = [number for number, text in texts.items() if text in f"{type(error).__name__}: {error}"]
        if not numbers:
            raise
        note(numbers[0])


def lines(differs, texts):
    """Wraps the manual's comparison of outputs. Where a page's line is one of the texts, commands may print others."""

    def comparison(printed, shown, example):
        for number, text in texts.items():
            relaxed = ["..." if line.strip() == text else line for line in shown.splitlines()]
            if relaxed != shown.splitlines() and differs(printed, shown, example) is not None:
                note(number)
                shown = "\n".join(relaxed)
        return differs(printed, shown, example)

    return comparison
