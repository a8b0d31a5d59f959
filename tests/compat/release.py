"""The releases, their recorded fixtures, and builds of them."""

import argparse
import fcntl
import subprocess
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
# Releases up to 0.8.0 rely on {0} clearing a whole union, and crash if GCC 15 or later builds them without the flag.
WITH_NEWER_COMPILER = ["-DCMAKE_C_FLAGS=-fzero-init-padding-bits=unions", "-DCAIRN_WERROR=OFF"]


class Build:
    def __init__(self, folder, source=ROOT):
        self.folder = Path(folder).resolve()
        self.cairnd = str(self.folder / "node/cairnd")
        self.cairn = str(self.folder / "client/cairn")
        self.library = self.folder / "client/libcairn.so.0"
        self.source = source
        self.headers = source / "client/include"
        self.is_release = source != ROOT


class Release:
    def __init__(self, commit):
        self.commit = commit
        self.folder = HERE / "releases" / commit

    def lines(self, name):
        """The lines of a fixture, without comments and blank lines."""
        lines = (self.folder / name).read_text().replace("\\\n", "").splitlines()
        return [line for line in lines if line.strip() and not line.startswith("#")]

    def section(self, name):
        """The lines of session.txt below [name]."""
        found, inside = [], False
        for line in self.lines("session.txt"):
            if line.startswith("["):
                inside = line == f"[{name}]"
            elif inside:
                found.append(line)
        return found

    def settings(self, name):
        return dict(line.split("=", 1) for line in self.section(name))

    def make(self, source, targets, *options):
        """Exports the release from git to `source`, builds the targets, and returns the build directory. It has the
        flags and the depth of build/release, so ccache shares the objects of unchanged files."""
        folder = source / "build/released"
        source.mkdir(parents=True, exist_ok=True)
        with open(source / "lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            archive = subprocess.check_output(["git", "-C", ROOT, "archive", self.commit])
            subprocess.run(["tar", "-x", "-C", source], input=archive, check=True)
            configure = ["cmake", "--preset=release", "-B", folder, "--log-level=ERROR", "--no-warn-unused-cli"]
            configure += WITH_NEWER_COMPILER
            if not (folder / "build.ninja").exists():
                subprocess.run([*configure, "-DCAIRN_CCACHE=ON", *options], cwd=source, check=True)
            subprocess.run(["ninja", "-C", folder, "--quiet", *targets], check=True)
        return folder

    def build(self):
        """Builds the release's programs and library in build/releases."""
        source = ROOT / "build/releases" / self.commit
        return Build(self.make(source, ["cairnd", "cairn_cli", "cairn_shared"], "-DCAIRN_TESTS=OFF"), source)


RELEASES = {path.name: Release(path.name) for path in sorted((HERE / "releases").iterdir())}
LAST_RELEASE = RELEASES["a0185dcd"]  # Of the others, only the data is checked.


def builds_to_upgrade(description):
    """The build of 0.8.0 and the new one, as the command line of a test names them."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("new", type=Build, metavar="BUILD")
    parser.add_argument("--old", type=Build, metavar="BUILD", help="a build of 0.8.0 (built from git)")
    args = parser.parse_args()
    return args.old or Release("a0185dcd").build(), args.new
