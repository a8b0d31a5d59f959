#!/usr/bin/env python3
"""Installs the wheel in a clean virtual environment, and runs the manual's tests and a few more with it.

python_wheel.py file BUILD_DIR   from a wheel of the programs of this build
python_wheel.py git              from a git URL of this checkout's last commit, which builds the static programs
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
MORE_TESTS = """
import json, threading, urllib.request
import cairn_broker

def test_registry_disk_and_restart_of_a_lone_node(cairn):
    send(cairn, b"kept")
    assert json.load(urllib.request.urlopen(cairn.registry_url + "/subjects")) == []
    assert cairn.run("topic", "list", "--json").count('"name"') == 1
    assert sum(f.stat().st_blocks for f in cairn.dir.rglob("*")) * 512 < 30e6
    cairn.node(1).kill()
    thread = threading.Thread(target=cairn.node(1).start)
    thread.start()
    thread.join()
    assert receive(cairn, 1) == [b"kept"]

def test_all_nodes_restart_and_nothing_stays():
    with cairn_broker.Cluster(nodes=3) as cairn:
        send(cairn, b"kept")
        for node in cairn.nodes:
            node.kill()
        for node in cairn.nodes:
            node.start()
        assert receive(cairn, 1) == [b"kept"]
    assert not cairn.dir.exists() and not any(node.running for node in cairn.nodes)

def test_a_wrong_config_is_named():
    with pytest.raises(cairn_broker.ClusterError, match="no.such.key"):
        cairn_broker.Cluster(config={"no.such.key": 1})
"""


def wheel_of(build, work):
    for program in ("node/cairnd", "client/cairn"):
        subprocess.run(["strip", "-o", work / Path(program).name, build / program], check=True)
    shutil.copy(ROOT / "LICENSE", work / "THIRD-PARTY")
    subprocess.run([ROOT / "deploy/python/build-wheel", work, os.uname().machine, work], check=True)
    return next(work.glob("*.whl"))


def main():
    with tempfile.TemporaryDirectory() as name:
        work = Path(name)
        if sys.argv[1] == "git":
            package = f"git+file://{ROOT}#subdirectory=deploy/python"
        else:
            package = wheel_of(Path(sys.argv[2]), work)
        subprocess.run([sys.executable, "-m", "venv", work / "venv"], check=True)
        subprocess.run([work / "venv/bin/pip", "install", "--quiet", package, "pytest", "confluent-kafka"], check=True)
        subprocess.run([work / "venv/bin/cairn", "--version"], check=True)
        example = re.search(r"```python\n(.*?)```", (ROOT / "deploy/site/build/testing.md").read_text(), re.S)[1]
        (work / "test_manual.py").write_text(example + MORE_TESTS)
        subprocess.run([work / "venv/bin/pytest", "--strict-markers", "--durations=0"], cwd=work, check=True)


if __name__ == "__main__":
    main()
