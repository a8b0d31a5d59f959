"""The tarball and the RPM under systemd, with the commands of the manual. `run` starts this in a throwaway Debian."""

import os
import pathlib
import subprocess
import sys

ROOT = pathlib.Path("/cairn")
sys.path[:0] = [str(ROOT / "tests/docs"), str(ROOT / "tests/integration")]
import run_site  # noqa: E402
from cluster import check, say  # noqa: E402

BLOCKS = [b for b in run_site.read_pages(ROOT / "deploy/site")[1] if b.page == "run/install-and-configure.md"]
CONF = pathlib.Path("/etc/cairn/cairnd.conf")
ONE_NODE = "node.id = 1\ncluster.seeds = 1@127.0.0.1:7500\ntopic.default.replication = 1\nlog.max.bytes = 2G\n"


def sh(command):
    run = subprocess.run(["bash", "-ec", command], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    check(run.returncode == 0, f"{command}\nexits with {run.returncode}:\n{run.stdout}")
    return run.stdout.strip()


def follow(section, places):
    blocks = [b for b in BLOCKS if b.section == section]
    check(blocks and run_site.run_blocks(blocks, ROOT, os.environ, places) == 0, f'"{section}" is wrong')


def unit(name):
    return sh(f"systemctl show --value --property {name} cairnd")


def start_node():
    check(unit("ActiveState") == "inactive", "the installation has started a node")
    said = sh("systemd-analyze verify --man=no cairnd.service cairnd-drain.service")
    check(said == "", "systemd-analyze: " + said)
    CONF.write_text(ONE_NODE)
    sh("systemctl enable --now cairnd cairnd-drain")
    sh("cairn topic create kept --timeout 120s; echo before | cairn produce --topic kept")
    check(sh(f"stat -c %U /proc/{unit('MainPID')}") == "cairn", "the node does not run as the user cairn")


def tarball():
    follow("Install the tarball", {})
    start_node()
    sh("systemctl disable --now cairnd-drain cairnd")
    check("drained" in sh("journalctl -t cairn-node-hook"), "the unit does not run the hook")
    sh("find /usr/local -name '*cairn*' -prune -exec rm -r {} +; rm -r /etc/cairn /var/lib/cairn /var/log/cairn")
    sh("userdel cairn; systemctl daemon-reload")


def rpm():
    # Debian has no dnf, and its RPM database does not know that bash is installed.
    follow("Install the RPM", {"dnf install -y": "rpm --install --nodeps"})
    check(sh("rpm --verify --nodeps cairn") == "", "the installed files differ from the package")
    check(str(CONF) in sh("rpm --query --configfiles cairn"), "the configuration is not marked as one")
    check("THIRD-PARTY" in sh("rpm --query --licensefiles cairn"), "the package lacks the licences")
    check(sh("stat -c '%U %a' /var/lib/cairn") == "cairn 750", "the data directory has the wrong owner or mode")
    start_node()

    before = unit("MainPID"), CONF.read_text()
    said = sh("rpm --reinstall --nodeps /cairn/build/dist/cairn-*.$(uname -m).rpm")
    check((unit("MainPID"), CONF.read_text()) == before, "the upgrade has touched the node or its configuration")
    check("was not restarted" in said, said)
    sh("systemctl restart cairnd")
    check(sh("cairn consume --topic kept --timeout 120s") == "before", "the record is gone")

    sh("rpm --erase cairn")
    check(unit("MainPID") == "0", "the node still runs")
    sh(f"test -s /var/lib/cairn/identity; test -s {CONF}.rpmsave")
    check(sh("find /usr /etc/systemd -name '*cairn*' ! -name Pitcairn") == "", "removing has left files")


for step in (tarball, rpm):
    step()
    say(step.__name__)
