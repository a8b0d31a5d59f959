"""The life of the packages, with the commands of the documentation. `run` starts this in a Debian that it throws away."""
import os
import pathlib
import subprocess
import sys
import time

ROOT = pathlib.Path("/cairn")
sys.path[:0] = [str(ROOT / "tests/docs"), str(ROOT / "tests/integration")]
import run_site  # noqa: E402
from cluster import check, say, wait_until  # noqa: E402

BLOCKS = run_site.read_pages(ROOT / "deploy/site")[1]
CONF = pathlib.Path("/etc/cairn/cairnd.conf")


def sh(command):
    run = subprocess.run(["bash", "-ec", command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    check(run.returncode == 0, "%s\nends with %d:\n%s" % (command, run.returncode, run.stdout))
    return run.stdout.strip()


def follow(page, *sections, kinds=("sh", "sh root", "sh foreground"), places={}):
    blocks = [b for b in BLOCKS if b.page == page and b.kind in kinds and (b.section in sections or not sections)]
    check(blocks and run_site.run_blocks(blocks, ROOT, os.environ, places) == 0, "%s is wrong" % page)


def unit(name):
    return sh("systemctl show --value --property %s cairnd" % name)


def await_health():
    wait_until("the cluster is healthy", lambda: "is healthy" in sh("cairn cluster check || true"), 120, 1)


def first_page():
    begin = time.monotonic()
    follow("index.md")
    say("the first page, with the installation: %.0f s" % (time.monotonic() - begin))
    sh("test ! -e ~/cairn-try; ! pgrep cairn")


def after_installation():
    check((unit("ActiveState"), unit("UnitFileState")) == ("inactive", "disabled"), "a node without configuration starts")
    check(sh("stat -c '%U %a' /var/lib/cairn") == "cairn 750", "the data directory has the wrong rights")
    check(str(CONF) in sh("dpkg-query -W -f '${Conffiles}' cairn-server"), "the configuration is no conffile")
    check("raft" not in sh("ldd /usr/bin/cairnd"), "libraft is not linked statically")
    said = sh("systemd-analyze verify --man=no cairnd.service cairnd-drain.service")
    check(said == "", "systemd-analyze: " + said)
    sh("systemctl start cairnd || true")
    wait_until("a node without configuration gives up", lambda: unit("ActiveState") == "failed", 60, 0.5)
    check(unit("NRestarts") == "0" and not os.listdir("/var/lib/cairn"), "a node without configuration did something")


def production_cluster():
    """Node 1 is the one of the page. The other two stand for other machines."""
    follow("run/install-and-configure.md", "Install the Debian packages", "Configure")
    sh("""for n in 1 2 3; do ip address add 10.0.0.$n/32 dev lo; done
          cp /usr/bin/cairnd /opt
          for n in 2 3; do
              sed "/seeds/!s/10.0.0.1/10.0.0.$n/" ~/cairn-setup/cairnd.conf >/opt/$n.conf
              systemd-run /opt/cairnd --config /opt/$n.conf --node.id $n --data.dir /opt/$n --tls.dir ~/cairn-setup/node-$n
          done""")
    follow("run/install-and-configure.md", "Start with systemd")
    sh("cairn topic create kept; echo before | cairn produce --topic kept")
    await_health()


def library():
    sh("systemd-run --unit trial cairn try; cairn topic list --profile /dev/null --timeout 60s")
    follow("build/c-client.md", "Build a program", places={"cairn topic": "cairn --timeout 60s topic"})
    sh("systemctl stop trial")


def upgrade():
    before = unit("MainPID"), CONF.read_text()
    said = sh("""dpkg-deb --raw-extract /cairn/build/packages/cairn-server_*.deb /opt/newer
                 sed -i '/^Version:/s/$/+1/' /opt/newer/DEBIAN/control
                 dpkg-deb -Znone --build /opt/newer
                 apt-get install -y /opt/newer.deb""")
    check((unit("MainPID"), CONF.read_text()) == before, "the upgrade has touched the node or its configuration")
    check("was not restarted" in said, said)
    said = sh("! cairn cluster check")
    check("Node 1 still runs the older program" in said and "0 errors, 1 warning." in said, said)
    follow("run/operate.md", kinds=["sh root"])
    check(unit("MainPID") not in ("0", before[0]), "the node was not restarted")
    await_health()
    check("Node 1 is drained and can be stopped" in sh("journalctl -t cairn-node-hook"), "the hook does not drain")


def remove_and_purge():
    files = "find /var/lib/cairn -type f | sort | xargs cksum"
    sh("apt-get remove -y cairn-server; ! pgrep -u cairn")
    check(CONF.exists(), "removing has deleted the configuration")
    before = sh(files)
    follow("run/install-and-configure.md", "Remove")
    check("identity" in before and sh(files) == before, "purging has changed the data")
    check(not CONF.exists() and sh("find /etc -name '*cairnd*'") == "", "purging has left files in /etc")
    check(sh("cairn consume --topic kept") == "before", "the record is gone")
    sh("apt-get purge -y cairn libcairn0 libcairn-dev")
    check(sh("find /usr -name '*cairn*' ! -name Pitcairn") == "", "purging has left files in /usr")


for step in (first_page, after_installation, library, production_cluster, upgrade, remove_and_purge):
    step()
    say(step.__name__)
