"""results.py and repeat with real ctest runs, and the time limits that leave out waiting for a core."""

import json
import os
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from cairntest import Deadline, TestFailure, wait_until, waiting

TESTS = """
add_test(unselected false)
add_test(passes sh -c "timeout 0.3 yes > /dev/null; echo ran >> passes.runs; echo 'skipped: one part'")
add_test(skips sh -c "echo 'skipped: needs root'; exit 77")
add_test(fails_at_first sh -c "echo ' 1/1 Test #4: fails_at_first ... Passed'; echo the cause; test -e mended")
add_test(waits sh -c "touch waiting; test -e mended || sleep 120")
add_test(fails_once sh -c "echo ran >> once.runs; test `wc -l < once.runs` != 2")
add_test(needs_pause sh -c "trap 'exit 0' CONT; while :; do sleep 0.1; done")
add_test(linter sh -c "ulimit -t 1; yes > /dev/null; true")
set_tests_properties(linter PROPERTIES LABELS lint)
add_test(missing /no/such/program)
set_tests_properties(skips PROPERTIES SKIP_RETURN_CODE 77)
set_tests_properties(passes skips fails_at_first waits PROPERTIES LABELS chosen)
foreach(name a b c)
    add_test(alone_${name} sh -c "mkdir cluster && sleep 0.2 && rmdir cluster")
endforeach()
set_tests_properties(alone_a alone_b PROPERTIES PROCESSORS 2)
set_tests_properties(alone_c PROPERTIES RUN_SERIAL ON)
add_test(slow_cluster sleep 100)
add_test(slow_blocked sh -c "sleep 1000; true")
add_test(slow_spinning sh -c "exec yes > /dev/null")
set_tests_properties(slow_cluster PROPERTIES TIMEOUT 1)
set_tests_properties(slow_blocked slow_spinning PROPERTIES TIMEOUT 1 LABELS unit)
"""


