"""What the generators share: reading C sources, and writing Markdown. Each generator yields the blocks of its page."""

import ast
import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
STRING = r'"(?:\\.|[^"\\])*"'


def expanded(name):
    """A source file without comments, with its own macros expanded and with adjacent strings joined."""
    text = re.sub(r"^#include .*", "", (ROOT / name).read_text(), flags=re.M)
    text = subprocess.check_output(["gcc", "-E", "-P", "-x", "c", "-"], input=text, text=True)
    text = text.replace("'\"'", "0")  # This character constant would begin a string.
    return re.sub(rf"{STRING}(\s*{STRING})*", lambda m: f'"{"".join(s[1:-1] for s in re.findall(STRING, m[0]))}"', text)


def strings(code):
    return [ast.literal_eval(literal) for literal in re.findall(STRING, code)]


def prose(text):
    """Plain text as Markdown. What is already between backticks stays code."""
    parts = " ".join(text.split()).split("`")
    parts[::2] = [re.sub(r"[*\\]|\b_|\](?=\()", r"\\\g<0>", part).replace("<", "&lt;") for part in parts[::2]]
    return "`".join(parts)


def table(head, rows):
    lines = [head, ["---"] * len(head), *rows]
    return "\n".join("| " + " | ".join(str(cell).replace("|", r"\|") for cell in line) + " |" for line in lines)
