#!/usr/bin/env python3
"""Runs the commands of the user documentation against a real cluster, and compares what they print with the pages.

    run_site.py ROOT BUILD_DIR

A reader has one terminal, so the ```sh blocks of all pages run in one shell, in the order of nav.yml, and then those
of alerts, findings and the reference. start/command.md starts their cluster. The first page has a cluster and a shell of its
own. A block ```sh foreground gets another terminal, and Ctrl-C at the end.

tests/packages runs the blocks that change the machine: ```sh build, ```sh root and ```sh image. ```sh engine needs
Docker or Kubernetes; tests/kubernetes runs some of these blocks.

A ```text block behind a ```sh block shows what the commands print. `...` stands for any text, and alone on a line for any
lines. In a block ```text example numbers, sizes, times and ids may differ. ```c blocks are whole programs and must compile.
Configuration keys, options, metrics and log events that the pages name must exist.

The pages use 127.0.0.1 to 127.0.0.4 with the default ports, and installed packages. This program puts other loopback
addresses and BUILD_DIR in their place, so it disturbs nothing else on the machine.
"""
import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time

LIMIT_S = 240  # for each block: a busy machine is slow, and time decides nothing
BLOCK = re.compile(r"^```(sh|sh \w+|text|text example|c)\n(.*?)^```$|^## (.*?)$", re.S | re.M)
PAGE = re.compile(r"^ *- .*?([\w/-]+\.md)$", re.M)
KILLED = re.compile(r"^.*: line \d+: +\d+ Killed .*\n", re.M)  # bash says so of a node that was ended with kill -9
ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
NUMBER = re.compile(r"-?\d[\d.:]*( ?([kMG]?B|[mu]?s|k)\b)?")
# Options, configuration keys, metrics and events as the pages name them: `linger_ms=2`, `log.max.bytes`, `log_full`.
NAME = re.compile(r"`([a-z]+(?:[._][a-z]+)+)(?:=[^`]*)?`")
FILES = (".md", ".py", ".jsonl", ".conf", ".service", ".logrotate", ".crt", ".key", ".sock", ".yml", ".pc")
TEST_PREFIXES = ("sim_", "jepsen_", "integration_", "interop_", "machines_")  # check_manual.py looks these up
KAFKAS = {"registry_url",  # of the pytest fixture
          "at_least_once", "max.poll.interval.ms", "bootstrap.servers", "enable.idempotence", "exactly.once.source.support",
          "buffer.memory", "client.software.name",
          "group.instance.id", "group.protocol", "group.remote.assignor", "isolation.level", "processing.guarantee",
          "enable.auto.offset.store",
          "request.timeout.ms", "schema.registry.url", "socket.timeout.ms", "topic.metadata.refresh.interval.ms",
          "topic.metadata.propagation.max.ms",
          "transaction.version", "transactional.id", "auto.offset.reset", "client.id", "fetch.min.bytes",
          "linger.ms", "max.request.size", "max.partition.fetch.bytes", "max.poll.records", "use.latest.version", "reconnect.backoff.max.ms", "transaction.timeout.ms",  # settings of Kafka's clients
          "log.dir", "metadata.log.dir", "num.network.threads", "num.io.threads", "max.incremental.fetch.session.cache.slots",
          "rack_id", "replica.selector.class", "remote.fetch.max.wait.ms",
          "offline_access",  # a scope of OpenID Connect
          "iceberg.control.topic",  # of Iceberg's sink
          "encrypt.dek.expiry.days",  # of Confluent's serializers
          "batch.size", "config.shards",  # of the producer, and of the Helm chart
          "inputs.kafka_consumer", "kafka_version", "server.properties", "api.version.request",  # of Telegraf and Kafka
          "bearer.auth.logical.cluster", "bearer.auth.identity.pool.id",  # of Confluent's registry client
          "json_name", "resources.limits.cpu"}  # names of Kafka's brokers, of Protobuf and of Kubernetes
# Small files: the test needs little of the disk.
SETTINGS = {"CAIRND_LOG_FILE_BYTES": "32M", "CAIRND_LOG_MAX_BYTES": "1G", "CAIRND_LOG_RESERVE_BYTES": "64M"}
# The reader goes on when the command has printed the last line that the page shows.
FOREGROUND = """env --default-signal=INT %s &
other_terminal=$!
trap 'kill -INT $other_terminal; wait $other_terminal || [ $? = 130 ]' EXIT
until grep -qF %s %s; do kill -0 $other_terminal; sleep 0.2; done
"""


