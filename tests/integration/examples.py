"""The examples of the public headers, and those in client/examples, do what they say against a real node."""
import os
import queue
import signal
import subprocess
import threading
import time

from cairntest import Cairn
from cluster import SCALE, Cluster, check, say, wait_until
from worker import prepare_group

PATIENCE = 30.0
QUIET_S = 1.5  # longer than the longest poll of an example that prints nothing while it waits


class Example:
    """An example that runs until it gets a signal."""

    def __init__(self, env, cluster, name, *args, sends=False):
        self.name = name
        self.lines = queue.Queue()
        environment = dict(os.environ, CAIRN_EXAMPLE_NODE=cluster.nodes[1].address)
        self.process = subprocess.Popen([os.path.join(env.examples, name), *args], env=environment, text=True,
                                        stdin=subprocess.PIPE if sends else subprocess.DEVNULL, stdout=subprocess.PIPE,
                                        stderr=subprocess.STDOUT)
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self):
        for line in self.process.stdout:
            self.lines.put(line.rstrip("\n"))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        if self.process.poll() is None:
            self.process.kill()
        self.process.wait()
        self.reader.join(5)
        self.process.stdout.close()

    def expect(self, text):
        """Waits for the next line with this text."""
        seen = []

        def arrived():
            while not self.lines.empty():
                seen.append(self.lines.get())
                if text in seen[-1]:
                    return True

        check(wait_until(text, arrived, PATIENCE, fail=None), "%s: waited in vain for \"%s\"; it said %s" % (self.name, text, seen))
        return seen[-1]

    def runs_on(self):
        time.sleep(QUIET_S)
        check(self.process.poll() is None, "%s ended by itself with %s" % (self.name, self.process.returncode))

    def end(self, how=None):
        """Its exit status."""
        if how is not None:
            self.process.send_signal(how)
        try:
            return self.process.wait(PATIENCE * SCALE)
        except subprocess.TimeoutExpired:
            check(False, "%s does not end" % self.name)


def run(env, cluster, name, *args, status=0, says=""):
    with Example(env, cluster, name, *args) as example:
        if says:
            example.expect(says)
        got = example.end()
        check(got == status, "%s ended with %d, not %d" % (name, got, status))
    say("%s: as it should" % name)


def headers(env, cluster):
    run(env, cluster, "header_cairn", says="libcairn ")
    run(env, cluster, "header_version", says="built with ")
    run(env, cluster, "header_client")
    run(env, cluster, "header_error", status=1, says="INVALID: ")
    run(env, cluster, "header_options")
    for _ in range(2):  # the second time, the topic exists
        run(env, cluster, "header_admin", says="invoices: 6 partitions")
    run(env, cluster, "header_producer")
    with Example(env, cluster, "header_consumer") as consumer:
        consumer.expect("hello")
        consumer.runs_on()
        run(env, cluster, "header_producer")
        consumer.expect("hello")
    say("header_consumer: as it should")
    with Example(env, cluster, "header_group") as member:
        member.expect("orders 0 1")
        member.runs_on()
        check(member.end(signal.SIGTERM) == 0, "header_group does not end well")
    run(env, cluster, "header_group_admin", says="orders 0: 0 records behind")
    prepare_group(Cairn(cluster), "printers")
    with Example(env, cluster, "header_queue") as member:
        member.expect("hello")
    prepare_group(Cairn(cluster), "charging")
    with Example(env, cluster, "header_worker") as member:
        member.expect("hello")
        member.runs_on()
        check(member.end(signal.SIGTERM) == 0, "header_worker does not end well")
    run(env, cluster, "header_access", says="billing may read")
    run(env, cluster, "header_operate", says="moves.concurrency=")


def programs(env, cluster):
    node = cluster.nodes[1].address
    with Example(env, cluster, "producer", node, "payments") as producer:
        written = 0
        while written < 10:  # a slow producer sends them in several batches
            written += int(producer.expect("record(s) of partition 0: success, from offset %d" % written).split()[0])
        check(written == 10 and producer.end() == 0, "producer does not end well after %d records" % written)
    run(env, cluster, "consumer", node, "payments", "0", "10", says="9 hello 9")
    with Example(env, cluster, "group_consumer", node, "readers", "payments") as member:
        member.expect("payments 0 9 hello 9")
        check(member.end(signal.SIGINT) == 0, "group_consumer does not end well")
    prepare_group(Cairn(cluster), "workers")
    with Example(env, cluster, "workers", node, "workers", "payments") as workers:
        for _ in range(10):
            workers.expect("hello ")
        workers.runs_on()
        check(workers.end(signal.SIGTERM) == 0, "workers does not end well")
    with Example(env, cluster, "workers", node, "workers", "payments") as workers:
        run(env, cluster, "producer", node, "payments")
        check(workers.expect("hello ") is not None, "nothing came")
        check(workers.end(signal.SIGTERM) == 0, "workers does not end well")
    with Example(env, cluster, "forward", node, "forward", "payments", "copies") as forward:
        run(env, cluster, "consumer", node, "copies", "0", "20", says="19 hello 9")
        check(forward.end(signal.SIGTERM) == 0, "forward does not end well")
    run(env, cluster, "transactions", node, "transfers", says="all as it should be")
    with Example(env, cluster, "exactly_once", node, "capitals", "capitals", "payments", "capitals") as program:
        run(env, cluster, "consumer", node, "capitals", "0", "20", says="HELLO 9")
        check(program.end(signal.SIGTERM) == 0, "exactly_once does not end well")
    with Example(env, cluster, "exactly_once", node, "capitals", "capitals", "payments", "capitals") as program:
        run(env, cluster, "producer", node, "payments")  # only these are new
        run(env, cluster, "consumer", node, "capitals", "0", "30", says="HELLO 9")
        check(program.end(signal.SIGTERM) == 0, "exactly_once does not end well")
    with Example(env, cluster, "event_loop", node, "chat", sends=True) as loop:
        loop.runs_on()
        for word in ("one", "two"):
            loop.process.stdin.write(word + "\n")
            loop.process.stdin.flush()
            loop.expect(word)
        loop.process.stdin.close()
        check(loop.end() == 0, "event_loop does not end well")
    say("client/examples: as they should")


def examples(env):
    with Cluster.started(env.build_dir, nodes=1) as cluster:
        for topic in ("orders", "payments", "copies", "capitals", "transfers", "chat"):
            cluster.create_topic(topic, 1, replication=1)
        headers(env, cluster)
        programs(env, cluster)


TESTS = {"examples": examples}
