"""A wrong configuration gives one line that names the key, exit status 2, and leaves no files. An error that may pass
gives exit status 1."""
import os
import re
import socket
import subprocess

from cluster import Cluster, check, say


def run(env, arguments, environment=None):
    extra = {k: v for k, v in os.environ.items() if not k.startswith("CAIRN")}
    extra.update(environment or {})
    p = subprocess.run([env.cairnd] + arguments, capture_output=True, text=True, timeout=30, env=extra,
                       stdin=subprocess.DEVNULL)
    return p.returncode, p.stdout, p.stderr


def refused(env, what, arguments, words, environment=None, log_lines=False, expected=2):
    """@log_lines: the node had begun to start, so there may be log lines before the error."""
    status, _, said = run(env, arguments, environment)
    lines = said.splitlines()
    complaints = [line for line in lines if line.startswith("cairnd: ")]
    say("%-20s exit %d: %s" % (what, status, complaints))
    check(status == expected, "%s: exit %d, not %d: %s" % (what, status, expected, said))
    check(len(complaints) == 1, "%s: not one line: %s" % (what, said))
    check(log_lines or len(lines) == 1, "%s: more than one line: %s" % (what, said))
    for word in words:
        check(word in complaints[0], "%s: the line does not name %s: %s" % (what, word, complaints[0]))


def image_warns_of_kafka_variables(env):
    """The image's command goes on to run cairnd, which here ends at a file that does not exist."""
    variables = {"KAFKA_ADVERTISED_LISTENERS": "A://broker:1", "KAFKA_CFG_NUM_PARTITIONS": "3", "KAFKA_ODD": "1",
                 "KAFKA_PORT": "9092", "KAFKA_SSL_KEY_PASSWORD": "swordfish", "KAFKA_SERVICE_HOST": "127.0.0.1",
                 "KAFKA_UI_PORT": "tcp://127.0.0.1:1", "KAFKA_PORT_9092_TCP_ADDR": "127.0.0.1",
                 "CAIRND_CONFIG": "/absent", "PATH": os.path.dirname(os.path.abspath(env.cairnd)) + ":/usr/bin:/bin"}
    script = os.path.join(os.path.dirname(__file__), "../../deploy/container-start")
    said = subprocess.run(["bash", script], capture_output=True, text=True, timeout=30, env=variables).stderr
    check(set(re.findall(r"\bKAFKA_\w+", said)) == set(list(variables)[:5]) and "swordfish" not in said, said)
    for words in "CAIRND_ADVERTISED_LISTENERS", "CAIRND_TOPIC_DEFAULT_PARTITIONS", "CAIRND_TLS_DIR", "cairnd: /absent":
        check(words in said, "%s is missing: %s" % (words, said))


def explain_reads_properties(env):
    text = "! a\r\nssl.key.password: swordfish\r\nsasl.jaas.config a \\\r\n  swordfish\r\nswordfish==\r\n"
    text += 'export KAFKA_NUM_PARTITIONS=3\n  - "KAFKA_SSL_KEY_PASSWORD=swordfish"\n- swordfish_\n'
    done = subprocess.run([env.cairnd, "explain", "-", " num.partitions = 3", "CLUSTER_ID\r", "ssl.key.password swordfish"],
                          input=text, capture_output=True, text=True, timeout=30)
    lines = done.stdout.splitlines()
    words = "tls.dir", "cairn user create", "line 5", "CAIRND_TOPIC_DEFAULT_PARTITIONS", "CAIRND_TLS_DIR", "line 8"
    words += "topic.default.partitions", "its own id", "tls.dir"
    check(len(lines) == len(words) and all(word in line for word, line in zip(words, lines)), done.stdout)
    check(done.returncode == 1 and "swordfish" not in done.stdout + done.stderr, done.stdout + done.stderr)


