"""stages.py in a repository of its own."""

import contextlib
import json
import re
import tempfile
import unittest
from pathlib import Path

import stages

ROOT = Path(__file__).resolve().parents[1]
TRIED = ["simulator", "buckets", "clients"]


def edit(name):
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    with open(name, "a") as f:
        f.write("changed\n")


def commit(name):
    edit(name)
    stages.git("add", ".")
    stages.git("-c", "user.name=test", "-c", "user.email=test@localhost", "commit", "--no-gpg-sign", "-m", name)
    return stages.source()


class Stages(unittest.TestCase):
    def setUp(self):
        self.results = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        stages.git("init")
        self.first = commit("raft/wal/wal.c")
        for stage in TRIED:
            self.record(stage, self.first)

    def record(self, stage, *sources, verdict="passed"):
        lines = [json.dumps({"name": source, "verdict": verdict, "source": source}) for source in sources]
        (self.results / f"{stage}.jsonl").write_text("\n".join(lines))
        return stages.record(self.results, stage)

    def choose(self, since=""):
        return stages.choose(self.results, since, *TRIED).split()

    def test_stages_follow_the_changed_folders(self):
        commit("raft/wal/README.md")
        self.assertEqual(self.choose(), [])
        edit("raft/wal/wal.c")
        self.assertEqual(self.choose(), ["simulator"])
        edit("node/shard/tier/untracked.c")
        self.assertEqual(self.choose(), TRIED)

    def test_a_chosen_stage_begins_anew(self):
        commit("tests/s3/run")
        self.assertEqual(self.choose(), ["buckets"])
        self.assertEqual(sorted(path.stem for path in self.results.iterdir()), ["clients", "simulator"])

    def test_a_stage_that_never_passed_is_chosen(self):
        self.assertEqual(stages.choose(self.results, "", "jepsen"), "jepsen")
        self.assertEqual(stages.choose(self.results, "HEAD", "jepsen"), "")
        self.assertRegex(stages.status("", "jepsen"), "jepsen +no commit")

    def test_an_unknown_commit_is_an_error(self):
        with self.assertRaisesRegex(SystemExit, "no-such-commit"):
            self.choose("no-such-commit")

    def test_only_a_complete_run_counts_for_a_commit(self):
        second = commit("tests/s3/run")
        self.assertIn("skipped", self.record("buckets", second, verdict="skipped"))
        self.record("buckets", self.first, second)
        edit("tests/s3/run")
        self.assertIn("uncommitted", self.record("buckets", second))
        self.assertRegex(stages.status("", "buckets"), f"buckets +{self.first[:8]} .* tests/s3$")
        third = commit("tests/s3/run")
        self.record("buckets", third)
        self.assertRegex(stages.status("", "buckets"), f"buckets +{third[:8]} .* nothing$")

    def test_the_table_matches_the_project(self):
        listed = re.search(r"full_stages=\((.*?)\)", (ROOT / "tests/run").read_text(), re.DOTALL)[1].split()
        self.assertEqual(list(stages.PATHS), listed)
        for path in set(" ".join([*stages.PATHS.values(), stages.OF_ALL_STAGES]).split()) - {"."}:
            self.assertTrue(any(ROOT.glob(path)), path)


if __name__ == "__main__":
    unittest.main()
