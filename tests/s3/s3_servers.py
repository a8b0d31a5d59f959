"""Real MinIO and SeaweedFS servers on loopback, with dummy keys. They are installed from conda-forge at first use."""

import fcntl
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "integration"))

from cluster import check, free_ports, wait_until  # noqa: E402

KEY_ID, SECRET = "cairn-test", "not/a+real-secret"
BUCKET = "backups"
TOOLS = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "cairn-s3"


def program(name):
    TOOLS.mkdir(parents=True, exist_ok=True)
    with open(TOOLS / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (TOOLS / "complete").exists():
            check(shutil.which("micromamba"), "MinIO and SeaweedFS come from conda-forge: install micromamba")
            create = ["micromamba", "create", "--quiet", "--yes", "--prefix", TOOLS / "env", "--channel", "conda-forge"]
            subprocess.run([*create, "minio-server", "seaweedfs"], check=True)
            (TOOLS / "complete").touch()
    return str(TOOLS / "env" / "bin" / name)


class Server:
    """Has the empty bucket BUCKET. It keeps its port and its data across stop() and start()."""

    def __init__(self):
        self.home = Path(tempfile.mkdtemp(prefix="cairn-s3-"))
        self.data = self.home / "data"
        self.data.mkdir()
        self.ports = free_ports(8)
        self.endpoint = f"http://127.0.0.1:{self.ports[0]}"
        self.credentials = self.home / "credentials"
        self.credentials.write_text(f"[default]\naws_access_key_id = {KEY_ID}\naws_secret_access_key = {SECRET}\n")
        self.process = None

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            print((self.home / "log").read_text()[-2000:], file=sys.stderr)
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.stop()
        shutil.rmtree(self.home)

    def curl(self, method, path, *options, output=os.devnull):
        """Signed by curl, for what Cairn itself never does. Returns the HTTP status."""
        command = ["curl", "-s", "--noproxy", "*", "-m", "20", "-o", output, "-w", "%{http_code}", "-X", method]
        command += ["--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{KEY_ID}:{SECRET}"]
        command += ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD", *options, f"{self.endpoint}/{path}"]
        return int(subprocess.run(command, capture_output=True, check=False).stdout)

    def is_ready(self):
        check(self.process.poll() is None, "the S3 server has exited")
        return (
            self.curl("PUT", BUCKET) in (200, 409)
            and self.curl("PUT", f"{BUCKET}/ready", "-d", "x") == 200
            and self.curl("DELETE", f"{BUCKET}/ready") == 204
        )

    def start(self):
        with open(self.home / "log", "a") as log:
            command, variables = self.command()
            variables = {"HOME": str(self.home), "PATH": os.environ["PATH"], **variables}
            self.process = subprocess.Popen(command, env=variables, cwd=self.home, stdout=log, stderr=log)
        wait_until("the S3 server takes objects", self.is_ready, 180, 0.2)

    def stop(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()


class MinIO(Server):
    def command(self):
        variables = {"MINIO_ROOT_USER": KEY_ID, "MINIO_ROOT_PASSWORD": SECRET}
        variables |= {"MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
        return [program("minio"), "server", "--quiet", "--address", f"127.0.0.1:{self.ports[0]}", self.data], variables


class SeaweedFS(Server):
    def command(self):
        identity = {"name": "test", "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}], "actions": ["Admin"]}
        (self.home / "s3.json").write_text(json.dumps({"identities": [identity]}))
        names = [f"{part}.port{kind}" for part in ("s3", "master", "volume", "filer") for kind in ("", ".grpc")]
        command = [program("weed"), "server", f"-dir={self.data}", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-s3"]
        command += ["-s3.config=s3.json", "-s3.port.iceberg=0", "-master.telemetry=false"]
        command += ["-master.volumeSizeLimitMB=1024", "-volume.max=64"]
        command += ["-filer.localSocket=filer.sock", "-s3.localSocket=s3.sock"]
        return command + [f"-{name}={port}" for name, port in zip(names, self.ports, strict=True)], {}
