"""A minimal Debian with systemd and sshd for the guests, and Cairn's packages made from a build's programs."""

import hashlib
import platform
import re
import shutil
from pathlib import Path

import vm

DEPLOY = Path(__file__).resolve().parents[2] / "deploy"
DRIVERS = ("nf_tables", "nft_numgen")
INIT = (
    vm.INIT.partition("ulimit")[0]
    + f"""modprobe -a {" ".join(DRIVERS)}
mount -t ext4 /dev/vda /mnt; umount /dev /proc /sys; exec switch_root /mnt /lib/systemd/systemd
"""
)
INCLUDED = "systemd,systemd-sysv,openssh-server,nftables,adduser,procps,sudo"
# Without udev, serial-getty would wait for its device.
SETUP = """useradd -m -p '*' tester; echo 'tester ALL=NOPASSWD: ALL' >/etc/sudoers.d/tester
printf 'UsePAM no\\nAuthorizedKeysFile /etc/ssh/key.pub\\n' >/etc/ssh/sshd_config.d/test.conf
echo guest >/etc/hostname; echo '127.0.0.1 localhost guest' >/etc/hosts; rm -f /etc/systemd/system/timers.target.wants/*
systemctl mask getty.target serial-getty@ttyS0 systemd-logind e2scrub_reap modprobe@; ldconfig"""


def system(programs):
    """The folder with the disk image `root` and the SSH key `key`. The image has the libraries that @programs need."""
    libraries = sorted(set(re.findall(r"\s(/\S+)", vm.run("ldd", *programs, text=True).replace("\n/", "\n"))))
    recipe = repr([INCLUDED, SETUP, [(name, Path(name).stat().st_mtime) for name in libraries]])
    with vm.cached("debian-" + hashlib.sha256(recipe.encode()).hexdigest()[:16]) as (path, draft):
        if draft:
            draft.mkdir()
            root, release = draft.parent / "root", platform.freedesktop_os_release()["VERSION_CODENAME"]
            vm.run(DEPLOY / "debian/new-root", release, root, "--quiet", "--variant=apt", f"--include={INCLUDED}")
            vm.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", draft / "key")
            shutil.copy(draft / "key.pub", root / "etc/ssh")
            for name in libraries:
                if not (root / name[1:]).is_symlink() and not (root / name[1:]).exists():
                    shutil.copy(name, root / "usr/local/lib")  # the compiler's folder does not exist there
            vm.run("chroot", root, "sh", "-ec", SETUP)
            vm.run(
                "mkfs.ext4",
                "-q",
                "-b4096",
                "-Elazy_itable_init=0,lazy_journal_init=0",
                "-d",
                root,
                draft / "root",
                "2G",
            )
    return path


def packages(folder, cairnd, cairn):
    """They have the scripts, the units and the configuration of deploy/debian, but no manuals, and compile nothing."""
    server = {"usr/bin/cairnd": cairnd, "etc/cairn/cairnd.conf": DEPLOY / "cairnd.conf"}
    server |= {f"usr/lib/systemd/system/{unit.name}": unit for unit in DEPLOY.glob("systemd/*.service")}
    server |= {f"DEBIAN/{script.suffix[1:]}": script for script in DEPLOY.glob("debian/cairn-server.p*")}
    for name, files in {"cairn-server": server, "cairn": {"usr/bin/cairn": cairn}}.items():
        for target, source in files.items():
            how = ["-s"] if "bin/" in target else [] if "DEBIAN" in target else ["-m644"]
            vm.run("install", "-D", *how, source, folder / name / target)
        control = folder / name / "DEBIAN"
        control.mkdir(exist_ok=True)
        (control / "conffiles").write_text("".join(f"/{target}\n" for target in files if target.startswith("etc/")))
        (control / "control").write_text(
            f"Package: {name}\nVersion: 0\nArchitecture: amd64\nMaintainer: -\nDescription: -\n"
        )
        vm.run("dpkg-deb", "-Znone", "--build", folder / name, folder)
