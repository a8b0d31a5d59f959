"""The checks fail when a struct grows, a constant changes, a metric or flag is renamed, or a command asks a question.

test_compat.py BUILD_DIR"""

import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / "integration"), str(TESTS)]

import abi
import interface
import scripts
from cluster import TestFailure
from release import RELEASES, ROOT, Build
from session import Session, Step

RELEASE = RELEASES["a24dc40"]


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
        paths = ["-iquote", ROOT, "-iquote", self.build.folder, f"-I{headers}", "-D_GNU_SOURCE", '-DCAIRN_VERSION=""']
        sources = (ROOT / "client/src").rglob("*.c")
        subprocess.run(
            ["cc", "-g", "-shared", "-fPIC", "-fvisibility=hidden", *paths, *sources, "-o", library], check=True
        )
        report = abi.differences(RELEASE, library)
        released = structs & set(re.findall(r"<class-decl name='(\w+)'", abi.recorded(RELEASE)))
        self.assertLessEqual({"cairn_message", "cairn_record", "cairn_topic_info", "cairn_node_info"}, released)
        self.assertEqual(set(re.findall(r"'struct (\w+)'.* changed:\n +type size changed", report)), released)

    def test_a_constant_changes(self):
        self.build.headers = self.changed(self.build.headers, b"CAIRN_ERR_TIMEOUT = ", b"CAIRN_ERR_TIMEOUT = 1000 + ")
        with self.assertRaisesRegex(TestFailure, "constant CAIRN_ERR_TIMEOUT"):
            interface.verify(RELEASE, self.build)

    def test_a_flag_is_renamed(self):
        self.build.cairn = self.changed(self.build.cairn, b"if-missing\0", b"if-lacking\0")
        with self.assertRaisesRegex(TestFailure, "flag topic create --if-missing"):
            interface.verify(RELEASE, self.build)

    def test_a_metric_is_renamed(self):
        self.build.cairnd = self.changed(self.build.cairnd, b"process_cpu_seconds_total", b"process_cpu_elapsed_total")
        wanted = interface.Recorded(RELEASE)
        with Session(RELEASE, self.build) as session:
            session.begin()
            step = Step("? metrics /metrics")
            problem = wanted.missing(step.line, interface.lines_of(step, session.run(step)))
        self.assertIn("process_cpu_seconds_total counter", problem)
        self.assertNotIn("process_resident_memory_bytes", problem)

    def test_a_question_is_noticed(self):
        step = "cairn topic delete lines --json | field deleted"
        recorded = dict(scripts.steps_of(RELEASE))["$ " + step]
        with Session(RELEASE, self.build) as session:
            session.begin()
            session.run(Step("cairn topic create lines -p 1 && echo 'confirm = true' >careful"))
            asking = scripts.run_step(session, "CAIRN_PROFILE=./careful " + step)[0]
            self.assertEqual(asking, ["    [asks]", "    [status 1]"])
            self.assertEqual(scripts.run_step(session, step)[0], recorded)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1], warnings=False)
