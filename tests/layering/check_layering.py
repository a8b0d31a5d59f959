#!/usr/bin/env python3
"""Holds the arrows of the design: which room may include what, and who may touch the clock, randomness, threads,
libuv and libraft. Reads the #include lines and calls of every *.c and *.h in proto, raft, node and client.
In tests, it checks that only one launcher opens simulated nodes.

    check_layering.py ROOT          check a tree
    check_layering.py --self-check  check this checker: each rule on a snippet that breaks it and one that does not
"""
import pathlib
import re
import sys

TOPS = ("proto", "raft", "node", "client")

PROTO = {"proto/base", "proto/record", "proto/native", "proto/auth", "proto/kafka"}
TLS = {"proto/tls"}
RAFT = TLS | {"proto/bucket", "raft/env", "raft/bucket", "raft/stream", "raft/core", "raft/wal", "raft/transport", "raft/group"}
SCHEMA = {"proto/schema"}  # not for state machines: they must not depend on what a parser says
API = {"proto/api"}
PLAN = {"proto/plan"}
DOORS = {"node/native", "node/kafka", "node/http"}
CLUSTER = PROTO | RAFT | {"node/fsm", "node/shard", "node/cluster"}
CONTROL = CLUSTER | {"node/control"}
SERVICE = CONTROL | {"node/mirror", "node/service"}  # the verbs stand on cluster (leaders) and control (placement)
VERBS = SERVICE - {"node/cluster", "node/control"}  # front doors ask verbs

# Room -> what it may include besides itself: what stands to its left, directly or through others.
ARROWS = {
    "proto/base": set(),
    "proto/record": {"proto/base"},
    "proto/native": {"proto/base", "proto/record"},
    "proto/auth": {"proto/base", "proto/native"},
    "proto/kafka": {"proto/base", "proto/record"},
    "proto/schema": {"proto/base"},
    "proto/api": PROTO | SCHEMA,
    "proto/plan": PROTO | API,
    "proto/bucket": {"proto/base", "proto/record", "proto/native"},
    "proto/tls": {"proto/base"},
    "proto/net": {"proto/base"},
    "raft/env": PROTO | {"proto/net"},
    "raft/bucket": PROTO | {"proto/bucket", "raft/env"},
    "raft/stream": PROTO | TLS | {"raft/env"},
    "raft/core": PROTO | {"raft/env"},
    "raft/wal": PROTO | {"raft/env"},
    "raft/transport": PROTO | TLS | {"raft/env", "raft/stream"},
    "raft/group": PROTO | RAFT,
    "node/fsm": PROTO | {"proto/bucket"},
    "node/shard": PROTO | RAFT | {"node/fsm"},
    "node/service": SERVICE | SCHEMA | API | PLAN,
    "node/cluster": CLUSTER,
    "node/control": CONTROL | PLAN,
    "node/mirror": CLUSTER,
    "node/registry": VERBS | SCHEMA,
    "node/proxy": VERBS | SCHEMA | API | {"node/registry"},
    "node/native": VERBS - {"proto/kafka"} | {"node/registry"},
    "node/kafka": VERBS - {"proto/native"},
    "node/http": VERBS | API | PLAN | {"node/registry", "node/proxy"},
    "node/conn": SERVICE | DOORS,
    "node/config": CONTROL,
    "node": SERVICE | DOORS | {"node/conn", "node/config", "node/registry"},  # node.c
    "node/daemon": SERVICE | DOORS | {"node", "node/conn", "node/config", "node/registry"},
    "client": PROTO | TLS | SCHEMA | API | PLAN | {"proto/net"},
}

# System headers that only some places may include: pattern, places (folders, or files in full), reason.
SYSTEM = [
    (r"raft\.h|raft/.*", ("raft/core",), "libraft is driven in raft/core only"),
    (r"uv\.h|uv/.*", ("proto/net", "raft/env", "client/src"), "libuv is used in proto/net, raft/env and client/src only"),
    (r"pthread\.h|threads\.h|semaphore\.h",
     ("raft/env", "node/shard", "node/daemon/log_file.c", "node/daemon/log_file.h", "client/src", "client/examples",
      "proto/base/buf.c", "proto/base/intern.c", "proto/net/resolver.c"),
     "threads and locks belong to raft/env, node/shard and client/src"),
]

