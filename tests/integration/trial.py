"""`cairn try` from installed programs: what it serves, what it leaves alone, and that nothing of it stays."""
import contextlib
import http.client
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import tempfile

from cluster import check, wait_until

HOST = "127.%d.%d.1" % (210 + os.getpid() // 250 % 40, os.getpid() % 250)
LIMIT_S = 90


def cairn(folder, *arguments):
    return subprocess.run([folder / "cairn", *arguments, "--timeout", "60s"], env={"CAIRN_BOOTSTRAP": HOST + ":7400"},
                          capture_output=True, text=True, timeout=LIMIT_S)


@contextlib.contextmanager
def running(folder):
    """With settings that are meant for a real cluster."""
    environment = {"TMPDIR": folder, "CAIRND_SHARDS": "nonsense", "CAIRN_PROFILE": "/missing"}
    with subprocess.Popen([folder / "cairn", "try", "--json", "--address", HOST, "--restart-after", "100ms"],
                          env=environment, stdout=subprocess.PIPE, text=True) as process:
        try:
            text = ""
            for line in process.stdout:
                text += line
                if line.endswith("}\n"):
                    break
            yield process, pathlib.Path(json.loads(text)["dir"])
        finally:
            process.kill()


def get(path, headers=()):
    with contextlib.closing(http.client.HTTPConnection(HOST, 9404, timeout=LIMIT_S)) as connection:
        connection.request("GET", path, headers=dict(headers))
        answer = connection.getresponse()
        return answer.status, answer.headers, answer.read().decode()


def serves_documentation():
    status, headers, text = get("/docs")
    check(status == 200 and ">First steps</h1>" in text, "/docs answers %d" % status)
    check(headers["Content-Security-Policy"].startswith("default-src 'self'"), "the policy is missing")
    check(get("/docs/?x", {"If-None-Match": headers["ETag"]})[::2] == (304, ""), "an unchanged page is sent again")
    check(get("/docs/docs.css", {"If-None-Match": headers["ETag"]})[0] == 200, "two files have one tag")
    for path in ("/docs/none", "/docs/../../etc/passwd", "/docs/index%00"):
        check(get(path)[0] == 404, "%s is found" % path)
    check(get("/")[2] == "{}", "clients of the registry do not get its answer")


def harms_nothing(folder, data):
    second = cairn(folder, "try", "--address", HOST, "--dir", folder / "second")
    check(second.returncode == 1 and "--address" in second.stderr, "with busy ports: %s" % second)
    check(not (folder / "second").exists(), "a failed start leaves its directory")
    for wrong in (["--dir", data], ["--nodes", "2"], ["--address", "10.0.0.1"], ["--address", "127.0.0.254"], ["--dir", "x" * 200]):
        check(cairn(folder, "try", *wrong).returncode == 2, "%s is accepted" % wrong)
    check((data / "node1/identity").exists(), "a directory that existed was emptied")


def names_old_programs(env, folder, data):
    def findings():
        return json.loads(cairn(folder, "cluster", "check", "--json").stdout)["findings"]

    check(all(f["code"] != "program_old" for f in findings()), "a program is old before the upgrade")
    os.replace(shutil.copy(env.cairnd, folder / "new"), folder / "cairnd")
    os.kill(int((data / "node2.pid").read_text()), signal.SIGKILL)
    wait_until("node 2 starts again", lambda: (data / "node2.log").read_text().count("node_started") == 2, LIMIT_S, 0.2)
    wait_until("only nodes 1 and 3 run the older program",
               lambda: sorted((f["code"], f["text"][:6]) for f in findings()) ==
               [("program_old", "Node 1"), ("program_old", "Node 3")], LIMIT_S, 0.5)
    page = "/docs/findings/program_old"
    check(page in cairn(folder, "cluster", "check").stdout and get(page)[0] == 200, "the finding has no page")


def is_gone(number):
    with socket.socket() as s:
        return s.connect_ex((HOST[:-1] + number, 7400)) != 0


def for_test_suites(folder, nodes):
    """Two at once, because their ports are free ones."""
    words = [folder / "cairn", "try", "--nodes", str(nodes), "--free-ports", "--no-sample-data", "--json"]
    with contextlib.ExitStack() as stack:
        processes = [stack.enter_context(subprocess.Popen(words, stdout=subprocess.PIPE, text=True)) for _ in range(2)]
        for process in processes:
            stack.callback(process.terminate)
        for ready in [json.loads(process.stdout.readline()) for process in processes]:
            check(len(set(ready["bootstrap_servers"].split(","))) == nodes, "the ready line is %s" % ready)
            topics = cairn(folder, "topic", "list", "--json", "-b", ready["bootstrap_servers"])
            check(json.loads(topics.stdout) == [], "the topics are %s" % topics)
            created = cairn(folder, "topic", "create", "t", "-b", ready["bootstrap"])
            check(created.returncode == 0, "with the default replication: %s" % created)


def trial(env):
    for number in (signal.SIGINT, signal.SIGHUP):  # if this test ignored them, its children would too
        signal.signal(number, signal.default_int_handler)
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        shutil.copy(os.path.join(env.build_dir, "client/cairn"), folder)
        check("cairn-server" in cairn(folder, "try").stderr, "the missing package is not named")
        shutil.copy(env.cairnd, folder)
        for nodes in (1, 3):
            for_test_suites(folder, nodes)
        for ending, status in ((signal.SIGINT, 130), (signal.SIGHUP, 143), (signal.SIGKILL, -9)):
            with running(folder) as (process, data):
                if ending == signal.SIGINT:
                    serves_documentation()
                    harms_nothing(folder, data)
                    wait_until("records arrive", lambda: '"page"' in cairn(folder, "consume", "-t", "visits").stdout, LIMIT_S, 0.5)
                    wait_until("the group reads", lambda: "visits" in cairn(folder, "group", "lag", "dashboard").stdout, LIMIT_S, 0.5)
                    names_old_programs(env, folder, data)
                process.send_signal(ending)
                check(process.wait(LIMIT_S) == status, "after %s it ends with %d" % (ending, process.returncode))
                wait_until("the nodes are gone", lambda: all(map(is_gone, "123")), LIMIT_S)
                check(ending == signal.SIGKILL or not data.exists(), "%s leaves the data" % ending)


TESTS = {"trial": trial}