class Block:
    def __init__(self, page, kind, text, section):
        self.page, self.kind, self.text, self.section = page, kind, text, section
        self.shows = None  # the text block behind it


def read_pages(site):
    pages = PAGE.findall((site / "nav.yml").read_text(encoding="utf-8"))
    pages += sorted({str(p.relative_to(site)) for p in site.rglob("*.md")} - set(pages))
    blocks = []
    for page in pages:
        section = ""
        for m in BLOCK.finditer((site / page).read_text(encoding="utf-8")):
            if m[1] is None:
                section = m[3]
            elif m[1].startswith("text"):
                if blocks[-1].page != page or blocks[-1].shows:
                    sys.exit("%s: no commands belong to the output %r" % (page, m[2].splitlines()[0]))
                blocks[-1].shows = (m[1] != "text", m[2])
            else:
                blocks.append(Block(page, m[1], m[2], section))
    return pages, blocks


def normal(line, example):
    if example:
        line = NUMBER.sub("N", ID.sub("ID", line))
    return " ".join(line.split())


def matches(printed, shown):
    return re.fullmatch(".*".join(map(re.escape, shown.split("..."))), printed) is not None


def differs(printed, shown, example):
    """The first line of the page that the commands did not print in its place, or None."""
    have = [normal(line, example) for line in printed.splitlines()]
    at, anywhere = 0, False
    for line in shown.splitlines():
        if line.strip() == "...":
            anywhere = True
            continue
        want = normal(line, example)
        while anywhere and at < len(have) and not matches(have[at], want):
            at += 1
        if at == len(have) or not matches(have[at], want):
            return line
        at, anywhere = at + 1, False
    return None if anywhere or at == len(have) else "(the end)"


def script_part(block, output):
    text = block.text
    if block.kind == "sh foreground":  # what it says later goes to standard error, and is not on the page
        text = FOREGROUND % ("%s 2>%s.later" % (text.strip(), output), shlex.quote(block.shows[1].splitlines()[-1]), output)
    return "exec >%s 2>&1\n%s" % (output, text)


def wait_while_advancing(shell, folder):
    """The shell's exit status. Raises TimeoutExpired if no block has begun for LIMIT_S."""
    while True:
        began = len(list(folder.glob("out.*")))
        try:
            return shell.wait(LIMIT_S)
        except subprocess.TimeoutExpired:
            if len(list(folder.glob("out.*"))) == began:
                raise


def run_shell(blocks, root, env, places, folder):
    """Returns (status, [output of each block that began])."""
    script = folder / "script"
    text = "\n".join(script_part(b, folder / ("out.%d" % i)) for i, b in enumerate(blocks))
    for shown, real in places.items():
        text = text.replace(shown, real)
    script.write_text(text, encoding="utf-8")
    shell = subprocess.Popen(["bash", "-e", str(script)], cwd=root, env=env, stdin=subprocess.DEVNULL,
                             stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)
    try:
        status = wait_while_advancing(shell, folder)
    except subprocess.TimeoutExpired:
        status = "no end after %d s" % LIMIT_S
    finally:
        try:
            os.killpg(shell.pid, signal.SIGKILL)  # the shell and its nodes: a session of its own
        except ProcessLookupError:
            pass
        shell.wait()
    outputs = []
    for i in range(len(blocks)):
        path = folder / ("out.%d" % i)
        if not path.exists():
            break
        text = path.read_text(encoding="utf-8", errors="replace")
        for shown, real in places.items():
            text = text.replace(real, shown)
        outputs.append(KILLED.sub("", text))
    return status, outputs


def run_blocks(blocks, root, env, places):
    """Runs @blocks in one shell, with {text on the page: text to run} of @places. Returns how many print something else."""
    with tempfile.TemporaryDirectory(prefix="cairn-site-") as folder:
        status, outputs = run_shell(blocks, root, env, places, pathlib.Path(folder))
        later = "".join(path.read_text() for path in pathlib.Path(folder).glob("*.later"))
    failed = 0
    for b, printed in zip(blocks, outputs):
        line = differs(printed, b.shows[1], b.shows[0]) if b.shows else None
        if line is not None:
            failed += 1
            print("%s: these commands print something else, from \"%s\" on:\n%s--- they print:\n%s" %
                  (b.page, line, b.text, printed[-4000:]))
    if status != 0:
        b = blocks[len(outputs) - 1]
        sys.exit("%s: this block ends the shell with %s:\n%s--- it prints:\n%s%s" % (b.page, status, b.text, outputs[-1][-4000:], later))
    return failed


