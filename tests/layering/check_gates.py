#!/usr/bin/env python3
"""Outside node/fsm, no code asks for a cluster version that every running cluster has.

That is the last release's version, or an earlier one. Only the state machines need those gates, to replay old entries.
"""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FSM = ROOT / "node/fsm"
COMMENT_OR_STRING = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:[^"\\\n]|\\.)*"', re.S)
# The group is what the cluster's version, or a node's, is compared with.
COMPARISONS = (
    r"(?:metadata_fsm_version\w*\((?:[^()]|\([^()]*\))*\)|cluster_version\w*|\b(?:n|node)->version_max)\s*[<>]=?\s*(\w+)",
    r"metadata_fsm_require\((?:[^(),]|\([^()]*\))*,\s*(\w+)",
    r"#define (\w+_CLUSTER_VERSION)\b",
)


def old_gates(text, gates, oldest):
    """Yields the line and the name or number of each."""
    code = COMMENT_OR_STRING.sub(lambda match: "\n" * match[0].count("\n"), text)
    constants = {name: int(value) for name, value in re.findall(r"#define (\w+) +(\d+)\b", code)}
    found = [match for match in re.finditer(r"(\w+)", code) if gates.get(match[1], oldest + 1) <= oldest]
    for pattern in COMPARISONS:
        for match in re.finditer(pattern, code):
            version = int(match[1]) if match[1].isdigit() else constants.get(match[1], oldest + 1)
            if version <= oldest:
                found.append(match)
    for match in found:
        yield code.count("\n", 0, match.start()) + 1, match[1]


def check_itself():
    gates = {"OLD_VERSION": 14, "NEW_VERSION": 15}
    cases = {
        "command.version = OLD_VERSION;": 1,
        "if (metadata_fsm_version(service_metadata(s)) >= 9)": 1,
        "#define OWN 11\nif (status->cluster_version_possible < OWN)": 1,
        '#define OWN 11\nmetadata_fsm_require(service_metadata(s), OWN, "x", text)': 1,
        "#define ROLES_CLUSTER_VERSION 10": 1,
        "if (metadata_fsm_version(m) < NEW_VERSION || status->cluster_version < 15) /* OLD_VERSION */": 0,
    }
    for text, count in cases.items():
        assert len(list(old_gates(text, gates, 14))) == count, text


def main():
    check_itself()
    rows = re.findall(r"(?m)^X\((\w+), (\d+),", (FSM / "cluster_features.def").read_text())
    gates = {name: int(version) for name, version in rows}
    oldest = int(re.search(r"#define METADATA_OLDEST_VERSION (\d+)", (FSM / "cluster_features.h").read_text())[1])
    assert oldest in gates.values(), "cluster_features.def was not understood"
    wrong = []
    for path in sorted(path for top in ("proto", "raft", "node", "client") for path in (ROOT / top).rglob("*")):
        if path.suffix in (".c", ".h", ".def") and FSM not in path.parents:
            for line, gate in old_gates(path.read_text(), gates, oldest):
                wrong.append(f"{path.relative_to(ROOT)}:{line}: every cluster has version {gate}; delete this gate")
    print(*wrong, f"{len(wrong)} gates for cluster versions up to {oldest} outside node/fsm", sep="\n")
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
