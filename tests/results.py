"""Runs ctest for tests/run, records each result as soon as it is known, and prints the summary.

    results.py run FOLDER STAGE SOURCE BUILD_DIR JOBS [CTEST_SELECTION...]
    results.py summary FOLDER SOURCE STAGE:EXIT_STATUS:SECONDS...

FOLDER/STAGE.jsonl has a line for each test that has ended, and FOLDER/STAGE/NAME.log the output of each failed one.
`run` leaves out the tests that have passed according to that file, so an interrupted run continues where it stopped.
SOURCE identifies the state of the source tree, so that the summary can name results that were taken with another.
"""

import collections
import json
import re
import subprocess
import sys
from pathlib import Path

# How a script gives its reason for skipping, and how cmocka names a skipped case.
SKIP = re.compile(r"(?im)^(?:\[ *[\d.]+\] )?skipped: (.+)$|^\[  SKIPPED \] (\w+)$")
LISTED = re.compile(r"(?m)^ *Test +#(\d+): (\S+)")
OUTPUT = re.compile(r"(\d+): ?(.*)", re.DOTALL)
ENDED = re.compile(r" *\d+/\d+ Test +#(\d+): (\S+) \.*\s*(?:\*\*\*)?(\w+)")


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
    """Maps the name of each selected test to its number."""
    listing = subprocess.check_output(["ctest", "--test-dir", build_dir, "-N", *selection], text=True)
    return {name: number for number, name in LISTED.findall(listing)}


def ended_tests(command):
    """Runs ctest, and yields (name, verdict, output) for each test as it ends. Raises if ctest itself is killed."""
    outputs = collections.defaultdict(list)
    with subprocess.Popen([*command, "--verbose"], stdout=subprocess.PIPE) as ctest:
        for line in (raw.decode(errors="replace") for raw in ctest.stdout):
            if output := OUTPUT.match(line):
                outputs[output[1]].append(output[2])
            elif ended := ENDED.match(line):
                print(line, end="", flush=True)
                verdict = {"Passed": "passed", "Skipped": "skipped"}.get(ended[3], "failed")
                yield ended[2], verdict, "".join(outputs.pop(ended[1], []))
    if ctest.returncode < 0:
        raise subprocess.CalledProcessError(ctest.returncode, command)


def run(folder, stage, source, build_dir, jobs, *selection):
    wanted, every = select(build_dir, selection), select(build_dir, [])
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

    numbers = ",".join(["0", "0", "0", *(every[name] for name in left)])
    command = ["ctest", "--test-dir", build_dir, "-j", jobs, "--timeout", "600", "-I", numbers]
    with open(path, "a", buffering=1) as journal:
        for name, verdict, output in ended_tests(command) if left else []:
            skips = sorted({"".join(found) for found in SKIP.findall(output)})
            results[name] = {"name": name, "verdict": verdict, "skips": skips, "source": source}
            journal.write(json.dumps(results[name]) + "\n")
            (logs / f"{name}.log").unlink(missing_ok=True)
            if verdict == "failed":
                (logs / f"{name}.log").write_text(output)
                print(output, flush=True)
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


def summary(folder, source, *outcomes):
    total, notes, older = collections.Counter(), [], 0
    for stage, status, seconds in (outcome.split(":") for outcome in outcomes):
        results = recorded(folder, stage)
        older += sum(result["source"] != source for result in results.values())
        found = list(verdicts(results))
        if status != "0" and not any(verdict == "failed" for verdict, _ in found):
            found.append(("failed", f"the build or ctest exited with {status}"))
        counts = collections.Counter(verdict for verdict, _ in found)
        print(f"{stage:8}", *(f"{counts[v]:4} {v}" for v in ("passed", "failed", "skipped")), f"{seconds:>5} s")
        notes += [f"{verdict} in {stage}: {name}" for verdict, name in found if verdict != "passed"]
        total += counts
    if older:
        notes.append(f"{older} of these results are from an earlier state of the source; --restart discards them")
    print(*notes, f"{total['passed']} passed, {total['failed']} failed, {total['skipped']} skipped", sep="\n")
    return 0 if total["passed"] and not total["failed"] else 1


if __name__ == "__main__":
    sys.exit({"run": run, "summary": summary}[sys.argv[1]](*sys.argv[2:]))
