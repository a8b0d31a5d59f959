"""Makes the pages of the C API from the headers of libcairn."""

import re
from pathlib import Path

FOLDER = Path(__file__).resolve().parents[2] / "client/include/cairn"
HEADERS = sorted(path for path in FOLDER.glob("*.h") if path.name != "export.h")
PREPROCESSOR = re.compile(r"^#ifdef __cplusplus\n.*\n#endif\n|^#(ifndef .*|define \w+_H|include .*|endif)\n", re.M)
COMMENT_AND_CODE = re.compile(r"^(?:/\*((?s:.*?))\*/\n)?((?:(?!/\*).+\n(?:\n(?= ))?)*)", re.M)


def comment_as_markdown(comment: str) -> str:
    lines: list[str] = []
    was_indented = False
    for line in re.sub(r"^ \* ?", "", comment.strip(), flags=re.M).split("\n"):
        indented = line.startswith("  ")  # an example or a table
        if indented != was_indented and line and lines[-1:] != [""]:
            lines.append("")
        was_indented = indented
        if indented:
            lines.append(line if line.startswith("    ") else "    " + line)
        else:
            escaped = re.sub(r"[*`\\]", r"\\\g<0>", line).replace("<", "&lt;")
            lines.append(re.sub(r"@(\w+)|\b((?:cairn|CAIRN)_\w+)", r"`\1\2`", escaped))
    return "\n".join(lines)


def page(header: Path) -> str:
    """Comments at the left margin become text. The declarations below each become a heading and a block of code."""
    parts = ["# cairn/" + header.name]
    for comment, code in COMMENT_AND_CODE.findall(PREPROCESSOR.sub("\n", header.read_text(encoding="utf-8"))):
        names = re.findall(r"^(?:struct|enum) cairn_\w+(?= \{)", code, re.M)
        names += re.findall(r"^CAIRN_API [^(]*\b(cairn_\w+)\(", code, re.M)
        if names:
            parts.append("## " + ", ".join(names))
        if code:
            code = re.sub(r"^CAIRN_API ([^;]*;)", lambda m: m[1].replace("\n" + " " * 10, "\n"), code, flags=re.M)
            parts.append(f"```c\n{code}```")
        if comment and not comment.startswith(" ----"):
            parts.append(comment_as_markdown(comment))
    return "\n\n".join(parts)


def summary(header: Path) -> str:
    """The first sentence of its page."""
    return " ".join(re.split(r"[.:]\s", page(header).split("\n\n", 1)[1])[0].split())