def config_errors(env):
    explain_reads_properties(env)
    image_warns_of_kafka_variables(env)
    with Cluster(env.cairnd) as cluster:
        node = cluster.nodes[1]
        base = node.command()[1:]

        def without(key):
            return [a for a in base if not a.startswith("--%s=" % key)]

        refused(env, "unknown key", base + ["--node.idd=1"], ["node.idd"])
        refused(env, "unknown variable", base, ["CAIRND_NONSENSE"], environment={"CAIRND_NONSENSE": "1"})
        refused(env, "bad number", without("shards") + ["--shards=many"], ["shards", "many", "allowed"])
        refused(env, "number too large", without("shards") + ["--shards=100000"], ["shards", "100000", "allowed"])
        refused(env, "bad address", without("peer.listen") + ["--peer.listen=nowhere"], ["peer.listen", "nowhere"])
        refused(env, "bad seeds", without("cluster.seeds") + ["--cluster.seeds=x"], ["cluster.seeds"])
        refused(env, "no node id", without("node.id"), ["node.id"])
        config = os.path.join(cluster.dir, "bad.conf")
        with open(config, "w") as f:
            f.write("# a comment\nlog.level = info\nlogg.level = info\n")
        refused(env, "unknown key in file", without("log.level") + ["--config=" + config], ["bad.conf:3", "logg.level"])

        with socket.socket() as busy:
            busy.bind(("127.0.0.1", 0))
            busy.listen(1)
            address = "127.0.0.1:%d" % busy.getsockname()[1]
            refused(env, "busy client port", without("listeners") + ["--listeners=client@" + address], [address],
                    log_lines=True, expected=1)
            check(not os.path.exists(os.path.join(node.data_dir, "identity")), "a busy port, and yet an identity")
            refused(env, "busy peer port", without("peer.listen") + [
                "--peer.listen=" + address, "--peer.advertised=" + node.peer_address], [address], log_lines=True, expected=1)
            check(not os.path.exists(os.path.join(node.data_dir, "identity")), "a busy peer port, and yet an identity")

        blocker = os.path.join(cluster.dir, "a-file")
        with open(blocker, "w") as f:
            f.write("x")
        refused(env, "directory is a file", without("data.dir") + ["--data.dir=" + blocker], [blocker], log_lines=True)
        refused(env, "no parent", without("data.dir") + ["--data.dir=" + blocker + "/deep"], [blocker], log_lines=True)
        if os.geteuid() != 0:
            closed = os.path.join(cluster.dir, "closed")
            os.mkdir(closed, 0o500)
            refused(env, "not writable", without("data.dir") + ["--data.dir=" + closed], [closed], log_lines=True)
        else:
            refused(env, "not writable", without("data.dir") + ["--data.dir=/proc/cairn"], ["/proc/cairn"], log_lines=True)

        cluster.start()
        cluster.wait_formed(3)
        moved = {"--listeners=client@" + node.address: "--listeners=client@127.0.0.1:0",
                 "--kafka.listeners=kafka@" + node.kafka_address: "--kafka.listeners=kafka@127.0.0.1:0",
                 "--peer.listen=" + node.peer_address: "--peer.listen=127.0.0.1:0"}
        stranger = [moved.get(a, a) for a in base] + ["--peer.advertised=" + node.peer_address]
        refused(env, "directory in use", stranger, [node.data_dir], log_lines=True)
        check(node.alive(), "the node that has the directory lives on")
        status, out, _ = run(env, base + ["--check-config"])
        check(status == 0, "--check-config of a good configuration: %d %s" % (status, out))


def shards_auto(env):
    """A new node follows its cores. An existing one keeps its number, whatever they are now."""
    with Cluster(env.cairnd, nodes=1, shards="auto", config={"log.max.bytes": "4G"}) as cluster:
        node = cluster.nodes[1]

        def shards_after_start():
            node.start()
            cluster.wait_formed()
            count = len(cluster.status(node)["shards"])
            node.kill()
            return count

        fresh = shards_after_start()
        cores = int(re.search(r"node_limits cores=(\d+)", node.log())[1])
        check(fresh == min(max(cores // 4, 1), 16), "%d shards on %d cores" % (fresh, cores))

        stored = cluster.shards = 3 if fresh == 2 else 2
        node.data_dir += "-other"
        shards_after_start()
        cluster.shards = 1
        refused(env, "another number", node.command()[1:], ["allowed: %d or auto" % stored], log_lines=True)
        status, _, said = run(env, node.command(["--check-config"])[1:])
        check(status == 0 and "warning" in said and "allowed: %d or auto" % stored in said, said)
        cluster.shards = "auto"
        check(shards_after_start() == stored, "auto is not the stored number")
        os.remove(os.path.join(node.data_dir, "identity"))
        check(shards_after_start() == stored, "auto is not the number in the identity's copy")
        node.config["log.max.bytes"] = "200M"  # enough for one shard
        refused(env, "log too small", node.command(["--check-config"])[1:], ["shards = auto is %d" % stored])
        check("\nshards = auto\n" in run(env, node.command(["--print-config"])[1:])[1], "auto is printed as a number")


TESTS = {"config_errors": config_errors, "shards_auto": shards_auto}
