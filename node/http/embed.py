#!/usr/bin/env python3
"""Writes the table of the files that a node serves (files.h): the folder console, and the pages of deploy/site.

    embed.py VERSION OUTPUT.c
"""
import hashlib
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "deploy/site"))
import render  # noqa: E402

TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".json": "application/json",
         ".svg": "image/svg+xml"}
ESCAPED = [chr(b) if 32 <= b < 127 and chr(b) not in '"\\?' else "\\%03o" % b for b in range(256)]


def row(path, data):
    kind = TYPES[pathlib.PurePath(path).suffix or ".html"]
    text = "".join('\n     "%s"' % "".join(ESCAPED[b] for b in line) for line in data.splitlines(keepends=True))
    etag = hashlib.sha256(data).hexdigest()[:16]
    return '    {"%s", "%s; charset=utf-8", "\\"%s\\"", ""%s,\n     %d},\n' % (path, kind, etag, text, len(data))


def shrink(path):
    """Removes indentation, and the blanks around operators that no text for people has. Comment lines are emptied, not
    removed, so that a browser's line numbers match the source."""
    data = re.sub(rb"(?m)^ *(//.*)?", b"", path.read_bytes())
    return re.sub(rb" (=>|===|!==|&&|\|\||\?\?) ", rb"\1", data) if path.suffix == ".js" else data


def console_files():
    console = HERE / "console"
    return {"/%s" % p.relative_to(console): shrink(p) for p in console.rglob("*") if p.suffix in TYPES}


def main():
    version, output = sys.argv[1:]
    files = console_files()
    preloads = "".join('<link rel="modulepreload" href="%s">\n' % path[1:] for path in sorted(files) if path.endswith(".js"))
    files["/index.html"] = files["/index.html"].replace(b"<!-- modulepreload -->\n", preloads.encode())
    files.update({path: text.encode() for path, text in render.site(version).items()})
    pathlib.Path(output).write_text('/* Made by node/http/embed.py. */\n#include "node/http/files.h"\n\n'
                                    "const struct http_file http_built_in_files[] = {\n%s    {0},\n};\n" %
                                    "".join(row(*file) for file in sorted(files.items())))


if __name__ == "__main__":
    main()
