"""The cairn command names the limit that was exceeded, and the cause when it cannot use a file.

command_limits.py BUILD_DIR
"""

import json
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, say

MIB = 1 << 20


def write(cairn, name, text="", size=None):
    """With `size`, the file is sparse."""
    path = Path(cairn.cluster.dir, name)
    with path.open("w") as file:
        file.write(text)
        file.truncate(size)
    path.chmod(0o600)


def names_and_counts(cairn):
    long_id = "x" * 32768
    for line, status, says in (
        ("partition move t/0 --replicas 8", 1, "1 to 7"),
        ("topic alter t --replicas 8", 1, "1 to 7"),
        (f"group describe {long_id}", 1, "at most 32767 bytes"),
        (f"group reset-offsets {long_id} -t t --to-earliest", 1, "at most 32767 bytes"),
        (f"txn abort {long_id}", 1, "1 to 32767 bytes"),
        (f"group retries {'x' * 1000} on", 1, "at most 249 bytes"),
        ("consume t --group g -X session_timeout_ms=31m", 1, "group.max.session.timeout.ms"),
        ("produce t -X LINGER_MS=1", 2, "names are in lower case"),
        ("config set " + " ".join(f"group.g{i}.lag.muted=true" for i in range(65)), 2, "at most 64 configs"),
        (f"restore --from file://{cairn.cluster.dir}/absent --dry-run --list 1001", 1, "at most 1000 points"),
    ):
        cairn.run(line, status, says)


def schemas(cairn):
    cairn.run("schema register large", 1, "the limit is 1 MiB", json.dumps({"type": "int", "doc": "x" * MIB}))
    for subject, schema, value, says in (
        ("a", {"type": "bytes", "logicalType": "decimal", "precision": 5000}, '"' + "9" * 1001 + '"', "1000 digits"),
        ("b", {"type": "bytes", "logicalType": "decimal", "precision": 5000}, '"1e2000"', "1000 digits"),
        ("c", {"type": "bytes", "logicalType": "big-decimal"}, '"' + "9" * 1001 + '"', "1000 digits"),
        ("d", {"items": {"$ref": "#"}}, "[" * 250 + "]" * 250, "200 levels"),
    ):
        cairn.run(f"schema register {subject}", stdin=json.dumps(schema))
        cairn.run(f"produce t --schema {subject}", 1, says, value)
    cairn.run("produce t --schema a", stdin='"' + "9" * 1000 + '"')


def mirror_addresses(cairn):
    own = cairn.cluster.kafka_bootstrap()
    cairn.run("mirror check --from " + ",".join([own] * 33), 2, "at most 32 addresses")
    write(cairn, "many.properties", "bootstrap.servers=" + ",".join([own] * 34))
    cairn.run("mirror check --source-config many.properties", None, "the last 2 are not used")
    write(cairn, "upper.properties", f"BOOTSTRAP.SERVERS={own}")
    cairn.run("mirror check --source-config upper.properties", 2, "keys must be in lower case")


def profiles(cairn):
    write(cairn, "huge-token", size=2 * MIB)
    for text, says in (
        ("user = ann\nPassword = secret\n", "line 2: the name must be in lower case"),
        ("[default]\nuser = ann\n", "no sections"),
        ("tls-ca-file = ca.crt\n", "letters, digits, '_' and '.'"),
        ("user = ann\n", "password is missing"),
        ("password = secret\n", "user is missing"),
        (f"user = {'x' * 256}\npassword = secret\n", "1 to 255 bytes"),
        ("token_file = absent\n", "No such file"),
        ("token_file = huge-token\n", f"at most {MIB} bytes"),
        ("confirm = perhaps\n", "true or false"),
    ):
        write(cairn, "profile", text)
        done = cairn.attempt("topic list --profile ./profile")
        check(done.returncode == 2 and says in done.stderr and "secret" not in done.stderr, f"{text!r}: {done}")


def long_client_ids_stay_whole(cairn):
    """The quota applies only if the node gets the whole id."""
    name = "x" * 1024
    cairn.run(f"quota set --client {name} --partitions 0.001")
    write(cairn, "profile", f"client_id = {name}\n")
    cairn.until("topic create throttled-0 -p 50 --profile ./profile --if-missing")
    cairn.run("topic create throttled-1 -p 1 --profile ./profile --timeout 1s", None, "quota")
    write(cairn, "profile", f"client_id = {name}y\n")
    cairn.run("topic create unthrottled -p 1 --profile ./profile")


def large_files(cairn):
    write(cairn, "huge", size=1024 * MIB + 1)
    cairn.run("rebalance apply huge --yes", 1, f"at most {1024 * MIB} bytes")
    cairn.run("schema register s --file huge", 1, f"at most {4 * MIB} bytes")
    cairn.run("consume t --cursor huge", 1, f"at most {MIB} bytes")
    write(cairn, "huge", size=1024 * MIB)
    cairn.run("rebalance apply huge --yes", 1, "has a zero byte")
    write(cairn, "plan", '{\n"moves": [,]}')
    cairn.run("rebalance apply plan --yes", 1, "plan, line 2")
    cairn.run("produce t --input file huge", 1, "limit of 256 MiB")


def main(build):
    with Cluster.started(build, nodes=1) as cluster:
        cairn = Cairn(cluster)
        cairn.until("topic create t -p 1 -r 1 --if-missing")
        for case in names_and_counts, schemas, mirror_addresses, profiles, large_files, long_client_ids_stay_whole:
            case(cairn)
            say(case.__name__)


if __name__ == "__main__":
    main(sys.argv[1])
