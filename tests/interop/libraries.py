"""Installs libraries with pip and Maven into the user's cache, at their first use.

A folder is named after all that decides its contents, so a new version never finds the files of an old one."""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

from cluster import check

USER_CACHE = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
CACHE = os.environ.get("CAIRN_INTEROP_CACHE") or os.path.join(USER_CACHE, "cairn-interop")
PARENT_POM = Path(__file__).resolve().parents[1] / "pom.xml"
PREPARE_LIMIT_S = 900


def folder_for(name, *inputs):
    return os.path.join(CACHE, name + "-" + hashlib.sha256(repr(inputs).encode()).hexdigest()[:16])


def fill_once(folder, command):
    os.makedirs(CACHE, exist_ok=True)
    with open(folder + ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # Tests that run in parallel need the same libraries.
        if Path(folder, "complete").exists():
            return
        check(shutil.which(command[0]), f"{command[0]} is missing (deploy/install-deps --tests)")
        shutil.rmtree(folder, ignore_errors=True)
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=sys.stderr, timeout=PREPARE_LIMIT_S)
        check(done.returncode == 0, f"{' '.join(command)} has failed")
        Path(folder, "complete").touch()


def python_folder(*requirements):
    """Where python_packages() puts them. Compiled modules work with only one version of Python."""
    return folder_for(sys.implementation.cache_tag, *requirements)


def python_packages(*requirements):
    """Returns a folder for sys.path."""
    folder = python_folder(*requirements)
    wheels_only = ["--only-binary=:all:", "--no-binary=hkdf"]  # hkdf is pure Python, but has no wheel.
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", *wheels_only]
    fill_once(folder, [*pip, "--target", folder, *requirements])
    return folder


def jars(pom, kafka_version=None):
    """Returns a folder with the dependencies of @pom."""
    folder = folder_for("jars", PARENT_POM.read_text(), Path(pom).read_text(), kafka_version)
    maven = ["mvn", "-q", "-B", "-f", str(pom), "-DoutputDirectory=" + folder]
    if kafka_version:
        maven.append("-Dkafka.version=" + kafka_version)
    fill_once(folder, maven)
    return folder
