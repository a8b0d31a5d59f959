#!/usr/bin/env python3
"""The checkers of jepsen/ on histories made by hand (histories.edn), and on a long one."""
import collections
import pathlib
import random
import subprocess
import sys
import tempfile
import time
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2] / "jepsen"))

import checkers  # noqa: E402
import history  # noqa: E402


def cases():
    text = "\n".join(line for line in (HERE / "histories.edn").read_text().splitlines() if not line.startswith(";"))
    for case in history.read(text):
        ops = [history.read_op(history.write(m)) for m in case["history"]]
        for i, (op, m) in enumerate(zip(ops, case["history"])):
            op.index, op.time = i, m.get("time", i)
        yield case, ops


def long_history(operations):
    """Clients that send to 20 keys and poll them, without any anomaly."""
    rng = random.Random(1)
    logs, at, ops, value = collections.defaultdict(list), collections.Counter(), [], 0

    def add(process, type, f, steps):
        ops.append(history.Op(process, type, f, steps, time=len(ops) * 1000, index=len(ops)))

    for _ in range(operations // 2):
        process, key = rng.randrange(10), rng.randrange(20)
        if rng.random() < 0.5:
            value += 1
            add(process, "invoke", "send", [["send", key, value]])
            logs[key].append((2 * len(logs[key]), value))
            add(process, "ok", "send", [["send", key, list(logs[key][-1])]])
        else:
            add(process, "invoke", "poll", [["poll"]])
            begin = at[process, key]
            records = logs[key][begin:begin + 20]
            at[process, key] = begin + 20 if len(records) == 20 else len(logs[key])
            add(process, "ok", "poll", [["poll", {key: records}]])
    add(99, "ok", "poll", [["poll", dict(logs)]])
    return ops


class Checkers(unittest.TestCase):
    def test_by_hand(self):
        seen = collections.Counter()
        for case, ops in cases():
            with self.subTest(case["why"]):
                verdict = checkers.check(checkers.Facts(ops))
                self.assertEqual(sorted(case["expect"]), sorted(name for name, bad in verdict.items() if bad))
            seen.update(case["expect"])
        self.assertEqual([], [name for name in checkers.CHECKERS if seen[name] < 2], "each checker needs two wrong histories")

    def test_long(self):
        ops = long_history(100000)
        begin = time.process_time()
        verdict = checkers.check(checkers.Facts(ops))
        print("100,000 operations checked in %.1f s" % (time.process_time() - begin))
        self.assertEqual({}, {name: bad[:2] for name, bad in verdict.items() if bad})

    def test_one_missing_record(self):
        ops = long_history(10000)
        poll = next(op for op in ops[5000:] if op.type == "ok" and op.f == "poll" and
                    any(len(records) > 2 for records in op.value[0][1].values()))
        for records in poll.value[0][1].values():
            del records[1]
        self.assertEqual({"int-poll-skip": 1}, {name: len(bad) for name, bad in checkers.check(checkers.Facts(ops)).items() if bad})

    def test_files(self):
        """The exit status of jepsen/check. What proves nothing is not called right."""
        send = "{:process 0 :type :%s :f :send :value [[:send 1 [0 10]]]}\n"
        poll = "#jepsen.history.Op{:process 1 :type :ok :f :poll :value [[:poll {1 [[%d 10]]}]] :sub-via #{:assign}}\n"
        for status, text in ((0, send % "ok" + poll % 0), (1, send % "ok" + poll % 1), (2, ""), (2, "{:hello 1}"), (2, "7"),
                             (2, send % "okay"), (2, send % "fail"), (2, send % "ok" + poll[:30])):
            with self.subTest(text), tempfile.NamedTemporaryFile("w") as f:
                print(text, file=f, flush=True)
                done = subprocess.run([sys.executable, "-B", HERE.parents[2] / "jepsen/check", f.name], capture_output=True)
                self.assertEqual(status, done.returncode, done.stderr)

    def test_writes_what_it_reads(self):
        for _, ops in cases():
            for op in ops:
                self.assertIn(":value " + history.write(op.value), history.write_op(op))
                self.assertEqual(history.write_op(op), history.write_op(history.read_op(history.write_op(op))))


if __name__ == "__main__":
    unittest.main()
