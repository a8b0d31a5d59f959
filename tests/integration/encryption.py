#!/usr/bin/env python3
"""encryption.py BUILD_DIR: encrypted backups and segments with real keyring files: what the bucket reveals, forgeries,
rotation and missing keys. tests/unit/node/service/test_encryption.c has the cases that need exact timing."""

import base64
import contextlib
import gzip
import hashlib
import json
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, native, say, wait_until
from monitoring import scrape

CAIRND = Path(sys.argv[1]).resolve() / "node" / "cairnd"
LIMIT_S = 120
RECORDS = 40
MARKERS = {place: f"marker_in_{place}" for place in ("value", "key", "header", "schema", "user", "topic", "segment")}
SCHEMA = json.dumps({"type": "record", "name": MARKERS["schema"], "fields": [{"name": "id", "type": "long"}]})
TIERED = "-c remote.storage.enable=true -c segment.bytes=8000 -c local.retention.bytes=0 -c retention.ms=-1"
TRAILER_BYTES = 48
SEGMENT_BLOCKS, BLOCK_SIZE, BLOCK_SHA256 = 3, 1, 2  # field numbers in proto/native/bucket.proto


def cairnd(*words, status=0, says=""):
    done = subprocess.run([CAIRND, *words], capture_output=True, text=True, check=False)
    check(done.returncode == status and says in done.stdout + done.stderr, done)
    return done.stdout


def write_keys(path, *lines):
    """Replaces the file in one step, so that no node reads half of it."""
    new = Path(f"{path}.new")
    new.write_bytes("".join(lines).encode())
    return new.rename(path)


def give_keys(nodes, *lines):
    for node in nodes:
        write_keys(node.config["bucket.keys.file"], *lines)


@contextlib.contextmanager
def cluster_with(n_nodes, *lines, config=None):
    with Cluster(str(CAIRND), n_nodes, config={"http.listen": "127.0.0.1:0", **(config or {})}) as cluster:
        for node in cluster.nodes.values():
            node.config["bucket.keys.file"] = Path(cluster.dir, f"keys{node.id}")
        give_keys(cluster.nodes.values(), *lines)
        cluster.start()
        cluster.wait_formed(limit_s=LIMIT_S)
        yield Cairn(cluster)


def use_bucket(cairn, folder):
    cairn.until(f"config alter bucket.url={folder.as_uri()} backup.interval.ms=3600000 backup.pause.max.ms=5000")


def findings(cairn):
    report = cairn.attempt("cluster check --json").stdout
    return {finding["code"] for finding in json.loads(report or "{}").get("findings", [])}


