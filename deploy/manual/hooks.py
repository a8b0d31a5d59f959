"""The hooks that MkDocs calls while it builds the manual. See README.md."""

import html
import json
import os
import re
import runpy
import shutil
from pathlib import Path
from typing import Any

from mkdocs.structure.files import File, Files  # type: ignore
from mkdocs.utils import yaml_load  # type: ignore

HERE = Path(__file__).resolve().parent
SITE = HERE.parent / "site"
C_API = runpy.run_path(str(HERE / "c_api.py"))
FENCE = re.compile(r"^```(\w*).*\n((?s:.*?)^```)$", re.M)
LINK = re.compile(r"\[([^]]*)\]\(([^)#\s:]+)(#[^)]*)?\)")
FOLDER_LIST = re.compile(r'^\[[^]]*\]\((\S+) "list"\)$', re.M)
LIST_ITEM = re.compile(r"(-|\d+\.) ")


def anchor(heading: str, separator: str) -> str:
    """As GitHub makes it, so that a link works in both places."""
    return re.sub(r"[^\w -]", "", html.unescape(heading).lower()).replace(" ", separator)


def title_of(page: Path) -> str:
    return re.findall(r"^# (.*)", page.read_text(encoding="utf-8"), re.M)[0]  # type: ignore[no-any-return]


def on_config(config: Any) -> None:
    text = (SITE / "nav.yml").read_text(encoding="utf-8")
    first = [f"reference/{name}.md" for name in config["extra"]["reference"]]
    others = {f"reference/{path.name}" for path in SITE.glob("reference/*.md")} - set(first)
    config["nav"] = [*yaml_load(text), {"Reference": [page for page in first + sorted(others) if page not in text]}]
    config["mdx_configs"]["toc"] = {"slugify": anchor, "toc_depth": 3}


def on_files(files: Any, config: Any) -> Any:
    kept = [file for file in files if not file.src_path.endswith(".yml")]
    for header in C_API["HEADERS"]:
        kept.append(File(f"c/{header.stem}.md", config["docs_dir"], config["site_dir"], False))
        kept[-1].abs_src_path = str(header)
    return Files(kept)


def table_of(folder: Path, here: Path) -> str:
    if folder == C_API["FOLDER"]:
        rows = [(path, path.name, C_API["summary"](path)) for path in C_API["HEADERS"]]
    else:
        rows = [(path, path.stem, title_of(path)) for path in sorted(folder.glob("*.md"))]
    lines = [f"| [{name}]({os.path.relpath(path, here)}) | {subject} |" for path, name, subject in rows]
    return "\n".join(["| page | subject |", "|---|---|", *lines])


def adapt_prose(text: str, here: Path) -> str:
    def link(match: re.Match[str]) -> str:
        target = (here / match[2]).resolve()
        if target in C_API["HEADERS"]:
            return f"[{match[1]}]({os.path.relpath(SITE / 'c' / target.stem, here)}.md{match[3] or ''})"
        return match[0] if target.is_relative_to(SITE) else match[1]

    text = LINK.sub(link, FOLDER_LIST.sub(lambda m: table_of((here / m[1]).resolve(), here), text))
    lines = [""]
    in_list = False
    for line in text.split("\n"):
        if LIST_ITEM.match(line) and not in_list:
            lines.append("")  # Unlike GitHub, Python-Markdown needs an empty line before a list.
        in_list = bool(LIST_ITEM.match(line)) or (in_list and line != "")
        lines.append(line)
    return "\n".join(lines[1:])


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    source = Path(page.file.abs_src_path)
    if source.suffix == ".h":
        page.title = "cairn/" + source.name
        markdown = C_API["page"](source)
    # The words after a block's language are for the tests, and Python-Markdown does not accept them.
    parts = FENCE.split(markdown)
    blocks = [f"```{language}\n{code}" for language, code in zip(parts[1::3], parts[2::3], strict=True)]
    prose = [adapt_prose(text, source.parent) for text in parts[::3]]
    return "".join(text + block for text, block in zip(prose, [*blocks, ""], strict=True))


def on_page_content(content: str, **_: Any) -> str:
    content = re.sub(r"<td>.*</td>", lambda cell: cell[0].replace("\\|", "|"), content)
    # Whatever may scroll sideways must be reachable with the keyboard.
    return re.sub(r"<(pre|table|p(?=><img))>", r'<\1 tabindex="0">', content).replace("<th></th>", "<td></td>")


def shrink_search_index(site: Path) -> None:
    """MkDocs indexes each page as a whole, and again by section. Keep {page: [[anchor, heading, text], ...]}."""
    entries = json.loads((site / "search/search_index.json").read_text(encoding="utf-8"))["docs"]
    shutil.rmtree(site / "search")
    pages: dict[str, list[list[str]]] = {}
    for entry in entries:
        page, _, name = entry["location"].partition("#")
        if name:
            title, text = (" ".join(entry[key].split()) for key in ("title", "text"))
            pages.setdefault(page, []).append([name, title, text])
    (site / "search.json").write_text(json.dumps(pages, separators=(",", ":"), sort_keys=True), encoding="utf-8")


def on_post_build(config: Any) -> None:
    site = Path(config["site_dir"])
    shrink_search_index(site)
    shutil.copy(HERE.parents[1] / "node/http/console/icon.svg", site)
    for sitemap in site.glob("sitemap.xml*"):  # It is empty without a public address, and has the time of the build.
        sitemap.unlink()
