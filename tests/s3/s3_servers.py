"""Real MinIO, SeaweedFS and Azurite servers on loopback, with dummy keys. They are installed at first use."""

import base64
import fcntl
import hmac
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import urllib.parse
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "integration"))

from cluster import check, free_ports, wait_until  # noqa: E402

KEY_ID, SECRET = "cairn-test", "not/a+real-secret"
BUCKET = "backups"
KMS_KEY = "cairn-key"
ACCOUNT, ACCOUNT_KEY = "cairntest", base64.b64encode(b"not a real key".ljust(64)).decode()
AZURITE = "azurite@3.38.0"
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

    scheme = "s3"
    created, deleted = 200, 204  # HTTP statuses

    def __init__(self):
        self.home = Path(tempfile.mkdtemp(prefix="cairn-s3-"))
        self.data = self.home / "data"
        self.data.mkdir()
        self.ports = free_ports(8)
        self.endpoint = f"http://127.0.0.1:{self.ports[0]}"
        self.credentials = self.home / "credentials"
        self.credentials.write_text(f"[default]\naws_access_key_id = {KEY_ID}\naws_secret_access_key = {SECRET}\n")
        self.config = f"bucket.endpoint={self.endpoint}"  # what a cluster and a command need to find the server
        self.options = [f"--endpoint={self.endpoint}"]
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

    def create(self, bucket):
        return self.curl("PUT", bucket)

    def keys(self, bucket):
        """Of the first 1,000 objects."""
        check(self.curl("GET", bucket, output=self.home / "listing") == 200, f"{bucket} cannot be listed")
        return re.findall("<Key>(.*?)</Key>", (self.home / "listing").read_text())

    def is_ready(self):
        check(self.process.poll() is None, "the server has exited")
        return (
            self.create(BUCKET) in (self.created, 409)
            and self.curl("PUT", f"{BUCKET}/ready", "-d", "x") == self.created
            and self.curl("DELETE", f"{BUCKET}/ready") == self.deleted
        )

    def start(self):
        with open(self.home / "log", "a") as log:
            command, variables = self.command()
            variables = {"HOME": str(self.home), "PATH": os.environ["PATH"], **variables}
            variables["AWS_EC2_METADATA_DISABLED"] = "true"
            self.process = subprocess.Popen(command, env=variables, cwd=self.home, stdout=log, stderr=log)
        wait_until("the server takes objects", self.is_ready, 180, 0.2)

    def stop(self):
        if self.process is not None:
            self.process.kill()
            self.process.wait()


class MinIO(Server):
    def command(self):
        variables = {"MINIO_ROOT_USER": KEY_ID, "MINIO_ROOT_PASSWORD": SECRET}
        variables |= {"MINIO_BROWSER": "off", "MINIO_UPDATE": "off", "MINIO_DOMAIN": "localhost"}
        variables["MINIO_KMS_SECRET_KEY"] = f"{KMS_KEY}:{base64.b64encode(bytes(range(32))).decode()}"
        return [program("minio"), "server", "--quiet", "--address", f"127.0.0.1:{self.ports[0]}", self.data], variables

    def check_stored_with_kms(self, path):
        """Also that it has the class REDUCED_REDUNDANCY, which is MinIO's only other one."""
        self.curl("GET", urllib.parse.quote(path), "-D", self.home / "headers")
        headers = (self.home / "headers").read_text()
        check(all(word in headers for word in ("aws:kms", KMS_KEY, "REDUCED_REDUNDANCY")), f"{path}: {headers}")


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


def sas_token(permissions="rwdlc", expiry="2099-01-01T00:00:00Z"):
    """An account SAS."""
    fields = {"sp": permissions, "ss": "b", "srt": "sco", "st": "", "se": expiry, "sip": "", "spr": ""}
    fields |= {"sv": "2022-11-02", "ses": ""}
    signature = hmac.digest(
        base64.b64decode(ACCOUNT_KEY), "\n".join([ACCOUNT, *fields.values(), ""]).encode(), "sha256"
    )
    return urllib.parse.urlencode({k: v for k, v in fields.items() if v} | {"sig": base64.b64encode(signature)})


class Azurite(Server):
    """Microsoft's emulator. With @tls, a certificate and its key, it also takes bearer tokens."""

    scheme = "az"
    created, deleted = 201, 202

    def __init__(self, tls=None):
        super().__init__()
        self.tls = tls
        self.endpoint = f"{'https' if tls else 'http'}://127.0.0.1:{self.ports[0]}/{ACCOUNT}"
        self.config, self.options = "", []
        connection = f"AccountName={ACCOUNT};AccountKey={ACCOUNT_KEY};BlobEndpoint={self.endpoint};"
        self.credentials.write_text(f"AZURE_STORAGE_CONNECTION_STRING={connection}\n")

    def command(self):
        home = TOOLS / AZURITE
        home.mkdir(parents=True, exist_ok=True)
        with open(TOOLS / "lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not (home / "complete").exists():
                install = ["npm", "install", "--silent", "--no-audit", "--no-fund", "--ignore-scripts"]
                subprocess.run([*install, "--prefix", home, AZURITE], check=True)
                (home / "complete").touch()
        command = [home / "node_modules/.bin/azurite-blob", "--silent", "--disableTelemetry", "--location", self.data]
        command += ["--blobHost", "127.0.0.1", "--blobPort", str(self.ports[0])]
        command += ["--oauth", "basic", "--cert", self.tls[0], "--key", self.tls[1]] if self.tls else []
        return command, {"AZURITE_ACCOUNTS": f"{ACCOUNT}:{ACCOUNT_KEY}"}

    def stop(self):
        """Azurite saves its index only every few seconds, so a kill would lose objects that it has acknowledged."""
        if self.process is not None:
            self.process.terminate()
            self.process.wait(120)

    def curl(self, method, path, *options, output=os.devnull):
        command = ["curl", "-s", "--noproxy", "*", "-m", "20", "-o", output, "-w", "%{http_code}", "-X", method]
        command += ["-H", "x-ms-blob-type: BlockBlob", "-H", "Content-Type: application/octet-stream", *options]
        command += ["--cacert", self.tls[0]] if self.tls else []
        url = f"{self.endpoint}/{path}{'&' if '?' in path else '?'}{sas_token()}"
        return int(subprocess.run([*command, url], capture_output=True, check=False).stdout)

    def create(self, bucket):
        return self.curl("PUT", f"{bucket}?restype=container")

    def listing(self, bucket, prefix=""):
        status = self.curl("GET", f"{bucket}?restype=container&comp=list&prefix={prefix}", output=self.home / "listing")
        check(status == 200, f"{bucket} cannot be listed")
        text = (self.home / "listing").read_text()
        check("<NextMarker/>" in text, f"{bucket} has more than one page of blobs")
        return text

    def keys(self, bucket, prefix=""):
        return re.findall("<Name>(.*?)</Name>", self.listing(bucket, prefix))


SERVERS = {"minio": MinIO, "seaweedfs": SeaweedFS, "azurite": Azurite}