def check_c(root, block, folder):
    path = folder / "page.c"
    path.write_text(block.text, encoding="utf-8")
    run = subprocess.run(["cc", "-std=c11", "-Wall", "-Wextra", "-Werror", "-fsyntax-only", "-I", str(root / "client/include"),
                          str(path)], capture_output=True, text=True, timeout=LIMIT_S)
    return run.stderr


def schema_names(schema, prefix=""):
    """The dotted names of a JSON Schema's properties, such as tls.issuer.name."""
    for name, inner in schema.get("properties", {}).items():
        yield prefix + name
        yield from schema_names(inner, prefix + name + ".")


def check_names(root, site):
    """Yields (page, name) for each name that the programs do not know."""
    sources = "".join(p.read_text(encoding="utf-8") for room in ("node", "raft", "client", "proto")
                      for p in sorted((root / room).rglob("*")) if p.suffix in (".c", ".h", ".def"))
    known = set(re.findall(r'"(?:group\.\*\.)?([a-z]+(?:[._][a-z]+)+)"', sources)) | KAFKAS
    protos = "".join(p.read_text(encoding="utf-8") for p in (root / "proto").rglob("*.proto"))
    # The API takes its parameters from the fields of messages, and the audit log its calls from a table.
    known |= set(re.findall(r"(\w+) = \d+\b", protos))
    known |= {word.lower() for word in re.findall(r"\b[A-Z]+_([A-Z_]+) = \d+;", protos)}  # its JSON has enums as words
    known |= set(re.findall(r"^X\(([a-z_]+),", sources, re.M))
    known |= set(re.findall(r"# HELP (\w+)", sources))
    # Tables of metrics leave the prefix out.
    known |= {"cairn_" + name for name in known}
    known |= set(schema_names(json.loads((root / "deploy/helm/cairn/values.schema.json").read_text(encoding="utf-8"))))
    removed = set(re.findall(r"\w+", "".join(p.read_text() for p in root.glob("tests/compat/releases/*/removed.txt"))))
    for page in sorted(site.rglob("*.md")):
        for name in NAME.findall(page.read_text(encoding="utf-8")):
            if page.name == "releases.md" and name in removed:
                continue
            if name not in known and not name.endswith(FILES) and not name.startswith(TEST_PREFIXES):
                yield page.name, name


def main():
    root, build = pathlib.Path(sys.argv[1]).resolve(), pathlib.Path(sys.argv[2]).resolve()
    site = root / "deploy/site"
    pages, blocks = read_pages(site)
    network = "127.%d.%d." % (10 + os.getpid() // 250 % 200, os.getpid() % 250 + 1)
    places = {"cairn try": "cairn try --address 127.0.0.1", "127.0.0.": network,
              "/usr/share/doc/libcairn-dev/examples": "client/examples",
              "$(pkg-config --cflags --libs cairn)": "-I client/include -L {0} -lcairn -Wl,-rpath,{0}".format(build / "client")}
    commands = [b for b in blocks if b.kind in ("sh", "sh foreground")]
    begin = time.monotonic()
    with tempfile.TemporaryDirectory(prefix="cairn-site-") as name:
        folder = pathlib.Path(name)
        for b in blocks:
            errors = check_c(root, b, folder) if b.kind == "c" else ""
            if errors:
                sys.exit("%s: this program does not compile:\n%s" % (b.page, errors))
        env = {k: v for k, v in os.environ.items() if not k.startswith("CAIRN")}
        env.update(SETTINGS, HOME=name, TMPDIR=name, COLUMNS="120", CAIRN_BOOTSTRAP=network + "1:7400",
                   PATH="%s/node:%s/client:%s" % (build, build, env["PATH"]))
        failed = run_blocks([b for b in commands if b.page == "index.md"], root, env, places)
        failed += run_blocks([b for b in commands if b.page != "index.md"], root, env, places)
    for page, name in check_names(root, site):
        failed += 1
        print("%s: the programs do not know the name %s" % (page, name))
    print("site: %d pages, %d blocks in %.0f s, %d wrong" % (len(pages), len(commands), time.monotonic() - begin, failed))
    sys.exit(1 if failed or not commands else 0)


if __name__ == "__main__":
    main()
