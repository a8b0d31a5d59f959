#!/usr/bin/env python3
"""encryption_vault.py BUILD_DIR: a keyring that the Transit engine of a real Vault has wrapped. Vault is installed from
conda-forge at first use, and runs in development mode on loopback, with TLS."""

import base64
import contextlib
import fcntl
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import check, free_ports, say, wait_until
from encryption import (
    LIMIT_S,
    MARKERS,
    RECORDS,
    append_tiered,
    await_segments,
    cairnd,
    check_no_secret,
    cluster_with,
    fill,
    findings,
    give_keys,
    markers_in,
    write_keys,
)

TOOLS = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "cairn-vault"
PAGE = Path(__file__).resolve().parents[2] / "deploy/site/protect/encryption.md"
ROOT_TOKEN = "not-a-real-token"
POLICY = 'path "transit/decrypt/cairn" { capabilities = ["update"] }'


def program():
    TOOLS.mkdir(parents=True, exist_ok=True)
    with open(TOOLS / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (TOOLS / "complete").exists():
            check(shutil.which("micromamba"), "Vault comes from conda-forge: install micromamba")
            create = ["micromamba", "create", "--quiet", "--yes", "--prefix", TOOLS / "env", "--channel", "conda-forge"]
            subprocess.run([*create, "vault"], check=True)
            (TOOLS / "complete").touch()
    return TOOLS / "env" / "bin" / "vault"


class Vault:
    def __init__(self, home):
        self.address = f"127.0.0.1:{free_ports(1)[0]}"
        self.ca_file = home / "vault-ca.pem"
        self.environment = {
            "HOME": str(home),
            "VAULT_ADDR": f"https://{self.address}",
            "VAULT_CACERT": str(self.ca_file),
            "VAULT_TOKEN": ROOT_TOKEN,
        }
        (home / "vault.hcl").write_text("disable_clustering = true\n")  # it would listen on a second port
        options = f"-dev-tls-cert-dir={home}", f"-dev-listen-address={self.address}", f"-dev-root-token-id={ROOT_TOKEN}"
        self.process = subprocess.Popen(
            [program(), "server", "-dev-tls", "-log-level=error", f"-config={home}/vault.hcl", *options],
            env={"HOME": str(home)},
            stdout=subprocess.DEVNULL,
        )

    def close(self):
        self.process.kill()
        self.process.wait()

    def attempt(self, line, stdin=""):
        check(self.process.poll() is None, "Vault has exited")
        command = [program(), *line.split()]
        return subprocess.run(command, input=stdin, env=self.environment, capture_output=True, text=True, check=False)

    def run(self, line, stdin=""):
        done = self.attempt(line, stdin)
        check(done.returncode == 0, done)
        return done.stdout.strip()

    def follow_manual(self):
        script = PAGE.read_text().split("```sh vault\n")[1].split("```")[0]
        home = Path(self.environment["HOME"])
        environment = self.environment | {"PATH": f"{program().parent}:{os.defpath}"}
        subprocess.run(["sh", "-ec", script], cwd=home, env=environment, check=True)
        check((home / "keys").read_text().startswith("2027b vault:v1:"), "the manual's keyring has no wrapped key")

    def new_key(self, name):
        return f"{name} {self.run('write -f -field=ciphertext transit/datakey/wrapped/cairn')}\n"

    def transform(self, operation, field, line):
        return self.run(f"write -field={field} transit/{operation}/cairn ciphertext={line.split()[1]}")


def restart(cairn):
    cairn.cluster.power_cut()
    cairn.cluster.restart_all()
    cairn.cluster.wait_formed(limit_s=LIMIT_S)


def while_vault_hangs(cairn, vault):
    """Nodes that have their keys go on. Those that start acknowledge records, and upload them later."""
    vault.process.send_signal(signal.SIGSTOP)
    cairn.until("backup now")
    restart(cairn)
    cairn.run(f"produce {MARKERS['topic']}", stdin="acknowledged without Vault\n")
    append_tiered(cairn, "tiered")
    cairn.until("backup now", status=1, says='lacks key "a"')
    vault.process.send_signal(signal.SIGCONT)
    await_segments(cairn, "tiered", RECORDS)
    cairn.until("backup now")


def with_wrong_token(cairn, token_file):
    token = token_file.read_text()
    write_keys(token_file, "expired")
    restart(cairn)
    cairn.until("cluster check", status=None, says="permission denied")
    write_keys(token_file, token)
    wait_until("the findings end", lambda: not any("key" in code for code in findings(cairn)), LIMIT_S, 0.2)
    cairn.until("backup now")


def rotate_both_keys(cairn, vault, line):
    """Afterwards Vault refuses the old ciphertext. Returns the new lines."""
    vault.run("write -f transit/keys/cairn/rotate")
    lines = f"a {vault.transform('rewrap', 'ciphertext', line)}\n", vault.new_key("b")
    vault.run("write transit/keys/cairn/config min_decryption_version=2")
    give_keys(cairn.cluster.nodes.values(), *lines)
    cairn.until("config alter bucket.key=b")
    restart(cairn)
    cairn.until("backup now")
    check(len(cairn.run("consume tiered").splitlines()) == 2 * RECORDS, "tiered records are missing")
    return lines


def main():
    with tempfile.TemporaryDirectory(prefix="cairn-vault-") as name, contextlib.closing(Vault(Path(name))) as vault:
        folder, keys, token_file = (Path(name, part) for part in ("bucket", "keys", "token"))
        wait_until("Vault is ready", lambda: vault.attempt("token lookup").returncode == 0, LIMIT_S, 0.5)
        vault.follow_manual()
        vault.run("policy write cairn -", POLICY)
        token = vault.run("token create -policy=cairn -field=token")
        write_keys(token_file, token, "\n")
        old_line = vault.new_key("a")
        url = f"https://{vault.address}/v1/transit/decrypt/cairn"
        settings = {"url": url, "token.file": token_file, "ca.file": vault.ca_file}
        with cluster_with(3, old_line, config={f"bucket.keys.vault.{k}": v for k, v in settings.items()}) as cairn:
            cairn.until("config alter bucket.key=a")
            fill(cairn, folder)
            while_vault_hangs(cairn, vault)
            say("records are acknowledged while Vault hangs")
            with_wrong_token(cairn, token_file)
            lines = rotate_both_keys(cairn, vault, old_line)
            secrets = [base64.b64decode(vault.transform("decrypt", "plaintext", line)) for line in lines]
            check_no_secret(cairn, folder, [*secrets, token.encode()])
        check(not markers_in(folder), f"the bucket has {markers_in(folder)}")

        verify = "bucket", "verify", folder.as_uri(), "--keys-file", keys, "--vault-url", url
        verify += "--vault-token-file", token_file
        write_keys(keys, *lines)
        cairnd(*verify, status=2, says="certificate")
        cairnd(*verify, "--vault-ca-file", vault.ca_file, says="checked with the keyring")
        write_keys(keys, old_line, lines[1])
        cairnd(*verify, "--vault-ca-file", vault.ca_file, status=2, says='Vault has not unwrapped key "a"')
        say("the backup is verified with wrapped keys")


if __name__ == "__main__":
    main()
