"""Runs ctest for tests/run, records each result as soon as it is known, and prints the summary.

    results.py run FOLDER STAGE SOURCE BUILD_DIR CORES [CTEST_SELECTION...]
    results.py programs BUILD_DIR [CTEST_SELECTION...]
    results.py summary FOLDER SOURCE STAGE:EXIT_STATUS:SECONDS...
    results.py limited SECONDS COMMAND...
    results.py watched SECONDS COMMAND...

FOLDER/STAGE.jsonl has a line for each test that has ended, with its duration and CPU time, and FOLDER/STAGE/NAME.log
the output of each failed one. FOLDER/STAGE.times has a line "STEP WALL USER SYSTEM", in seconds, for each of STEPS.
`run` leaves out the tests that have passed according to that file, so an interrupted run continues where it stopped.
SOURCE identifies the state of the source tree, so that the summary can name results that were taken with another.
"""

import collections
import contextlib
import json
import os
import re
import resource
import signal
import subprocess
import sys
import time
from itertools import chain
from pathlib import Path

from cairntest.waiting import SLOWDOWN_MAX, Deadline, process_tree, read_threads

COMPUTING = {"unit", "sim", "lint", "fuzz"}  # the labels of tests that start no real cluster
CLUSTERS_PER_CORE = 2
DEFAULT_TIMEOUT = 600
POLL_SECONDS = 2
FAILURE_LINES = 30
LOW_PRIORITY_SLOWDOWN = 10  # beside a busy process, one at nice 10 gets a tenth of the core
# How a script gives its reason for skipping, and how cmocka names a skipped case.
SKIP = re.compile(r"(?im)^(?:\[ *[\d.]+\] )?skipped: (.+)$|^\[  SKIPPED \] (\w+)$")
OUTPUT = re.compile(r"(\d+): ?(.*)", re.DOTALL)
ENDED = re.compile(r" *\d+/\d+ Test +#(\d+): (\S+) \.*\s*(?:\*\*\*)?(\w+).*?([\d.]+) sec")
# Each test runs under this shell, which then prints the CPU time of all processes that were waited for.
TIMED = ["bash", "-c", 'LC_NUMERIC=C; TIMEFORMAT="CPU time: %U %S"; time "$@"', "bash"]
CPU_TIME = re.compile(r"CPU time: ([\d.]+) ([\d.]+)$")
STEPS = ("installing", "configuring", "compiling", "linking", "linting", "testing")


def recorded(folder, stage):
    """Maps each test's name to its newest result."""
    path = Path(folder, stage + ".jsonl")
    results = {}
    for line in path.read_text().splitlines() if path.exists() else []:
        try:
            result = json.loads(line)
        except ValueError:  # The run was killed while it wrote this line.
            continue
        results[result["name"]] = result
    return results


def select(build_dir, selection):
    """Maps the name of each selected test to ctest's description of it."""
    listing = subprocess.check_output(["ctest", "--test-dir", build_dir, "--show-only=json-v1", *selection])
    return {test["name"]: test for test in json.loads(listing)["tests"]}


def ctest_tests(build_dir, *selection):
    """Each selected test's name and the words of its command. CMAKE_TEST_LAUNCHER, which is left out here, lets ctest
    list the commands whose programs are not built yet."""
    for name, test in select(build_dir, selection).items():
        if "command" not in test:
            sys.exit(f'ctest cannot find the program of the test "{name}"')
        yield name, test["command"][1:] if Path(test["command"][0]).name == "env" else test["command"]


def programs(build_dir, *selection):
    """Prints the programs of the build that the commands of the selected tests name, as targets for ninja."""
    build = Path(build_dir).resolve()
    listing = subprocess.check_output(["ninja", "-C", build, "-t", "targets", "all"], text=True)
    linked = {str(build / name): name for name in re.findall(r"(?m)^(.+): \w+_EXECUTABLE_LINKER", listing)}
    print(*{linked[word] for _, words in ctest_tests(build, *selection) for word in words if word in linked})


def quoted(*values):
    return " ".join(f"[==[{';'.join(value) if isinstance(value, list) else value}]==]" for value in values)


def supervise(command, is_over, complaint):
    """Returns the test's exit status. Kills all its processes as soon as @is_over(its pid)."""
    with subprocess.Popen(command) as test:
        while True:
            with contextlib.suppress(subprocess.TimeoutExpired):
                status = test.wait(POLL_SECONDS)
                if status < 0:
                    print(f"the test was ended: {signal.strsignal(-status)}")
                return status if status >= 0 else 128 - status
            if is_over(test.pid):
                print(complaint)
                for pid in process_tree(test.pid):
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(pid, signal.SIGKILL)
                return 1