class Results(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.folder / "CTestTestfile.cmake").write_text(TESTS)
        self.program = [sys.executable, "-B", Path(__file__).with_name("results.py")]

    def start(self, source, *selection):
        command = [*self.program, "run", self.folder / "results", "stage", source, self.folder, "1", *selection]
        return subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)

    def summary(self, source, status):
        command = [*self.program, "summary", self.folder / "results", source, f"stage:{status}:1"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        return done.returncode, done.stdout.rpartition("\nstage ")[2].splitlines()[1:]

    def test_a_killed_run_continues(self):
        first = self.start("a", "-L", "chosen")
        journal = self.folder / "results/stage.jsonl"
        wait_until("the last test runs", (self.folder / "waiting").exists, 120)
        wait_until("the others are recorded", lambda: len(journal.read_text().splitlines()) == 4 + 3, 120)
        os.killpg(first.pid, signal.SIGKILL)
        first.wait()
        self.assertEqual(self.summary("a", 0)[1][-1], "1 passed, 2 failed, 2 skipped")
        self.assertIn("the cause", (self.folder / "results/stage/fails_at_first.log").read_text())

        (self.folder / "mended").touch()
        self.assertEqual(self.start("b", "-L", "chosen").wait(), 0)
        self.assertEqual((self.folder / "passes.runs").read_text(), "ran\n")
        expected = [
            "skipped in stage: passes: one part",
            "skipped in stage: skips: needs root",
            "1 of these results are from an earlier state of the source; --restart discards them",
            "3 passed, 0 failed, 2 skipped",
        ]
        self.assertEqual(self.summary("b", 0), (0, expected))

    def test_nothing_is_left(self):
        for _ in range(2):
            self.assertEqual(self.start("a", "-R", "passes").wait(), 0)
        self.assertEqual((self.folder / "passes.runs").read_text(), "ran\n")

    def test_costs_are_recorded(self):
        self.assertEqual(self.start("a", "-R", "passes").wait(), 0)
        result = json.loads((self.folder / "results/stage.jsonl").read_text().splitlines()[-1])
        self.assertGreaterEqual(result["seconds"], 0.3)
        self.assertGreater(result["cpu_seconds"], 0)

    def test_each_step_has_its_times(self):
        (self.folder / "results").mkdir()
        (self.folder / "results/stage.times").write_text("compiling 30,1 50,5 9,4\n")
        self.assertEqual(self.start("a", "-R", "linter").wait(), 0)
        command = [*self.program, "summary", self.folder / "results", "a", "stage:0:1"]
        heading, row = subprocess.check_output(command, text=True).splitlines()[:2]
        self.assertRegex(heading, "installing +configuring +compiling +linking +linting +testing$")
        self.assertRegex(row, r"^stage +- +- +30 / +60 +- +\d+ / +[1-9] +\d+ / +\d+$")

    def test_heavy_tests_take_turns(self):
        self.assertEqual(self.start("a", "-R", "alone").wait(), 0)

    def test_tests_that_never_end_fail(self):
        self.assertEqual(self.start("a", "-R", "slow").wait(), 1)
        self.assertEqual(self.summary("a", 1)[1][-1], "0 passed, 3 failed, 0 skipped")

    def test_the_limit_counts_blocking_and_computing(self):
        for script, status, says in [
            ("sleep 1000; true", 1, "the test hangs"),
            ("exec yes > /dev/null", 128 + signal.SIGXCPU, "CPU time limit exceeded"),
            ("exit 77", 77, ""),
        ]:
            command = [*self.program, "limited", "4", "sh", "-c", "ulimit -c 0; " + script]
            done = subprocess.run(command, capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, status)
            self.assertIn(says, done.stdout)

    def test_a_missing_program_fails(self):
        self.assertEqual(self.start("a", "-R", "missing").wait(), 1)
        self.assertEqual(self.summary("a", 1), (1, ["failed in stage: missing", "0 passed, 1 failed, 0 skipped"]))

    def test_an_empty_selection_fails(self):
        self.assertEqual(self.start("a", "-R", "no_such_test").wait(), 1)
        self.assertEqual(self.summary("a", 1)[0], 1)

    def repeat(self, *arguments):
        command = [sys.executable, Path(__file__).with_name("repeat"), "--build-dir", self.folder, *arguments]
        return subprocess.run(command, stdout=subprocess.DEVNULL, env=os.environ | {"TMPDIR": self.folder}).returncode

    def test_one_failure_fails_five_runs(self):
        self.assertEqual(self.repeat("fails_once"), 1)
        self.assertEqual((self.folder / "once.runs").read_text(), "ran\n" * 5)

    def test_processes_are_paused(self):
        self.assertEqual(self.repeat("-n", "1", "needs_pause"), 0)


class Waiting(unittest.TestCase):
    def test_waiting_for_a_core_extends_a_limit(self):
        for share, expected_s in (0, 100), (0.5, 199), (3, 496):  # of the time, for which the threads wait
            now = [0]
            deadline = Deadline(100, lambda now=now: now[0], lambda now=now, share=share: {"1": now[0] * share})
            while not deadline.passed():
                now[0] += 1
            self.assertAlmostEqual(now[0], expected_s, delta=1)

    def test_the_waiting_of_descendants_is_seen(self):
        core = str(min(os.sched_getaffinity(0)))
        rivals = [subprocess.Popen(["taskset", "-c", core, "yes"], stdout=subprocess.DEVNULL) for _ in range(2)]
        for rival in rivals:
            self.addCleanup(rival.wait)
            self.addCleanup(rival.kill)
        wait_until("one waits", lambda: waiting.seconds_waited_for_core()[str(rivals[0].pid)] > 0.1, 120)

    def test_a_wait_ends_with_its_last_error(self):
        with self.assertRaisesRegex(TestFailure, r"in vain: it opens .*No such file"):
            wait_until("it opens", Path("/no/such/file").read_text, 0)
        with self.assertRaises(FileNotFoundError):
            wait_until("it opens", Path("/no/such/file").read_text, 0, errors=())
        self.assertIsNone(wait_until("never", lambda: False, 0, fail=None))


if __name__ == "__main__":
    unittest.main()
