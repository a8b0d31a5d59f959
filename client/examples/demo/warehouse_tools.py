"""Installs Kafka Connect with Iceberg's sink, PyIceberg and MinIO into the user's cache, at their first use."""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

from stage import EXAMPLES, Failure

HOME = EXAMPLES / "warehouse"
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "cairn-warehouse"


def install() -> Path:
    """Returns the directory that has jars/, python/ and minio/. Other versions get another directory."""
    pom, requirements = HOME / "pom.xml", HOME / "requirements.txt"
    versions = pom.read_bytes() + requirements.read_bytes() + sys.version.encode()
    tools = CACHE / hashlib.sha256(versions).hexdigest()[:16]
    tools.mkdir(parents=True, exist_ok=True)
    steps: dict[str, list[str | Path]] = {
        "MinIO": ["micromamba", "create", "-qy", "--prefix", tools / "minio", "--channel=conda-forge", "minio-server"],
        "Connect": ["mvn", "-q", "-B", "-f", pom, f"-DoutputDirectory={tools}/jars"],
        "Python": [sys.executable, "-m", "venv", tools / "python"],
        "PyIceberg": [tools / "python/bin/pip", "install", "-q", "--disable-pip-version-check", "-r", requirements],
    }
    with open(tools / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        for name, command in steps.items():
            if (tools / f"{name}.complete").exists():
                continue
            if not shutil.which(command[0]):
                raise Failure(f"{command[0]} is not installed: see Set-up in {HOME}/README.md")
            print(f"Installing {name} into {tools} ...")
            if subprocess.run(command, stdin=subprocess.DEVNULL).returncode != 0:
                raise Failure(f"{name} could not be installed (see above); the next run tries again")
            (tools / f"{name}.complete").touch()
    return tools
