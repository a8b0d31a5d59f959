"""The clang-tidy commands for the files that have not passed yet.

A pass is remembered under a hash of the file, the project's headers that it includes, its compiler flags, and the
settings and version of clang-tidy. All checkouts of a user share these results.

A base commit that has passed vouches for the files that have the same hash there."""

import functools
import hashlib
import json
import re
import runpy
import shutil
import subprocess
import tempfile
from pathlib import Path

import exempt

ROOT = Path(__file__).resolve().parents[2]
INCLUDE = re.compile(rb'(?m)^\s*#\s*include\s*["<]([^">]+)[">]')
ONLY_FOR_GCC = re.compile(r" -f(no-ipa-icf|zero-init-padding-bits=\w+)")
# A header is checked as a file of its own, and the compiler has given its warnings already.
OPTIONS = ["--quiet", "--header-filter=^$", "--extra-arg=-w"]
OPTIONS += [f"--extra-arg={word}" for word in ("-Xclang", "-analyzer-config", "-Xclang", "mode=shallow")]


@functools.cache
def scan(path: Path, folders: tuple[Path, ...]) -> tuple[bytes, list[Path]]:
    """The file's hash, and every file in these folders that one of its #include lines can mean."""
    text = path.read_bytes()
    places = [folder / name.decode() for name in INCLUDE.findall(text) for folder in (path.parent, *folders)]
    return hashlib.sha256(text).digest(), [place.resolve() for place in places if place.is_file()]


def inputs_of(name: str, root: Path, build_dir: Path) -> dict[Path, bytes]:
    """The file and all that it includes, each with its hash."""
    hashes, todo = {}, [root / name]
    while todo:
        if (current := todo.pop()) not in hashes:
            hashes[current], included = scan(current, (root, build_dir, root / "client/include"))
            todo += included
    return hashes


def compile_commands(build_dir: Path) -> dict[str, dict[str, str]]:
    database = ONLY_FOR_GCC.sub("", (build_dir / "compile_commands.json").read_text())
    return {entry["file"]: entry for entry in json.loads(database)}


def settings_in(tree: Path) -> bytes:
    program = Path(shutil.which("clang-tidy-22") or __file__).stat()
    options = runpy.run_path(str(tree / "tests/lint/tidy.py"))["OPTIONS"]
    return (tree / ".clang-tidy").read_bytes() + f"{options} {program.st_size} {program.st_mtime}".encode()


def hashes_of(files: list[str], root: Path, build_dir: Path, settings: bytes) -> dict[str, str]:
    entries, hashes = compile_commands(build_dir), {}
    for name in files:
        flags = entries.get(str(root / name), {}).get("command", "")
        flags = flags.replace(str(build_dir), "").replace(str(root), "")
        content = b"".join(inputs_of(name, root, build_dir).values())
        hashes[name] = hashlib.sha256(settings + f"{name} {flags}".encode() + content).hexdigest()[:32]
    return hashes


def hashes_at(commit: str, files: list[str], root: Path) -> dict[str, str]:
    """Configures a copy of the commit for its compiler flags, and generates its headers."""
    with tempfile.TemporaryDirectory() as folder:
        tree = Path(folder).resolve()
        build_dir = tree / "build/release"
        run = functools.partial(subprocess.check_output, cwd=tree, stderr=subprocess.PIPE)
        run(["tar", "-x"], input=run(["git", "-C", root, "archive", commit]))
        run(["cmake", "--preset", "release"])
        targets = run(["ninja", "-C", build_dir, "-t", "targets", "rule", "CUSTOM_COMMAND"], text=True).splitlines()
        if headers := [target for target in targets if target.endswith(".h")]:
            run(["ninja", "-C", build_dir, *headers])
        unchecked = exempt.read(tree)
        checked = [name for name in files if (tree / name).is_file() and name not in unchecked]
        return hashes_of(checked, tree, build_dir, settings_in(tree))


def changed_since(base: str, hashes: dict[str, str], root: Path) -> dict[str, str]:
    try:
        before = hashes_at(base, list(hashes), root)
    except (OSError, subprocess.CalledProcessError) as error:
        cause = error.stderr if isinstance(error, subprocess.CalledProcessError) else error
        print(f'clang-tidy checks all files, because it cannot use the base commit "{base}": {cause!r}')
        return hashes
    changed = {name: digest for name, digest in hashes.items() if digest != before.get(name)}
    print(f"clang-tidy: {len(hashes) - len(changed)} files have the same input as at {base}, which has passed")
    return changed


def commands(files: list[str], root: Path, build_dir: Path, passed: Path, base: str | None) -> list[list[str]]:
    folder = build_dir / "tests/lint"
    folder.mkdir(parents=True, exist_ok=True)
    passed.mkdir(parents=True, exist_ok=True)
    (folder / "compile_commands.json").write_text(json.dumps(list(compile_commands(build_dir).values())))

    hashes = hashes_of(files, root, build_dir, settings_in(ROOT))
    hashes = {name: digest for name, digest in hashes.items() if not (passed / digest).exists()}
    if base and hashes:
        hashes = changed_since(base, hashes, root)
    print(f"clang-tidy: checking {len(hashes)} of {len(files)} files; the others have passed with the same input")
    tidy = ["clang-tidy-22", "-p", str(folder), f"--config-file={ROOT}/.clang-tidy", *OPTIONS]
    names = sorted(hashes, key=lambda name: not name.endswith(".cc"))  # C++ takes longest.
    return [["sh", "-c", '"$@" && touch "$0"', str(passed / hashes[name]), *tidy, name] for name in names]