def append_tiered(cairn, topic):
    for part in range(4):
        lines = "".join(f"{MARKERS['segment']} {part} {i:0900}\n" for i in range(RECORDS // 4))
        cairn.run(f"produce {topic}", stdin=lines)


def await_segments(cairn, topic, local_start):
    def is_remote():
        partition = json.loads(cairn.until(f"topic describe {topic} --json"))["partitions"][0]
        return (partition.get("tiered") or {}).get("local_start", 0) >= local_start

    wait_until(f"the records of {topic} leave the disks", is_remote, LIMIT_S, 0.2)


def fill(cairn, folder):
    use_bucket(cairn, folder)
    cairn.run(f"topic create {MARKERS['topic']} --partitions 1")
    cairn.run(f"topic create tiered --partitions 1 {TIERED}")
    record = f"{MARKERS['key']}={MARKERS['value']}\n"
    cairn.run(f"produce {MARKERS['topic']} -K = -H {MARKERS['header']}=1", stdin=record)
    cairn.run("schema register orders-value", stdin=SCHEMA)
    cairn.run(f"user create {MARKERS['user']}", stdin="secret\n")
    append_tiered(cairn, "tiered")
    await_segments(cairn, "tiered", RECORDS // 2)
    cairn.until("backup now")


def contents(folder):
    """The names and bytes of all objects. Uploads that are under way can vanish."""
    found = b""
    for path in folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError):
            found += str(path.relative_to(folder)).encode() + path.read_bytes()
    return found


def markers_in(folder):
    stored = contents(folder)
    return {place for place, marker in MARKERS.items() if marker.encode() in stored}


def check_no_secret(cairn, folder, secrets):
    """@secrets are bytes, which may not appear in any encoding."""
    report = Path(cairn.cluster.dir, "report.tar.gz")
    cairn.run(f"cluster report --output {report}", status=None)
    told = cairn.run("bucket keys --json", status=None) + cairn.run("config describe --json")
    told += "".join(node.log() + scrape(node) for node in cairn.cluster.running())
    everything = told.encode() + gzip.decompress(report.read_bytes()) + contents(folder)
    for secret in secrets:
        forms = secret, base64.b64encode(secret).rstrip(b"="), secret.hex().encode()
        check(not any(form in everything for form in forms), "a secret has left its file")


def key_states(cairn):
    return {key["name"]: key["state"] for key in json.loads(cairn.until("bucket keys --json"))["keys"]}


@contextlib.contextmanager
def forged(path, change):
    """Lets @change alter the blocks and the footer, and corrects the trailer, as anybody can without a key."""
    intact = path.read_bytes()
    trailer = intact[-TRAILER_BYTES:]
    footer_offset = len(intact) - TRAILER_BYTES - int.from_bytes(trailer[32:36], "little")
    blocks, footer = change(intact[:footer_offset], intact[footer_offset:-TRAILER_BYTES])
    size = len(footer).to_bytes(4, "little")
    path.write_bytes(blocks + footer + hashlib.sha256(footer).digest() + size + trailer[36:])
    yield
    path.write_bytes(intact)


def with_other_hmac(blocks, footer):
    return blocks, footer[:-1] + bytes([footer[-1] ^ 1])


def with_last_byte_changed(blocks, footer):
    block = native.decode(native.decode(footer)[SEGMENT_BLOCKS][-1])
    blocks = blocks[:-1] + bytes([blocks[-1] ^ 1])
    return blocks, footer.replace(block[BLOCK_SHA256][0], hashlib.sha256(blocks[-block[BLOCK_SIZE][0] :]).digest())


@contextlib.contextmanager
def renamed(path):
    """The same segment under another id, which a forger is free to choose."""
    other = path.with_name(path.name[:-1] + ("0" if path.name[-1] != "0" else "1"))
    old_id, new_id = (bytes.fromhex(p.name[-16:])[::-1] for p in (path, other))
    with forged(path, lambda blocks, footer: (blocks, footer.replace(old_id, new_id))):
        path.rename(other)
        yield
        other.rename(path)


def with_unknown_field(blocks, footer):
    """Any change that the segment's own hashes do not notice."""
    return blocks, footer + b"\x78\x01"


def verify_mixed(folder, keys):
    """The tiered partition has plaintext segments, and an encrypted backup."""
    verify = "bucket", "verify", folder.as_uri()
    with_keys = *verify, "--keys-file", keys
    report = json.loads(cairnd(*with_keys, "--json"))
    check(report["intact"] and report["unauthenticated_segments"] == 0, report)
    segment = min(folder.rglob("seg-*"))
    for forgery, says in (
        (forged(segment, with_unknown_field), f"{segment.name} is forged"),
        (renamed(segment), "for offsets 0 to"),
    ):
        with forgery:
            cairnd(*verify, says="add --keys-file to detect forgeries")
            cairnd(*with_keys, status=1, says=says)
    pack = max(path for point in report["points"] for path in folder.rglob(f"packs/{point['point']:020}-*"))
    intact = pack.read_bytes()
    for at in -40, -16, -1:
        damaged = bytearray(intact)
        damaged[at] ^= 1
        pack.write_bytes(damaged)
        cairnd(*verify, status=1, says=f"{pack.name} is damaged")


def bad_input(home, line):
    cairnd("key", "new", status=2, says="new NAME")
    cairnd("key", "new", "two words", status=2, says="a key's name")
    check(line != cairnd("key", "new", "a"), "two keys are the same")
    options = "--check-config", "--config", "/dev/null", "--node.id=1", "--cluster.seeds=1@127.0.0.1:7500"
    options += f"--data.dir={home}/data", f"--bucket.keys.file={home}/bad"
    for text, cause in (
        (line + line[:-3] + "\n", "line 2: a key is 32 bytes"),
        (line.split()[1], "line 1: expected a name and a key"),
        (line + cairnd("key", "new", "a"), "line 2: an earlier line has another key"),
    ):
        write_keys(home / "bad", text)
        done = subprocess.run([CAIRND, *options], capture_output=True, text=True, check=False)
        check(done.returncode != 0 and cause in done.stderr and line.split()[1][:20] not in done.stderr, done)
    for words in (
        (*options[:-1], f"--bucket.keys.file={line.strip()}"),
        ("bucket", "ls", "--keys-file", line, home.as_uri()),
    ):
        done = subprocess.run([CAIRND, *words], capture_output=True, text=True, check=False)
        check(
            done.returncode != 0 and "the key itself" in done.stderr and line.split()[1][:20] not in done.stderr, done
        )


def paste_key(cairn, line):
    """check_no_secret() then looks for it."""
    secret = line.split()[1]
    for change in f"bucket.key={line.strip()}", f"bucket.key={secret[:-1]}", f"bucket.sse.kms.key.id={secret}", secret:
        done = cairn.attempt(["config", "alter", change])
        check(done.returncode == 1 and secret[:-1] not in done.stderr, done)
    check("value=a ****" in "".join(node.log() for node in cairn.cluster.running()), "the refusal is not audited")


def plaintext_then_encrypted(folder, line):
    with cluster_with(1, line) as cairn:
        cairn.until("config alter bucket.key= --force")
        fill(cairn, folder)
        check(markers_in(folder) == set(MARKERS), f"a plaintext bucket has only {markers_in(folder)}")
        point = cairn.json("backup describe")["newest_complete"]["number"]
        cairn.until("config alter bucket.key=a")
        cairn.until("backup now")
        check(key_states(cairn) == {"": "needed", "a": "current"}, key_states(cairn))
        restore = f"restore --from {folder.as_uri()} --topic tiered --as copy"
        cairn.run(f"{restore} --point {point}", status=1, says="--allow-plaintext")
        cairn.run(f"{restore} --point {point} --allow-plaintext --dry-run", says="cannot be authenticated")
        cairn.run(restore)
        check(cairn.run("consume copy") == cairn.run("consume tiered"), "plaintext segments are restored wrongly")
        cairn.run("config alter bucket.key=", status=1, says="in plaintext")


def choose_key(cairn, a):
    nodes = cairn.cluster.nodes
    cairn.run("config alter bucket.key=b", status=1, says='no node has key "b"')
    give_keys([nodes[3]], cairnd("key", "new", "a"))
    cairn.until("config alter bucket.key=a", status=1, says='on node 3, the keyring has the wrong key "a"')
    give_keys([nodes[3]], "\ufeff# as Windows saves it\r\n\r\n", a.strip(), " \r\n#")
    cairn.until("config alter bucket.key=a")


def lose_and_regain_key(cairn, folder, a):
    """All nodes start with a wrong key."""
    nodes = cairn.cluster.nodes.values()
    cairn.cluster.power_cut()
    give_keys(nodes, cairnd("key", "new", "a"))
    cairn.cluster.restart_all()
    cairn.until("backup now", status=1, says='the wrong key "a"')
    append_tiered(cairn, "tiered")
    wait_until("the finding", lambda: "bucket_key_missing" in findings(cairn), LIMIT_S, 0.2)
    cairn.until("bucket keys", status=1, says='the wrong key "a"')
    cairn.until("config alter bucket.key=a", status=1, says='have another key "a"')
    cairn.until("cluster check", status=None, says="Unreadable offsets: 0 to ")
    give_keys(nodes, a)
    await_segments(cairn, "tiered", RECORDS)
    check(len(cairn.run("consume tiered").splitlines()) == 2 * RECORDS, "tiered records are missing")
    check(not markers_in(folder), "something was uploaded in plaintext")

    give_keys(nodes, "malformed")
    wait_until("the finding", lambda: "bucket_keys_not_loaded" in findings(cairn), LIMIT_S, 0.2)
    cairn.until("backup now")


def rotate(cairn, a, b):
    give_keys(cairn.cluster.nodes.values(), a, b)
    cairn.until("config alter bucket.key=b")
    append_tiered(cairn, "tiered")

    def only_segments_have_old_key():
        cairn.until("backup now")
        return json.loads(cairn.until("bucket keys --json"))["keys"][0]["partitions"] == 0

    wait_until("all partitions are uploaded again", only_segments_have_old_key, LIMIT_S, 0.2)
    check(key_states(cairn) == {"a": "needed", "b": "current"}, key_states(cairn))


def spare_key(cairn, a, b):
    """A node that is down may have the only replica of a partition with that key."""
    give_keys(cairn.cluster.nodes.values(), a, b, cairnd("key", "new", "c"))
    wait_until("the key is unused", lambda: key_states(cairn).get("c") == "unused", LIMIT_S, 0.2)
    cairn.cluster.nodes[3].kill()
    wait_until("its use is unknown", lambda: key_states(cairn)["c"] == "unknown", LIMIT_S, 0.2)


def verify_offline(folder, keys, a, b):
    verify = "bucket", "verify", folder.as_uri()
    with_keys = *verify, "--keys-file", keys
    cairnd(*verify, says="The backup is intact")
    write_keys(keys, b)
    check("damaged" not in cairnd(*with_keys, status=2, says='lacks key "a"'), "a missing key counts as damage")
    write_keys(keys, a, b)
    cairnd(*with_keys, says="The backup is intact")
    number = json.loads(cairnd("bucket", "ls", folder.as_uri(), "--json"))["points"][0]["point"]
    cairnd(*with_keys, "--point", str(number), says="Restore points: 1,")
    cairnd(*with_keys, "--point", str(number + 1), status=2, says="no restore point")
    newest = folder / json.loads(cairnd("bucket", "ls", folder.as_uri(), "--json"))["points"][0]["name"]
    for path, change in (newest, with_other_hmac), (min(folder.rglob("seg-*")), with_last_byte_changed):
        with forged(path, change):
            cairnd(*verify, says="add --keys-file to detect forgeries")
            cairnd(*with_keys, status=1, says=f"{path.name} is forged")


def restore_cluster(folder, own, records, a, b):
    restore = f"restore --from {folder.as_uri()}"
    with cluster_with(1) as cairn:
        cairn.until("config alter bucket.key= --force")
        use_bucket(cairn, own)
        cairn.run(restore, status=1, says='lacks key "b"')
        give_keys(cairn.cluster.nodes.values(), b)
        cairn.until(f"{restore} --dry-run", status=1, says='lacks key "a"')
        cairn.run(f"{restore} --allow-partial --open-early", status=1, says='Topic "tiered" needs it')
        give_keys(cairn.cluster.nodes.values(), a, b)
        cairn.until(f"{restore} --dry-run", status=1, says="bucket.key=b")
        cairn.until("config alter bucket.key=b")
        cairn.run(restore)
        cairn.run("restore finish")
        check(key_states(cairn)["a"] == "needed", "a restored key is not needed before the next point")
        for topic, expected in records.items():
            check(cairn.run(f"consume {topic}") == expected, f"{topic} differs from the original")
        cairn.until("backup now")
        check(key_states(cairn)["a"] == "needed", "the restored cluster does not list the key of its segments")
        keys = cairn.cluster.nodes[1].config["bucket.keys.file"]
        cairnd("bucket", "verify", own.as_uri(), "--keys-file", keys, says="is intact")  # a snapshot lists the segments
        check(not markers_in(own), f"the restored cluster's bucket has {markers_in(own)}")


def restore_without_key(folder, own, records, b):
    """Key "a" is lost. The first segments have it, and the last records do not."""
    restore = f"restore --from {folder.as_uri()} --topic tiered"
    with cluster_with(1, b) as cairn:
        cairn.until("config alter bucket.key=b")
        use_bucket(cairn, own)
        cairn.run(restore, status=1, says="If the key is lost, --skip-damaged")
        cairn.run(f"{restore} --skip-damaged --dry-run", says="count as lost")
        cairn.run(f"{restore} --skip-damaged")
        (loss,) = cairn.json("restore lost")["lost"]
        check(loss["first_offset"] == 0 and loss["last_offset"] + 1 >= RECORDS, loss)
        cairn.run("restore lost", says="cairn bucket keys")
        cairn.until("bucket keys", status=1, says='lacks key "a"')
        cairn.run("restore accept-loss", status=2, says="only their key is missing")
        cairn.run("restore accept-loss --yes", says="those that are still unreadable")
        cairn.run("restore lost", says="Consume its offsets before you send its records again")
        rest = records.splitlines()[loss["last_offset"] + 1 :]
        check(cairn.run("consume tiered").splitlines() == rest, "the other records are not restored")
        cairn.run("restore finish", says="records may be missing")
        cairn.run("restore describe --wait")
        cairn.until("backup now")
        newest = cairn.json("backup describe")["newest_complete"]["number"]
        keys = cairn.cluster.nodes[1].config["bucket.keys.file"]
        cairnd("bucket", "verify", own.as_uri(), "--keys-file", keys, "--point", str(newest), says="is intact")


def remove_absent_node(folder, own, b):
    """Key "a" counts as lost again when the node that might have had it is no longer part of the cluster."""
    with cluster_with(4, b) as cairn:
        cairn.until("config alter bucket.key=b")
        use_bucket(cairn, own)
        cairn.until(f"restore --from {folder.as_uri()} --topic tiered --skip-damaged")
        cairn.cluster.nodes[4].kill()
        cairn.until("restore lost", says='node 4 does not respond, and may have key "a"')
        cairn.until("restore accept-loss --yes", status=1, says="no segment is lost")
        cairn.until("node decommission 4 --yes --wait")
        cairn.until("restore lost", says="unreadable")


def main():
    a, b = cairnd("key", "new", "a"), cairnd("key", "new", "b")
    with tempfile.TemporaryDirectory(prefix="cairn-encryption-") as name:
        home = Path(name)
        folder = home / "encrypted"
        bad_input(home, a)
        plaintext_then_encrypted(home / "plaintext", a)
        write_keys(home / "keys", a)
        verify_mixed(home / "plaintext", home / "keys")
        say("a plaintext bucket has all markers, and stays readable")
        with cluster_with(3, a) as cairn:
            choose_key(cairn, a)
            paste_key(cairn, a)
            fill(cairn, folder)
            lose_and_regain_key(cairn, folder, a)
            rotate(cairn, a, b)
            records = {topic: cairn.run(f"consume {topic}") for topic in ("tiered", MARKERS["topic"])}
            check_no_secret(cairn, folder, [base64.b64decode(line.split()[1]) for line in (a, b)])
            spare_key(cairn, a, b)
        check(not markers_in(folder), f"an encrypted bucket has {markers_in(folder)}")
        say("an encrypted bucket has no marker")
        verify_offline(folder, home / "keys", a, b)
        restore_cluster(folder, home / "restored", records, a, b)
        say("the backup is restored with both keys")
        restore_without_key(folder, home / "partial", records["tiered"], b)
        remove_absent_node(folder, home / "absent", b)


if __name__ == "__main__":
    main()
