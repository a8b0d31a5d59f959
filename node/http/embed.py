#!/usr/bin/env python3
"""Writes the table of the files that a node serves (files.h): the folder console, and the manual that MkDocs has built.

    embed.py MANUAL_DIR OUTPUT.c
"""
import hashlib
import pathlib
import re
import shutil
import sys
import zlib

HERE = pathlib.Path(__file__).resolve().parent
TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".json": "application/json",
         ".svg": "image/svg+xml", ".png": "image/png"}
TOKEN = re.compile(r"""'(\\.|[^'\\])*'|"(\\.|[^"\\])*"|//.*|[\w$]+|[\s\S]""")
REGEX = re.compile(r"//.*|/(\\.|\[(\\.|[^]\\])*]|[^/\\])+/\w*")
TEMPLATE_TEXT = re.compile(r"(?s).(\\.|[^\\])*?(`|\$\{)")  # from ` or } to the next ` or ${
NEEDS_BLANK = re.compile(r"[\w$]{2}|\+\+|--|//|\d\.|\?\.")


def row(path, data, folder):
    kind = TYPES[pathlib.PurePath(path).suffix or ".html"]
    kind += "" if kind == "image/png" else "; charset=utf-8"
    packed = zlib.compress(data, 9)
    etag = hashlib.sha256(data).hexdigest()[:16]
    (folder / etag).write_bytes(packed)  # Named after its content, because ccache does not follow #embed.
    text = ' (const char *)(const unsigned char[]){\n#embed "%s/%s"\n     }' % (folder.name, etag)
    return '    {"%s", "%s", "\\"%s\\"",%s,\n     %d, %d},\n' % (path, kind, etag, text, len(packed), len(data))


def shrink_script(source):
    """Removes the blanks that separate no tokens. Strings, regular expressions and the text of templates stay as they are."""
    out, closers, at = [], [], 0  # closers: for each open brace, whether a template goes on after it
    while at < len(source):
        char = source[at]
        if char == "`" or (char == "}" and closers.pop()):
            token = TEMPLATE_TEXT.match(source, at).group()
        else:
            before = next((t for t in reversed(out) if not t.isspace()), "(")
            is_regex = char == "/" and (before[-1] in "(,=:[!&|?{;>" or before == "return")
            token = (REGEX if is_regex else TOKEN).match(source, at).group()
        if token.endswith("{"):
            closers.append(token != "{")
        at += len(token)
        if token != " " or NEEDS_BLANK.fullmatch(out[-1][-1] + source[at]):
            out.append(token)
    return "".join(out)


def shrink(path):
    """Removes indentation, comment lines and needless blanks. Lines stay, so that a browser's line numbers match the source."""
    text = re.sub(r"(?m)^ *(//.*)?", "", path.read_text(encoding="utf-8"))
    if path.suffix == ".js":
        text = shrink_script(text)
    elif path.suffix == ".css":
        text = re.sub(r" ?([{}]) ?|([:;,]) ", r"\1\2", text)
    return text.encode()


def console_files():
    console = HERE / "console"
    return {"/%s" % p.relative_to(console): shrink(p) for p in console.rglob("*") if p.suffix in TYPES}


def manual_files(folder):
    """A page has its address without .html. Those at /docs and for any unknown address need absolute links."""
    files = {}
    for path in filter(pathlib.Path.is_file, folder.rglob("*")):
        name, data = str(path.relative_to(folder)).removesuffix(".html"), path.read_bytes()
        if name in ("index", "404"):
            data = re.sub(rb'( (?:href|src)=")(?!#|\w+:)(?:\.?/)?', rb"\1/docs/", data)
        files["/docs/" + name] = data.replace(b"<!-- console -->", b'<a href="/">Console</a>')
    return files


def main():
    manual, output = sys.argv[1:]
    files = console_files()
    preloads = "".join('<link rel="modulepreload" href="%s">\n' % path[1:] for path in sorted(files) if path.endswith(".js"))
    files["/index.html"] = files["/index.html"].replace(b"<!-- modulepreload -->\n", preloads.encode())
    files.update(manual_files(pathlib.Path(manual)))
    folder = pathlib.Path(output).with_suffix("")
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    pathlib.Path(output).write_text('/* Made by node/http/embed.py. */\n#include "node/http/files.h"\n\n'
                                    "const struct http_file http_built_in_files[] = {\n%s    {0},\n};\n" %
                                    "".join(row(*file, folder) for file in sorted(files.items())))


if __name__ == "__main__":
    main()