# Calls that would make a run depend on something else than its input. proto/base/log.c stamps lines for people, in
# a sink that the simulator does not use.
CALLS = re.compile(
    r"(?<![\w.>])(time|clock|clock_gettime|gettimeofday|timespec_get|ftime"
    r"|rand|rand_r|srand|random|srandom|drand48|lrand48|mrand48|getrandom|getentropy|arc4random\w*"
    r"|sleep|usleep|nanosleep|clock_nanosleep)\s*\(")
CALLS_ALLOWED = ("raft/env", "client/src", "client/cli", "client/examples/common/program.c", "proto/base/log.c")

# Requests that lend their client's memory to the proposal. Everything else in node/service uses task_propose().
PROPOSE_ALLOWED = tuple("node/service/" + place for place in (
    "task", "admin", "service.c", "schema/service_schema.c", "restore/service_restore.c", "mirror/mirror_change.c"))

# Simulated nodes that another file opened would run without the oracles.
LAUNCHER = "tests/sim/fleet/fleet_node.c"
OPENS_NODE = re.compile(r"\b(node_open|control_open|cluster_open)\s*\(")
REAL_NODES = ("tests/unit/node/http/test_http.c", "tests/unit/node/test_node_threads.c")  # on real threads and sockets

COMMENT_OR_STRING = re.compile(r'//[^\n]*|/\*.*?\*/|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'', re.DOTALL)
INCLUDE = re.compile(r"^[ \t]*#[ \t]*include[ \t]*(.*?)[ \t]*$", re.MULTILINE)


def blank(text):
    """The same number of lines, and nothing on them."""
    return " " + "\n" * text.count("\n")


def without_comments(source):
    source = source.replace("\\\n", " ")
    return COMMENT_OR_STRING.sub(lambda m: blank(m[0]) if m[0].startswith("/") else m[0], source)


def without_strings(source):
    return COMMENT_OR_STRING.sub(lambda m: '""', source)


def within(path, places):
    return any(path == place or path.startswith(place + "/") for place in places)


def room_of(path):
    """The room that a path belongs to, or None."""
    parts = path.split("/")
    if parts[0] == "client":
        return "client"
    room = "/".join(parts[:2])
    if len(parts) > 2 and room in ARROWS:
        return room
    return "node" if parts[0] == "node" and len(parts) == 2 else None


def check_own_include(path, room, target):
    """What is wrong with `#include "target"` in path, or None."""
    if target.startswith("cairn/"):
        return None if room == "client" else "the client's headers are for the client and its users"
    if target.split("/")[0] not in TOPS:
        return "own headers are written from the root"
    target_room = room_of(target)
    if target_room is None:
        return f"{target} is in no room of the table"
    if path.startswith("client/examples/") and not target.startswith("client/examples/"):
        return "examples see what users see: cairn/ and their own headers only"
    if target_room != room and target_room not in ARROWS[room]:
        return f"{room} may not use {target_room}"
    return None


def check_system_include(path, room, target):
    for pattern, places, reason in SYSTEM:
        if re.fullmatch(pattern, target) and not within(path, places):
            return reason
    if target.split("/")[0] in TOPS and not target.startswith("raft/"):
        return "own headers are included with quotes"
    if target.startswith("cairn/") and room != "client":
        return "the client's headers are for the client and its users"
    return None


def check_test_source(path: str, source: str) -> list[tuple[int, str]]:
    if path == LAUNCHER or (path in REAL_NODES and "tests/sim/" not in source):
        return []
    bare = without_strings(without_comments(source))
    return [(bare.count("\n", 0, m.start()) + 1, f"{m[1]}(): use fleet_open(), so that the oracles watch the node")
            for m in OPENS_NODE.finditer(bare)]


def check_source(path, source):
    """All violations in one file, as (line, text)."""
    if path.startswith("tests/"):
        return check_test_source(path, source)
    room = room_of(path)
    if room is None:
        return [(1, "the file is in no room of the table")]
    found = []
    code = without_comments(source)
    installed = path.startswith("client/include/")

    def line_of(position):
        return code.count("\n", 0, position) + 1

    for m in INCLUDE.finditer(code):
        quoted = re.fullmatch(r'"([^"]+)"', m[1])
        angled = re.fullmatch(r"<([^>]+)>", m[1])
        if quoted:
            problem = check_own_include(path, room, quoted[1])
        elif angled:
            problem = check_system_include(path, room, angled[1])
        else:
            problem = "an include that cannot be read"
        name = (quoted or angled or m)[1]
        if problem is None and installed and not (name.startswith("cairn/") or
                                                  (angled and re.fullmatch(r"std\w+\.h", name))):
            problem = "installed headers include only <std*.h> and cairn/"
        if problem:
            found.append((line_of(m.start()), f"#include {m[1]}: {problem}"))

    if not within(path, CALLS_ALLOWED):
        bare = without_strings(code)
        for m in CALLS.finditer(bare):
            found.append((bare.count("\n", 0, m.start()) + 1,
                          f"{m[1]}(): clock and randomness come from raft/env, never from the system"))
    if path.startswith("node/service/") and not path.startswith("node/service/task/"):
        bare = without_strings(code)
        for m in re.finditer(r"\b(cluster_ask|cluster_on_ask|cluster_answer)\s*\(", bare):
            found.append((bare.count("\n", 0, m.start()) + 1,
                          f"{m[1]}(): calls between nodes go through node/service/task/peer.h"))
    if path.startswith("node/service/") and not within(path, PROPOSE_ALLOWED):
        for m in re.finditer(r"\bcluster_propose\s*\(", code):
            found.append((line_of(m.start()), "cluster_propose(): use task_propose() of node/service/task/task.h"))
    return found


def check_tree(root):
    files = sorted(p for top in (*TOPS, "tests") for p in (root / top).rglob("*")
                   if p.suffix in (".c", ".h") and p.is_file())
    if not files:
        print(f"layering: no sources under {root}")
        return 1
    bad = 0
    for file in files:
        path = file.relative_to(root).as_posix()
        for line, text in check_source(path, file.read_text(encoding="utf-8", errors="replace")):
            print(f"{path}:{line}: {text}")
            bad += 1
    print(f"layering: {len(files)} files, {bad} violations")
    return 1 if bad else 0


# path, source, and a part of the expected violation (None: allowed)
CASES = [
    # calls between nodes
    ("node/service/hold/a.c", "void f(void) { cluster_ask(c, &a, b, n); }", "go through node/service/task"),
    ("node/service/a.c", "void f(void) { cluster_on_ask(c, s, f, d); }", "go through node/service/task"),
    ("node/service/task/a.c", "void f(void) { cluster_ask(c, &a, b, n); }", None),
    ("node/control/a.c", "void f(void) { cluster_ask(c, &a, b, n); }", None),
    ("node/service/consumer/a.c", "void f(void) { cluster_propose(c, m, p); }", "use task_propose()"),
    ("node/service/admin/a.c", "void f(void) { cluster_propose(c, m, p); }", None),
    # one launcher
    ("tests/sim/fleet/fleet_node.c", "rv = node_open(p, &n, e);", None),
    ("tests/sim/fleet/drill.c", "rv = node_open(p, &n, e);", "use fleet_open()"),
    ("tests/unit/node/a.h", "rv = control_open (p, &c, e);", "use fleet_open()"),
    ("tests/unit/node/a.c", "/* node_open() */ tnode_open(f, 0, 0);", None),
    ("tests/unit/node/test_node_threads.c", "rv = node_open(p, &n, e);", None),
    ("tests/unit/node/test_node_threads.c", '#include "tests/sim/world/world.h"\nnode_open(p);', "use fleet_open()"),
    # the arrows
    ("proto/base/a.c", '#include "proto/base/err.h"', None),
    ("proto/base/a.c", '#include "proto/record/batch.h"', "may not use proto/record"),
    ("proto/record/a.c", '#include "proto/native/frame.h"', "may not use proto/native"),
    ("proto/native/a.c", '#include "proto/kafka/api.h"', "may not use proto/kafka"),
    ("proto/kafka/a.c", '#include "proto/native/frame.h"', "may not use proto/native"),
    ("proto/native/a.c", '#include "proto/record/batch.h"', None),
    ("raft/env/a.c", '#include "raft/core/core.h"', "may not use raft/core"),
    ("raft/core/a.c", '#include "raft/wal/wal.h"', "may not use raft/wal"),
    ("raft/wal/a.c", '#include "raft/core/core.h"', "may not use raft/core"),
    ("raft/stream/a.c", '#include "raft/wal/wal.h"', "may not use raft/wal"),
    ("raft/transport/a.h", '#include "raft/group/group.h"', "may not use raft/group"),
    ("raft/wal/a.c", '#include "raft/env/env.h"', None),
    ("raft/group/a.c", '#include "raft/core/core.h"\n#include "raft/wal/wal.h"', None),
    ("raft/group/a.c", '#include "node/shard/shard.h"', "may not use node/shard"),
    ("node/fsm/partition/a.c", '#include "proto/record/batch.h"', None),
    ("node/fsm/partition/a.c", '#include "raft/env/env.h"', "may not use raft/env"),
    ("node/fsm/txn/a.c", '#include "node/shard/shard.h"', "may not use node/shard"),
    ("node/fsm/schema/a.c", '#include "proto/schema/schema.h"', "may not use proto/schema"),
    ("proto/schema/a.c", '#include "proto/native/frame.h"', "may not use proto/native"),
    ("node/shard/a.c", '#include "raft/group/group.h"', None),
    ("node/shard/a.c", '#include "node/service/produce.h"', "may not use node/service"),
    ("node/service/a.c", '#include "node/native/door.h"', "may not use node/native"),
    ("node/service/a.c", '#include "node/control/control.h"', None),
    ("node/control/a.c", '#include "node/service/verb.h"', "may not use node/service"),
    ("node/control/a.c", '#include "node/conn/conn.h"', "may not use node/conn"),
    ("node/control/a.c", '#include "node/cluster/cluster.h"', None),
    ("node/cluster/a.c", '#include "node/control/control.h"', "may not use node/control"),
    ("node/native/a.c", '#include "proto/native/frame.h"', None),
    ("node/native/a.c", '#include "proto/kafka/api.h"', "may not use proto/kafka"),
    ("node/kafka/a.c", '#include "proto/native/frame.h"', "may not use proto/native"),
    ("node/kafka/a.c", '#include "node/native/door.h"', "may not use node/native"),
    ("node/http/a.c", '#include "node/kafka/door.h"', "may not use node/kafka"),
    ("node/conn/a.c", '#include "node/native/door.h"', None),
    ("node/daemon/main.c", '#include "node/conn/conn.h"\n#include "node/config/config.h"', None),
    ("node/conn/a.c", '#include "node/config/config.h"', "may not use node/config"),
    ("node/config/a.c", '#include "node/control/control.h"', None),
    ("node/daemon/main.c", '#include "client/src/engine.h"', "may not use client"),
    ("client/src/a.c", '#include "proto/native/frame.h"', None),
    ("client/src/a.c", '#include "raft/env/env.h"', "may not use raft/env"),
    ("client/cli/a.c", '#include "node/config/config.h"', "may not use node"),
    ("client/examples/a.c", '#include "client/src/engine.h"', "examples see what users see"),
    ("client/examples/orders/a.c", '#include "client/examples/common/loop.h"', None),
    ("client/examples/a.c", "#include <cairn/cairn.h>", None),
    ("raft/wal/a.c", '#include "tests/sim/world/disk.h"', "written from the root"),
    ("raft/wal/a.c", '#include "wal.h"', "written from the root"),
    ("raft/wal/a.c", "#include <proto/base/err.h>", "with quotes"),
    ("raft/wal/a.c", "#include HEADER", "cannot be read"),
    ("raft/wal/a.c", '  #  include "node/config/config.h" /* odd spacing */', "may not use node"),
    ("raft/attic/a.c", "", "in no room"),
    ("raft/wal/a.c", '#include "raft/attic/a.h"', "in no room"),
    # libraries and threads
    ("raft/core/a.c", "#include <raft.h>\n#include <raft/uv.h>", None),
    ("raft/group/a.c", "#include <raft.h>", "raft/core only"),
    ("raft/wal/a.h", "#include <raft/fixture.h>", "raft/core only"),
    ("raft/env/a.c", "#include <uv.h>", None),
    ("client/src/a.c", "#include <uv.h>\n#include <pthread.h>", None),
    ("client/cli/a.c", "#include <uv.h>", "libuv"),
    ("node/conn/a.c", "#include <uv.h>", "libuv"),
    ("proto/base/buf.c", "#include <pthread.h>", None),
    ("proto/base/entry.c", "#include <pthread.h>", "threads and locks"),
    ("node/shard/a.c", "#include <pthread.h>", None),
    ("raft/group/a.c", "#include <threads.h>", "threads and locks"),
    # clock and randomness
    ("raft/core/a.c", "int f(void) { return (int)time(NULL); }", "time()"),
    ("raft/wal/a.c", "clock_gettime(CLOCK_MONOTONIC, &t);", "clock_gettime()"),
    ("node/fsm/txn/a.c", "x = rand ();", "rand()"),
    ("node/control/a.c", "x = random();", "random()"),
    ("node/daemon/main.c", "gettimeofday(&tv, NULL);", "gettimeofday()"),
    ("proto/native/a.h", "getrandom(b, 8, 0);", "getrandom()"),
    ("node/shard/a.c", "usleep(1);", "usleep()"),
    ("raft/env/env_uv.c", "clock_gettime(CLOCK_MONOTONIC, &t); getrandom(b, 8, 0);", None),
    ("client/src/driver.c", "clock_gettime(CLOCK_MONOTONIC, &t);", None),
    ("client/examples/a.c", "clock_gettime(CLOCK_MONOTONIC, &t);", "clock_gettime()"),
    ("raft/core/a.c", "x = env->random(env); t = e.time(); entry_time(e); uint64_t (*random)(void);", None),
    ("raft/core/a.c", '/* time() is env\'s */ // rand()\nlog("time(x)");', None),
    ("raft/core/a.c", '/* #include <uv.h> */\n// #include <raft.h>\n#include <stdint.h>', None),
    ("raft/wal/a.c", 'const char *s = "/*"; x = rand(); /* */', "rand()"),
    # installed headers
    ("client/include/cairn/a.h", '#include <stdint.h>\n#include "cairn/types.h"', None),
    ("client/include/cairn/a.h", '#include "proto/base/err.h"', "installed headers"),
    ("client/include/cairn/a.h", "#include <sys/types.h>", "installed headers"),
    ("node/native/a.c", '#include "cairn/types.h"', "the client and its users"),
]


def self_check():
    bad = 0
    for path, source, expected in CASES:
        got = [text for _, text in check_source(path, source)]
        right = not got if expected is None else len(got) == 1 and expected in got[0]
        if not right:
            print(f"self-check: {path}: {source!r}: expected {expected!r}, got {got!r}")
            bad += 1
    lines = check_source("raft/wal/a.c", '/* a\n b */\n#include \\\n "node/config/config.h"\n\nint x = rand();\n')
    if [line for line, _ in lines] != [3, 5]:  # a continued line counts as one
        print(f"self-check: wrong lines {lines!r}")
        bad += 1
    print(f"layering: self-check of {len(CASES) + 1} cases, {bad} wrong")
    return 1 if bad else 0


def main():
    if sys.argv[1:] == ["--self-check"]:
        return self_check()
    if len(sys.argv) != 2:
        print(__doc__, file=sys.stderr)
        return 2
    return self_check() or check_tree(pathlib.Path(sys.argv[1]))


if __name__ == "__main__":
    sys.exit(main())