def limited(seconds, *command):
    """Runs a test at a low priority. It may compute for @seconds in each process, and be blocked for as long.

    Waiting for a core does not count, so the limit needs no margin for a busy machine."""
    seconds, blocked = int(float(seconds)), 0
    resource.setrlimit(resource.RLIMIT_CPU, (seconds, resource.getrlimit(resource.RLIMIT_CPU)[1]))

    def hangs(pid):
        nonlocal blocked
        states = [stat.rpartition(") ")[2][:1] for stat in read_threads(pid, "stat").values()]
        blocked += 0 if "R" in states else POLL_SECONDS
        return blocked >= seconds

    return supervise(["nice", "-n", "10", *command], hangs, f"the test hangs: it was blocked for {seconds} s")


def watched(seconds, *command):
    """Runs a test of real processes for at most @seconds, plus the time for which they wait for a core."""
    deadline = Deadline(float(seconds))
    return supervise(command, lambda _: deadline.passed(), f"the test has not ended within {seconds} s")


def labels_of(test):
    return {label for item in test["properties"] if item["name"] == "LABELS" for label in item["value"]}


def ctest_command(folder, tests, cores):
    """Writes a test directory with only these tests, and returns the command that runs it.

    Tests that only compute share the cores, at a low priority. The others mostly wait for real processes, and have
    slots of their own. So the cores stay busy, and a broker never waits long for one. PROCESSORS is a test's weight."""
    slots = {"cores": cores, "clusters": cores * CLUSTERS_PER_CORE}
    pools = {name: [{"id": "0", "slots": count}] for name, count in slots.items()}
    (folder / "slots.json").write_text(json.dumps({"version": {"major": 1, "minor": 0}, "local": [pools]}))
    with open(folder / "CTestTestfile.cmake", "w") as f:
        for test in tests:
            properties = {item["name"]: item["value"] for item in test["properties"]}
            pool = "cores" if COMPUTING & labels_of(test) else "clusters"
            weight = min(properties.pop("PROCESSORS", 1), slots[pool])
            properties["RESOURCE_GROUPS"] = f"{pool}:{slots[pool] if properties.pop('RUN_SERIAL', False) else weight}"
            command = test.get("command", ["not-built"])
            seconds = properties.setdefault("TIMEOUT", DEFAULT_TIMEOUT)
            limiter, slowdown = ("limited", LOW_PRIORITY_SLOWDOWN) if pool == "cores" else ("watched", SLOWDOWN_MAX + 1)
            properties["TIMEOUT"] *= slowdown
            command = [*TIMED, sys.executable, "-BS", Path(__file__).resolve(), limiter, seconds, *command]
            print(f"add_test({quoted(test['name'], *command)})", file=f)
            print(f"set_tests_properties({quoted(test['name'], 'PROPERTIES', *chain(*properties.items()))})", file=f)
    options = ["-j", str(sum(slots.values())), "--resource-spec-file", (folder / "slots.json").resolve()]
    return ["ctest", "--test-dir", folder, *options]


def ended_tests(command):
    """Runs ctest, and yields (name, verdict, seconds, output) as each test ends. Raises if ctest itself is killed."""
    outputs = collections.defaultdict(list)
    with subprocess.Popen([*command, "--verbose"], stdout=subprocess.PIPE) as ctest:
        for line in (raw.decode(errors="replace") for raw in ctest.stdout):
            if output := OUTPUT.match(line):
                outputs[output[1]].append(output[2])
            elif ended := ENDED.match(line):
                print(line, end="", flush=True)
                verdict = {"Passed": "passed", "Skipped": "skipped"}.get(ended[3], "failed")
                yield ended[2], verdict, float(ended[4]), "".join(outputs.pop(ended[1], []))
    if ctest.returncode < 0:
        raise subprocess.CalledProcessError(ctest.returncode, command)


def record_times(path, seconds, linters):
    """The @linters run beside the other tests. Their wall time is that of the slowest."""
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    lint_seconds = max((result.get("seconds", 0) for result in linters), default=0)
    lint_cpu = sum(result.get("cpu_seconds", 0) for result in linters)
    with open(path, "a") as times:
        print("linting", lint_seconds, lint_cpu, 0, file=times)
        print("testing", seconds, used.ru_utime + used.ru_stime - lint_cpu, 0, file=times)


