#!/usr/bin/env python3
"""Compare Cairn's assignor for streams groups with Kafka's. Needs Maven and a JDK.

streams_assignor.py TEST_STREAMS_GROUPS [HISTORIES]

The unit test generates the applications and prints Cairn's assignments. programs/streams/Assignors.java judges them.
"""

import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path += [str(HERE.parent / name) for name in (".", "integration")]

from kafka_tools import VERSION  # noqa: E402
from reassign import fetch  # noqa: E402


def main():
    histories = sys.argv[2] if len(sys.argv) > 2 else "2000"
    assignments = subprocess.run([sys.argv[1], histories], stdout=subprocess.PIPE, check=True).stdout
    java = ["java", "-cp", f"{fetch(VERSION)}/*", HERE / "programs/streams/Assignors.java"]
    subprocess.run(java, input=assignments, check=True)


if __name__ == "__main__":
    main()
