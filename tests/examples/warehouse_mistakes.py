"""The proof of deploy/warehouse finds each --break. They share one run, because each does a different harm."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

HARMS = {"isolation": "not committed", "schema": "with wrong or missing fields", "rewind": "twice", "skip": "lost"}

command = [Path(__file__).resolve().parents[2] / "deploy/warehouse", "--rounds=1", *sys.argv[1:]]
done = subprocess.run([*command, *(f"--break={name}" for name in HARMS)], capture_output=True, text=True)
print(done.stdout, done.stderr)
found = set(re.findall(r"^WRONG: \d+ (.*)", done.stderr, re.M))
assert done.returncode == 1 and found == {*HARMS.values(), "days with a wrong revenue"}, found
shutil.rmtree(re.search(r"The logs are kept in (\S+)", done.stderr)[1])
