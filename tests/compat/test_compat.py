"""The checks fail when a struct grows, a constant changes, a metric or flag is renamed, or a command asks a question.
An exception to a release's tests exempts only what it names.

test_compat.py BUILD_DIR"""

import os
import re
import runpy
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "integration"), str(TESTS)]

import abi
import expected
import interface
import previous
import scripts
from cluster import TestFailure
from release import LAST_RELEASE, ROOT, Build
from session import Session, Step


class Breaks(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.build = Build(sys.argv[1])

    def changed(self, original, old, new):
        """A copy of a file or directory, in which one text is replaced."""
        copy = self.folder / Path(original).name
        (shutil.copytree if Path(original).is_dir() else shutil.copy)(original, copy)
        files = [path for path in [copy, *copy.rglob("*")] if path.is_file() and old in path.read_bytes()]
        self.assertTrue(files)
        for path in files:
            path.write_bytes(path.read_bytes().replace(old, new))
        return copy

    def test_any_struct_grows(self):
        """The library is compiled again, with one more member in each public struct."""
        headers = self.folder / "include"
        shutil.copytree(self.build.headers, headers)
        structs = set()
        for path in headers.glob("cairn/*.h"):
            structs |= set(re.findall(r"(?m)^struct (\w+) \{$", path.read_text()))
            path.write_text(re.sub(r"(?ms)^(struct \w+ \{$.*?)^\};", r"\1 long more; };", path.read_text()))
        library = self.folder / "libcairn.so.0"
        paths = ["-iquote", ROOT, "-iquote", self.build.folder, f"-I{headers}", "-D_GNU_SOURCE"]
        sources = (ROOT / "client/src").rglob("*.c")
        subprocess.run(
            ["cc", "-g", "-shared", "-fPIC", "-fvisibility=hidden", *paths, *sources, "-o", library], check=True
        )
        report = abi.differences(LAST_RELEASE, library)
        released = structs & set(re.findall(r"<class-decl name='(\w+)'", abi.recorded(LAST_RELEASE)))
        self.assertLessEqual({"cairn_message", "cairn_record", "cairn_topic_info", "cairn_node_info"}, released)
        self.assertEqual(set(re.findall(r"'struct (\w+)'.* changed:\n +type size changed", report)), released)

    def test_a_constant_changes(self):
        self.build.headers = self.changed(self.build.headers, b"CAIRN_ERR_TIMEOUT = ", b"CAIRN_ERR_TIMEOUT = 1000 + ")
        with self.assertRaisesRegex(TestFailure, "constant CAIRN_ERR_TIMEOUT"):
            interface.verify(LAST_RELEASE, self.build)

    def test_a_flag_is_renamed(self):
        self.build.cairn = self.changed(self.build.cairn, b"if-missing\0", b"if-lacking\0")
        with self.assertRaisesRegex(TestFailure, "flag topic create --if-missing"):
            interface.verify(LAST_RELEASE, self.build)

    def test_a_metric_is_renamed(self):
        self.build.cairnd = self.changed(self.build.cairnd, b"process_cpu_seconds_total", b"process_cpu_elapsed_total")
        wanted = interface.Recorded(LAST_RELEASE)
        with Session(LAST_RELEASE, self.build) as session:
            session.begin()
            step = Step("? metrics /metrics")
            problem = wanted.missing(step.line, interface.lines_of(step, session.run(step)))
        self.assertIn("process_cpu_seconds_total counter", problem)
        self.assertNotIn("process_resident_memory_bytes", problem)

    def test_a_question_is_noticed(self):
        step = "cairn topic delete lines --json | field deleted"
        recorded = dict(scripts.steps_of(LAST_RELEASE))["$ " + step.replace("--json", "--yes --json")]
        with Session(LAST_RELEASE, self.build) as session:
            session.begin()
            session.run(Step("cairn topic create lines -p 1 && echo 'confirm = true' >careful"))
            asking = scripts.run_step(session, "CAIRN_PROFILE=./careful " + step)[0]
            self.assertEqual(asking, ["    [asks]", "    [status 1]"])
            self.assertEqual(scripts.run_step(session, step)[0], recorded)


class Exceptions(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.dict(os.environ, CAIRN_EXCEPTIONS_USED=str(self.folder)))

    def entries(self, *lines):
        return previous.parse([part for line in lines for part in (line, "  internal: a reason")])

    def test_only_the_listed_failure_is_exempt(self):
        script = self.folder / "old.py"
        script.write_text("import sys\nfor word in sys.argv[1:3]:\n    int(\n        word)\nint(sys.argv[3])\n")
        previous.exempt(self.folder, self.entries("old old.py:3 'listed'"))
        for words, status in {"listed 1 1": 0, "listed other 1": 1, "listed 1 listed": 1}.items():
            done = subprocess.run([sys.executable, script, *words.split()], capture_output=True, check=False)
            self.assertEqual(done.returncode, status, words)
        self.assertTrue((self.folder / "0").exists())

    def test_code_runs_before_a_statement_that_must_still_pass(self):
        script = self.folder / "old.py"
        script.write_text("import sys\nword = sys.argv[1]\nint(\n    word)\n")
        previous.exempt(self.folder, self.entries("old old.py:3 first: word = word.removeprefix('new')"))
        for word, status in {"new1": 0, "other1": 1}.items():
            done = subprocess.run([sys.executable, script, word], capture_output=True, check=False)
            self.assertEqual(done.returncode, status, word)
        self.assertTrue((self.folder / "0").exists())

    def test_only_the_listed_line_of_the_manual_is_exempt(self):
        differs = expected.lines(runpy.run_path(TESTS / "docs/run_site.py")["differs"], {0: "listed"})
        self.assertIsNone(differs("first\nnew\nlast", "first\nlisted\nlast", False))
        self.assertEqual(differs("first\nnew\nother", "first\nlisted\nlast", False), "last")

    def test_lines_may_follow_the_listed_line_of_the_manual(self):
        differs = expected.lines(runpy.run_path(TESTS / "docs/run_site.py")["differs"], {0: "listed"})
        self.assertIsNone(differs("listed", "listed", False))
        self.assertEqual(differs("other\nnew", "other", False), "(the end)")
        self.assertFalse((self.folder / "0").exists())
        self.assertIsNone(differs("listed\nnew", "listed", False))
        self.assertIsNone(differs("listed\nnew\nlast", "listed\nlast", False))
        self.assertTrue((self.folder / "0").exists())

    def test_a_needless_entry_is_reported(self):
        entries = self.entries("a x:1 used", "a x:2 unused", "a|b x:3 undecided", "c x:4 no such test", "b -", "d -")
        expected.note(0)
        self.assertEqual([e.number for e in previous.needless(entries, ["a", "b"], {"a"}, self.folder)], [1, 3, 5])

    def test_an_entry_needs_a_reason(self):
        for lines in (
            ["a x:1 text"],
            ["a x:1 text", "  flaky: often"],
            ["a -", "  corrected: all"],
            ["a x:1", "  internal: y"],
        ):
            self.assertRaises(TestFailure, previous.parse, lines)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], warnings=False)