def run(folder, stage, source, build_dir, cores, *selection):
    wanted = select(build_dir, selection)
    results = {name: result for name, result in recorded(folder, stage).items() if name in wanted}
    results = {name: result for name, result in results.items() if result["verdict"] == "passed"}
    left = [name for name in wanted if name not in results]
    if results:
        print(f"{len(results)} tests have passed earlier; {len(left)} are left", flush=True)

    # A test counts as failed until it has ended, so that one which ctest never reports cannot go unnoticed.
    results.update({name: {"name": name, "verdict": "failed", "skips": [], "source": source} for name in left})
    path, logs = Path(folder, stage + ".jsonl"), Path(folder, stage)
    logs.mkdir(parents=True, exist_ok=True)
    path.with_suffix(".new").write_text("".join(json.dumps(result) + "\n" for result in results.values()))
    path.with_suffix(".new").replace(path)

    command = ctest_command(logs, [wanted[name] for name in left], int(cores))
    begin = time.monotonic()
    with open(path, "a", buffering=1) as journal:
        for name, verdict, seconds, output in ended_tests(command) if left else []:
            skips = sorted({"".join(found) for found in SKIP.findall(output)})
            cpu = CPU_TIME.search(output)  # A test that timed out has none.
            cpu_seconds = round(float(cpu[1]) + float(cpu[2]), 2) if cpu else 0
            results[name].update(verdict=verdict, skips=skips, seconds=seconds, cpu_seconds=cpu_seconds)
            journal.write(json.dumps(results[name]) + "\n")
            (logs / f"{name}.log").unlink(missing_ok=True)
            if verdict == "failed":
                (logs / f"{name}.log").write_text(output)
                print(output, flush=True)
    linters = [results[name] for name in left if "lint" in labels_of(wanted[name])]
    record_times(path.with_suffix(".times"), time.monotonic() - begin, linters)
    return 0 if results and all(result["verdict"] != "failed" for result in results.values()) else 1


def verdicts(results):
    """Yields (verdict, name) for each test, and for each skipped part of a test that passed."""
    for name, result in results.items():
        if result["verdict"] == "skipped":
            yield "skipped", f"{name}: {'; '.join(result['skips'])}"
            continue
        yield result["verdict"], name
        if result["verdict"] == "passed":
            yield from (("skipped", f"{name}: {reason}") for reason in result["skips"])


def print_costliest(folder, stages):
    results = [(stage, result) for stage in stages for result in recorded(folder, stage).values()]
    costs = [(r["cpu_seconds"], r["seconds"], f"{r['name']} ({stage})") for stage, r in results if "seconds" in r]
    print("   CPU s   real s  the ten most expensive tests")
    for cpu_seconds, seconds, name in sorted(costs, reverse=True)[:10]:
        print(f"{cpu_seconds:8.1f} {seconds:8.1f}  {name}")
    print(f"{sum(cost[0] for cost in costs):8.1f} {sum(cost[1] for cost in costs):8.1f}  all tests\n")


def print_failures(folder, stages):
    """The whole output of a failed test is far above, and a service that runs the tests may keep only the end."""
    for stage in stages:
        for name, result in recorded(folder, stage).items():
            log = Path(folder, stage, f"{name}.log")
            if result["verdict"] == "failed" and log.exists():
                print(f"--- the end of {log}", *log.read_text().splitlines()[-FAILURE_LINES:], "", sep="\n")


def print_times(folder, stages):
    print(f"{'wall / CPU s':13}", *(f"{step:>13}" for step in STEPS))
    for stage in stages:
        path = Path(folder, stage + ".times")
        times = dict.fromkeys(STEPS, "-")
        for line in path.read_text().splitlines() if path.exists() else []:
            step, wall, user, system = line.replace(",", ".").split()  # bash uses the locale's decimal separator.
            times[step] = f"{float(wall):.0f} / {float(user) + float(system):4.0f}"
        print(f"{stage:13}", *(f"{text:>13}" for text in times.values()))
    print()


def summary(folder, source, *outcomes):
    stages = [outcome.split(":")[0] for outcome in outcomes]
    print_times(folder, stages)
    print_costliest(folder, stages)
    print_failures(folder, stages)
    total, notes, older = collections.Counter(), [], 0
    for stage, status, seconds in (outcome.split(":") for outcome in outcomes):
        results = recorded(folder, stage)
        older += sum(result["source"] != source for result in results.values())
        found = list(verdicts(results))
        if status != "0" and not any(verdict == "failed" for verdict, _ in found):
            found.append(("failed", f"the build or ctest exited with {status}"))
        counts = collections.Counter(verdict for verdict, _ in found)
        print(f"{stage:13}", *(f"{counts[v]:4} {v}" for v in ("passed", "failed", "skipped")), f"{seconds:>5} s")
        notes += [f"{verdict} in {stage}: {name}" for verdict, name in found if verdict != "passed"]
        total += counts
    if older:
        notes.append(f"{older} of these results are from an earlier state of the source; --restart discards them")
    print(*notes, f"{total['passed']} passed, {total['failed']} failed, {total['skipped']} skipped", sep="\n")
    return 0 if total["passed"] and not total["failed"] else 1


if __name__ == "__main__":
    commands = {command.__name__: command for command in (run, programs, summary, limited, watched)}
    sys.exit(commands[sys.argv[1]](*sys.argv[2:]))
