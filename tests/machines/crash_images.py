#!/usr/bin/env python3
"""Records the block writes of a node in a virtual machine, and starts it on disks that a power cut could have left.

The seed chooses what the options leave open. It does not fix the guest's timing, so a failure keeps its recording
in BUILD_DIR/crash-images, and prints a command that checks the same image again."""

import argparse
import fcntl
import pickle
import random
import shlex
import subprocess
import sys
import tempfile
import traceback
from pathlib import Path

TESTS = Path(__file__).resolve().parents[1]
sys.path += [str(TESTS / folder) for folder in ("", "integration", "interop", "compat")]

from clients import Confluent2

with open(__file__) as lock:
    fcntl.flock(lock, fcntl.LOCK_EX)
    Confluent2().prepare()
sys.path.insert(0, Confluent2.home)

import vm
from block_log import FILES, MKFS, Recorder, build_image, choose_cuts, copy, read_entries
from cairntest import ALARMS, check, say
from crash_node import DIRS, History, Image, Node
from crash_scenarios import SCENARIOS
from release import LAST_RELEASE

MOUNTS = [Path(folder).parent for folder in DIRS]


def check_log(name):
    bad = [line for line in (FILES / name).read_text().splitlines() if any(w in line for w in (*ALARMS, " error "))]
    check(not bad, f"{name} has {bad[:3]}")


def record(options, programs):
    disks, workload, _ = SCENARIOS[options.scenario]
    history, recorder = History(), Recorder(disks, options.file_system)
    guest = vm.Guest(1, vm.initramfs(FILES.parent / "initrd", programs, ["xfs"]), recorder.options)
    guest.wait()
    guest.sh(f"[ {options.file_system} != xfs ] || modprobe xfs")
    for disk, mount in enumerate(MOUNTS[:disks]):
        guest.sh(f"mkdir -p {mount} && mount -t {options.file_system} /dev/vd{'ab'[disk]} {mount}")
        guest.sh(f"mkdir {DIRS[disk]} && sync")
    try:
        workload(Node(options, history, recorder.now, guest))
    finally:
        (FILES / "guest.out").write_text(guest.sh("cat /tmp/log"))
    check_log("guest.out")
    recorder.now()
    recorder.running = False
    guest.process.terminate()  # QEMU then completes the entries that it has begun.
    guest.process.wait()
    return history, recorder.samples


def fsck():
    done = subprocess.run([FILES.parent / "cairnd", "fsck", DIRS[0]], capture_output=True, text=True)
    check(done.returncode == 0, f"cairnd fsck: {done.stdout}{done.stderr}")


def check_image(options, history, entries, cut):
    """This machine's kernel mounts the image, which is much faster than a guest. Returns the number of its records."""
    disks, _, checker = SCENARIOS[options.scenario]
    for disk, mount in enumerate(MOUNTS[:disks]):
        build_image(entries, cut, disk, options.seed)
        flags = "loop,X-mount.mkdir" + (",nouuid" if options.file_system == "xfs" else "")
        vm.run("mount", "-o", flags, FILES / f"{disk}.image", mount)
    (FILES / "image.out").write_text("")
    image = Image(options, history, cut)
    if image.ended("start 0"):  # Until then, this may not yet be a node's directory.
        fsck()
    image.start([flags for step, flags in history.starts if image.began(step)][-1])
    checker(image)
    image.check_accepts_records()
    image.stop()
    check_log("image.out")
    fsck()
    vm.run("umount", *MOUNTS[:disks])
    return image.compared


def run(options, programs):
    if options.repeat:
        copy(f"{options.repeat}/.", ".")
    history, samples, *cuts = (
        pickle.loads((FILES / "cut").read_bytes()) if options.repeat else record(options, programs)
    )
    entries, compared = sorted(read_entries(samples), key=lambda entry: entry.time), 0
    cuts = cuts or choose_cuts(entries, options.images, history.operations, random.Random(options.seed))
    say(f"recorded {len(history.records)} records and {sum(not entry.data for entry in entries)} flushes")
    vm.run("ip", "address", "add", vm.address(1), "dev", "lo")
    for cut in cuts:
        say(f"{cut}, in {[name for name, step in history.steps.items() if step.begin < cut.time <= step.end][:2]}")
        try:
            compared += check_image(options, history, entries, cut)
        except Exception:
            (FILES / "cut").write_bytes(pickle.dumps((history, samples, cut)))
            raise
    say(f"{len(cuts)} images with {compared} records are correct")


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    variants = {"scenario": list(SCENARIOS), "file_system": list(MKFS), "direct": ["true", "false"]}
    for name, choices in variants.items():
        parser.add_argument(f"--{name.replace('_', '-')}", choices=choices)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--images", type=int, default=40, help="how many to check (%(default)s)")
    parser.add_argument("--repeat", type=Path, metavar="DIR", help="the files that a failure has kept")
    parser.add_argument("--build-dir", type=Path, default=TESTS.parent / "build/release", metavar="DIR")
    parser.add_argument("--previous", type=Path, metavar="DIR", help="a build of the previous release (built from git)")
    options = parser.parse_args()
    options.build_dir, options.repeat = options.build_dir.resolve(), options.repeat and options.repeat.resolve()
    for name, choices in variants.items():
        setattr(options, name, getattr(options, name) or random.Random(f"{options.seed} {name}").choice(choices))
    vm.isolate(1)
    if subprocess.run(["losetup", "--find"], capture_output=True).returncode:
        print("skipped: this needs loop devices")
        return vm.SKIPPED
    programs = {"cairnd": options.build_dir / "node/cairnd"}
    if options.scenario == "upgrade":
        programs["previous"] = (options.previous or LAST_RELEASE.build().folder) / "node/cairnd"
    if options.scenario == "control":
        programs["jepsen_preload.so"] = options.build_dir / "jepsen/jepsen_preload.so"
    vm.run("mount", "-t", "tmpfs", "files", FILES.parent)  # only in this namespace
    FILES.mkdir()
    for name, path in programs.items():
        (FILES.parent / name).symlink_to(path.resolve(strict=True))
    say(f"{options.scenario} on {options.file_system}, log.direct={options.direct}, seed {options.seed}")
    try:
        run(options, [FILES.parent / name for name in programs])
        check(options.scenario != "control", "the control has found no loss")
        return 0
    except Exception as error:
        if options.scenario == "control" and str(error).startswith("lost:"):
            say(f"as expected without syncs, {error}")
            return 0
        traceback.print_exc()
    (options.build_dir / "crash-images").mkdir(exist_ok=True)
    kept = tempfile.mkdtemp(prefix=f"{options.scenario}-{options.seed}-", dir=options.build_dir / "crash-images")
    copy(".", kept)
    again = [*sys.argv, "--build-dir", str(options.build_dir)] + (
        ["--repeat", kept] if (FILES / "cut").exists() else []
    )
    print(f"FAILED. The files are in {kept}. To repeat it:\n{shlex.join(again)}")
    return 1


if __name__ == "__main__":
    sys.exit(main())
