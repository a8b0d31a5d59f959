"""Each linter rejects a bad new file, old files stay exempt when they move, and the list cannot grow."""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import exempt

RUN = Path(__file__).with_name("run")
BAD_SHELL = "#!/bin/sh\nrm $1\n"
PROJECT = """cmake_minimum_required(VERSION 4.4)
project(p C)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
add_custom_command(OUTPUT divisor.h COMMAND cp ../../divisor.txt divisor.h DEPENDS divisor.txt)
add_library(p new.c divisor.h)
target_compile_options(p PRIVATE -DFLAG=1 -I${PROJECT_BINARY_DIR})
"""


class Lint(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.git("init")
        self.write("old.sh", BAD_SHELL)
        self.commit()
        self.heading = f"# at {self.git('rev-parse', 'HEAD')}"
        self.write(exempt.LIST, self.heading + "old.sh\n")
        self.commit()

    def git(self, *words):
        return exempt.git(self.root, "-c", "user.name=test", "-c", "user.email=test@example.org", *words)

    def commit(self):
        self.git("add", ".")
        self.git("commit", "--no-gpg-sign", "-m", "step")

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def lint(self, status, *options):
        done = subprocess.run(
            [sys.executable, "-B", RUN, "--root", self.root, "--base=", *options], capture_output=True, text=True
        )
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout

    def test_each_linter_reports_a_new_file(self):
        command = {"directory": str(self.root), "file": "new.c", "command": "cc -c new.c"}
        self.write("build/release/compile_commands.json", json.dumps([command]))
        self.write("new.c", "int f(void) { int *p = 0; return *p; }\n")
        self.write("new.py", "import os\n\n\ndef f(x):\n    return x\n")
        self.write("tests/untyped.py", "def f(x):\n    return x\n")
        self.write("script", BAD_SHELL)
        self.write("new.js", "missing();\n")
        self.write("New.java", "import java.util.List;\n\nclass New {}\n")
        self.write("new.go", "package  main\n")
        output = self.lint(1)
        self.assertIn("UnusedImports", output)
        self.assertIn("+package main", output)
        for finding in "clang-format-violations", "NullDereference", "F401", "no-untyped-def", "SC2086", "no-undef":
            self.assertIn(finding, output)
        self.assertNotIn("untyped.py:", output)
        self.assertNotIn("old.sh", output)

    def test_a_pass_is_remembered_until_a_header_changes(self):
        command = {"directory": str(self.root), "file": str(self.root / "new.c"), "command": "cc -c new.c"}
        self.write("build/release/compile_commands.json", json.dumps([command]))
        self.write("new.c", '#include "outer.h"\n\nint f(int n)\n{\n    return n / DIVISOR;\n}\n')
        self.write("outer.h", '#include "inner.def"\n')
        self.write("inner.def", f"#define DIVISOR 1 /* {self.root} */\n")
        self.assertIn("3 checks", self.lint(0))
        self.assertIn("1 checks", self.lint(0))
        self.write("inner.def", "#define DIVISOR 0\n")
        for _ in range(2):
            self.assertIn("DivideZero", self.lint(1))
        self.lint(0, "--format-only")

    def test_only_what_differs_from_the_base_commit_is_checked(self):
        preset = {"name": "release", "generator": "Ninja", "binaryDir": "build/release"}
        self.write("CMakePresets.json", json.dumps({"version": 3, "configurePresets": [preset]}))
        self.write("CMakeLists.txt", PROJECT)
        for name in ".clang-tidy", "tests/lint/tidy.py":
            self.write(name, (RUN.parents[2] / name).read_text())
        self.write("divisor.txt", f"#define DIVISOR 1 /* {self.root} */\n")
        self.write("new.c", '#include "divisor.h"\n\nint f(int n)\n{\n    return n / DIVISOR / FLAG;\n}\n')
        self.commit()

        def lint(status, base="HEAD"):
            for command in ["cmake", "--preset=release"], ["ninja", "-C", "build/release", "divisor.h"]:
                subprocess.run(command, cwd=self.root, check=True, stdout=subprocess.DEVNULL)
            return self.lint(status, "--base", base, self.root / "new.c")

        self.assertIn("checking 0 of 1", lint(0))
        self.write("CMakeLists.txt", PROJECT.replace("FLAG=1", "FLAG=0"))
        self.assertIn("DivideZero", lint(1))
        self.write("CMakeLists.txt", PROJECT)
        self.write(".clang-tidy", "Checks: -*\n")
        self.git("add", ".clang-tidy")
        self.git("commit", "--no-gpg-sign", "-m", "other settings")
        self.assertIn("checking 1 of 1", lint(0))
        self.write("divisor.txt", "#define DIVISOR 0\n")
        self.assertIn("DivideZero", lint(1, "HEAD~"))
        self.assertRegex(lint(1, "no-such-commit"), "(?s)checks all files.*DivideZero")

    def test_the_list_follows_a_move(self):
        self.git("mv", "old.sh", "moved.sh")
        self.assertIn("--update-exempt", self.lint(1))
        self.lint(0, "--update-exempt")
        self.commit()
        self.lint(0)
        self.assertEqual(exempt.read(self.root), {"moved.sh": "old.sh"})

    def test_a_new_file_cannot_be_listed(self):
        self.write("new.sh", BAD_SHELL)
        self.write(exempt.LIST, self.heading + "new.sh\nold.sh\n")
        self.assertIn("can only shrink", self.lint(1))
        self.write(exempt.LIST, self.heading + "new.sh\told.sh\nold.sh\n")
        self.assertIn("same original", self.lint(1))

    def test_an_entry_cannot_return(self):
        for entries in "", "old.sh\n":
            self.write(exempt.LIST, self.heading + entries)
            self.commit()
        self.assertIn("can only shrink", self.lint(1))


if __name__ == "__main__":
    unittest.main()
