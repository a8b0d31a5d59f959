#!/usr/bin/env python3
"""run.py BUCKET_SHELL mock|minio|seaweedfs: the S3 driver against a scripted server, or against a real one."""

import contextlib
import email.utils
import http.server
import json
import os
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
from pathlib import Path

from s3_servers import BUCKET, KEY_ID, KMS_KEY, SECRET, SERVERS, MinIO, check

KEYS = f"aws_access_key_id={KEY_ID}\naws_secret_access_key={SECRET}\n"


@contextlib.contextmanager
def shell(url, endpoint, credentials, region="", uploads=(), **variables):
    clean = {k: v for k, v in os.environ.items() if not k.upper().startswith(("AWS_", "AZURE_"))}
    clean = {k: v for k, v in clean.items() if not k.lower().endswith("_proxy")}
    command = [sys.argv[1], url, endpoint, region, str(credentials), *uploads]
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env=clean | variables
    ) as p:

        def ask(line, status="OK", text=""):
            if line:
                print(line, file=p.stdin, flush=True)
            got, _, rest = p.stdout.readline().strip().partition(" ")
            check(got == status and text in rest, f"{line}: expected {status} {text}, got {got} {rest}")
            return rest

        yield ask
    check(p.returncode == 0, f"the shell has ended with {p.returncode}")


def listing(ask, prefix="-", after="-", folders=0):
    found = []
    for _ in range(20):
        words = ask(f"list {prefix} {after} {folders}").split()
        found += [word.split(":") for word in words if word != "more"]
        if "more" not in words:
            return found
        after = found[-1][0]
    raise AssertionError("the listing does not end")


def names(*args, **options):
    return [row[0] for row in listing(*args, **options)]


# ---- real servers ----


ODD_PREFIX = "a b/ä+&=%41/"


def objects(ask, copies=True):
    """What every store must do."""
    ask("put c/packs/1 1000")
    ask("put c/packs/big 67108864")
    ask("put c/empty 0")
    for request in "1 0 1000", "1 999 1", "1 17 300", "big 1000000 66108864":
        ask("get c/packs/" + request, text="equal")
    for request in "packs/1 990 11", "packs/1 1000 1", "packs/1 0 1001", "empty 0 1":
        ask("get c/" + request, "TORN")
    ask("copy c/packs/1 d/2" if copies else "put d/2 1000")
    ask("get d/2 0 1000", text="equal")
    ask("delete c/packs/1")
    ask("delete c/packs/1")
    ask("get c/packs/1 0 1", "NOT_FOUND", "c/packs/1")
    ask("copy c/packs/1 d/3", "NOT_FOUND" if copies else "INVALID")
    check(names(ask) == ["c/empty", "c/packs/big", "d/2"], names(ask))
    check(names(ask, folders=1) == ["c/", "d/"], "folders")
    check(names(ask, after="c/", folders=1) == ["d/"], "folders after a folder")
    check(names(ask, "c/", folders=1) == ["c/empty", "c/packs/"], "objects and folders")
    check(names(ask, "none/") == [], "an empty listing")
    ((_, size, modified_ms),) = listing(ask, "d/")
    check(size == "1000" and abs(int(modified_ms) / 1000 - time.time()) < 3600, "size and time")
    many = [f"many/{i:04}" for i in range(1003)]
    for name in many:
        ask(f"put {name} 1")
    check(names(ask, "many/") == many, "pages")
    check(names(ask, "many/", "many/1000") == many[1001:], "start-after")


def real(server):
    with shell(f"s3://{BUCKET}/{ODD_PREFIX}", server.endpoint + "/", server.credentials) as ask:
        objects(ask)
        ask("clock 1800000")
        ask("put late 1", "FORBIDDEN")
        ask("clock 0")
        server.credentials.write_text(KEYS.replace(SECRET, "wrong"))
        ask("get d/2 0 1", "FORBIDDEN", "SignatureDoesNotMatch")
        server.credentials.write_text(KEYS)
        server.stop()
        ask("put after 1", "IO", "connect")
        server.start()
        ask("get d/2 0 1000", text="equal")
    with shell("s3://missing", server.endpoint, "", AWS_ACCESS_KEY_ID=KEY_ID, AWS_SECRET_ACCESS_KEY=SECRET) as ask:
        ask("get a 0 1", "IO", "the bucket does not exist")
        ask("list - - 0", "IO", "the bucket does not exist")


def minio_extras(server):
    """MinIO checks the signatures of virtual-hosted requests, of the headers for uploads, and of AssumeRole."""
    hosted = server.endpoint.replace("127.0.0.1", "{bucket}.localhost")
    role = server.home / "role"
    role.write_text(
        f"credential_source=Environment\nrole_arn=arn:aws:iam::1:role/x\nendpoint_url_sts={server.endpoint}"
    )
    keys = {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET}
    with shell(f"s3://{BUCKET}/kms", hosted, role, uploads=("REDUCED_REDUNDANCY", "", KMS_KEY), **keys) as ask:
        ask("put a 100000")
        ask("copy a b")
        ask("get b 70000 100", text="equal")
        check(listing(ask)[0][:2] == ["a", "100000"], "the size of an encrypted object")
    server.check_stored_with_kms(f"{BUCKET}/kms/a")
    server.check_stored_with_kms(f"{BUCKET}/kms/b")
    with shell(f"s3://{BUCKET}", hosted, server.credentials, uploads=("GLACIER_IR", "", "")) as ask:
        ask("put a 1", "IO", "does not offer this bucket.storage.class")


# ---- a scripted server ----


class Mock(http.server.ThreadingHTTPServer):
    """Gives the responses in @script, (status, body, headers), and then always 200."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.script = []
        self.requests = []

    def run(self):
        threading.Thread(target=self.serve_forever, daemon=True).start()
        return self

    def handle_error(self, *_):
        pass  # a client that refuses the certificate, or cuts a response off


class Handler(http.server.BaseHTTPRequestHandler):
    def answer(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append(self)
        status, body, *headers = self.server.script.pop(0) if self.server.script else (200, "")
        if status is None:  # no response until the client gives up
            self.rfile.read(1)
            return
        self.send_response(status)
        for name, value in ({"Content-Length": len(body)} | dict(*headers)).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body.encode())

    do_GET = do_PUT = do_POST = do_DELETE = do_CONNECT = answer  # noqa: N815

    def log_message(self, *_):
        pass


def error(status, code, *headers):
    return status, f"<Error><Code>{code}</Code><Message>The&#10;reason</Message></Error>", *headers


def page(keys, token=""):
    rows = "".join(f"<Contents><Key>{key}</Key><Size>1</Size></Contents>" for key in keys)
    more = f"<IsTruncated>true</IsTruncated><NextContinuationToken>{token}</NextContinuationToken>" if token else ""
    return 200, f'<ListBucketResult xmlns="x">{rows}{more}</ListBucketResult>'


def responses(mock, file):
    copied = (200, '\n \n<?xml version="1.0"?><CopyObjectResult><ETag>1</ETag></CopyObjectResult>')
    first_bytes = (206, "\0\1", {"Content-Range": "bytes 0-1/9"})
    cases = [  # request, responses that must all be used, result
        ("put a 5", [error(503, "SlowDown"), (200, "")], "OK", ""),
        ("put a 5", [error(400, "RequestTimeout"), error(500, "InternalError")], "IO", "The?reason (HTTP 500 Int"),
        ("put a 5", [error(400, "BadDigest"), (200, "")], "OK", ""),
        ("put a 5", [error(403, "AccessDenied")], "FORBIDDEN", "AccessDenied"),
        ("put a 2", [(500, ""), error(409, "ObjectLockedByBucketPolicy"), first_bytes], "OK", ""),
        ("put a 2", [error(412, "PreconditionFailed"), (200, "no")], "IO", "has other bytes"),
        ("put a 2", [error(403, "RetentionPolicyNotMet"), error(404, "NoSuchKey")], "IO", "cannot be compared"),
        ("put a 5", [error(507, "XMinioStorageFull")], "NO_SPACE", ""),
        ("put a 5", [error(301, "PermanentRedirect", {"x-amz-bucket-region": "eu-west-1"})], "IO", "region eu-west-1"),
        ("get a 0 2", [(404, "<html>nginx</html>")], "IO", "check bucket.endpoint"),
        ("get a 0 2", [error(403, "InvalidObjectState")], "IO", "archived"),
        ("get a 0 2", [(206, "\0", {"Content-Range": "bytes 0-1/9", "Content-Length": 2}), first_bytes], "OK", "equal"),
        ("get a 1 2", [first_bytes, (200, "\1\2")], "IO", "requested range"),
        ("get a 0 2", [(200, "\0\1\2")] * 2, "IO", "requested range"),
        ("copy a b", [error(200, "InternalError"), copied], "OK", ""),
        ("copy a b", [(200, "  ")] * 2, "IO", ""),
        ("delete a", [error(404, "NoSuchKey")], "OK", ""),
        ("list - - 0", [(200, "<html/>"), (200, page(["p/a"])[1][:-5])], "IO", "ListObjectsV2"),
        ("list - - 0", [page([], "t1"), page(["p/" + "x" * 300, "p/dir/"], "t+/2="), page(["p/a"])], "OK", "a:1"),
    ]
    file.write_text(KEYS)
    with shell("s3://b/p", mock.url, file) as ask:
        for request, mock.script, status, text in cases:
            before, expected = len(mock.requests), len(mock.script)
            ask(request, status, text)
            check(len(mock.requests) - before == expected, f"{request}: {len(mock.requests) - before} attempts")
    check(mock.requests[0].headers["Content-MD5"] == "0FN03Dgdm1KAZEanHI55sQ==", "Content-MD5")
    check(mock.requests[-1].path == "/b/?continuation-token=t%2B%2F2%3D&list-type=2&max-keys=1000&prefix=p%2F", "token")


def retry_after(mock, file):
    file.write_text(KEYS)
    with shell("s3://b", mock.url, file) as ask:
        for as_date in False, True:
            began = time.time()
            mock.script = [(429, "", {"Retry-After": email.utils.formatdate(began + 2, usegmt=True) if as_date else 1})]
            ask("put a 1")
            check(time.time() - began > 0.9, "the pause is shorter than Retry-After")


def key_of(request):
    return request.headers["Authorization"].split("Credential=")[1].split("/")[0]


def credential_files(mock, file):
    saved = [
        KEYS.encode(),
        ("\ufeff[default]\n" + KEYS).replace("\n", "\r\n").encode(),
        f"[other]\naws_access_key_id=no\n\n[default] \n; a comment\n{KEYS}[last]\naws_access_key_id=no".encode(),
        ("[backup]\nregion = x\n" + KEYS.replace("=", " = ")).encode(),
        f"export AWS_ACCESS_KEY_ID=\"{KEY_ID}\" # ours\nexport AWS_SECRET_ACCESS_KEY='{SECRET}'".encode(),
    ]
    wrong = {
        "": "aws_access_key_id is missing",
        "aws_access_key_id=a": "aws_secret_access_key is missing",
        f"[a]\n{KEYS}[b]\n{KEYS}": "no [default]",
        KEYS + "credential_source=Ec2InstanceMetadata\nec2_metadata_service_endpoint=" + mock.url: "only one of",
        KEYS + "role_arn=x": "only together",
    }
    with shell("s3://b", mock.url, file) as ask:
        for content in saved:
            file.write_bytes(content)
            ask("put a 1")
            check(key_of(mock.requests[-1]) == KEY_ID, content)
        before = len(mock.requests)
        for content, text in wrong.items():
            file.write_text(content)
            ask("put a 1", "FORBIDDEN", text)
        file.unlink()
        ask("put a 1", "FORBIDDEN", str(file))
    with shell("s3://b", mock.url, "") as ask:
        ask("put a 1", "FORBIDDEN", "no S3 credentials")
    check(len(mock.requests) == before, "a request was sent without keys")


def roles(mock, file):
    cloud = Mock().run()
    expires = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 7200))

    def instance(key):
        keys = {"AccessKeyId": key, "SecretAccessKey": "s", "Token": "token", "Expiration": expires}
        return [(200, "session"), (200, "role\n"), (200, json.dumps(keys))]

    with shell("s3://b", mock.url, file) as ask:
        file.write_text(f"credential_source=Ec2InstanceMetadata\nec2_metadata_service_endpoint={cloud.url}/")
        cloud.script = instance("first")
        ask("put a 1")
        ask("put a 1")
        check([r.command for r in cloud.requests] == ["PUT", "GET", "GET"], "the keys are asked for once")
        check(cloud.requests[2].path == "/latest/meta-data/iam/security-credentials/role", "the role")
        check(cloud.requests[2].headers["X-aws-ec2-metadata-token"] == "session", "IMDSv2")
        check(mock.requests[-1].headers["x-amz-security-token"] == "token", "the session token")
        mock.script, cloud.script = [error(400, "ExpiredToken")], instance("second")
        ask("put a 1")
        check(key_of(mock.requests[-1]) == "second", "expired keys are replaced")
        ask("clock 6960000")
        cloud.script = [(500, "")]
        ask("put a 1")
        check(not cloud.script and key_of(mock.requests[-1]) == "second", "valid keys outlast a failed renewal")
        ask("clock 7300000")
        cloud.script = [(403, "")]
        ask("put a 1", "FORBIDDEN", "instance metadata")
        ask("clock 0")

        file.with_name("token").write_text("a.b+c\n")
        file.write_text(
            f"role_arn=arn:r/x\nweb_identity_token_file={file.with_name('token')}\nendpoint_url_sts={cloud.url}"
        )
        keys = "<AccessKeyId>web</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>"
        cloud.script = [
            (400, "<ErrorResponse><Error><Code>InvalidIdentityToken</Code></Error></ErrorResponse>"),
            (200, f"<R><Result><Credentials>{keys}<Expiration>{expires}</Expiration></Credentials></Result></R>"),
        ]
        ask("put a 1", "FORBIDDEN", "InvalidIdentityToken")
        ask("put a 1")
        form = urllib.parse.parse_qs(cloud.requests[-1].body.decode())
        check(form["WebIdentityToken"] == ["a.b+c"] and form["RoleArn"] == ["arn:r/x"], form)
        check(key_of(mock.requests[-1]) == "web", "the keys of the web identity")

        ask("clock 6960000")
        before, cloud.script = len(cloud.requests), [(None, "")]
        for _ in range(3):
            ask("put a 1", text="cannot be renewed")
        check(len(cloud.requests) == before + 1, "a renewal that hangs is repeated for each request")


def temporary_keys(key):
    """The responses of a container's agent, and of STS."""
    expires = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 7200))
    keys = {"AccessKeyId": key, "SecretAccessKey": "s", "Expiration": expires}
    elements = "".join(f"<{name}>{value}</{name}>" for name, value in (keys | {"SessionToken": "t"}).items())
    return (200, json.dumps(keys | {"Token": "t"})), (200, f"<R><Credentials>{elements}</Credentials></R>")


def containers(mock, file):
    agent, sts, token = Mock().run(), Mock().run(), file.with_name("token")
    pod = {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{agent.url}/v1/credentials"}
    pod["AWS_CONTAINER_AUTHORIZATION_TOKEN"] = "plain"
    with shell("s3://b", mock.url, "", AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=str(token), **pod) as ask:
        token.unlink(missing_ok=True)
        ask("put a 1", "FORBIDDEN", str(token))
        token.write_text("a\nInjected: header")
        ask("put a 1", "FORBIDDEN", "line break")
        token.write_text("first\r\n")
        agent.script = [(400, '{"code": "Denied", "message": "no association"}'), temporary_keys("pod")[0]]
        ask("put a 1", "FORBIDDEN", "Denied no association")
        ask("put a 1")
        ask("put a 1")
        check([(r.path, r.headers["Authorization"]) for r in agent.requests] == [("/v1/credentials", "first")] * 2, "")
        check(key_of(mock.requests[-1]) == "pod", "the keys of the pod")
        token.write_text("second")
        agent.script = [temporary_keys("renewed")[0]]
        ask("clock 6960000")
        ask("put a 1")
        check(agent.requests[-1].headers["Authorization"] == "second", "the token is read again")
        check(key_of(mock.requests[-1]) == "renewed", "the keys are renewed before they expire")

    file.write_text(f"credential_source=EcsContainer\nrole_arn=arn:r/x\nexternal_id=a+b\nendpoint_url_sts={sts.url}")
    with shell("s3://b", mock.url, file, **pod) as ask:
        agent.script, sts.script = [temporary_keys("task")[0]], [temporary_keys("assumed")[1]]
        ask("put a 1")
        form = urllib.parse.parse_qs(sts.requests[-1].body.decode())
        check(
            [form[name] for name in ("Action", "RoleArn", "ExternalId")] == [["AssumeRole"], ["arn:r/x"], ["a+b"]], form
        )
        check(agent.requests[-1].headers["Authorization"] == "plain", "the token in the variable")
        check((key_of(sts.requests[-1]), key_of(mock.requests[-1])) == ("task", "assumed"), "the chain of roles")
        file.write_text("credential_source=Ecs")
        ask("put a 1", "FORBIDDEN", "must be Environment, EcsContainer or Ec2InstanceMetadata")

    web = {"AWS_ROLE_ARN": "arn:r/y", "AWS_WEB_IDENTITY_TOKEN_FILE": str(token), "AWS_ENDPOINT_URL_STS": sts.url}
    static = {"AWS_ACCESS_KEY_ID": "static", "AWS_SECRET_ACCESS_KEY": "s"}
    file.write_text("AZURE_STORAGE_KEY=a")  # it does not hide them
    for variables, key, name in (pod | web, "web", ""), (pod | web | static, "static", ""), (static, "static", file):
        with shell("s3://b", mock.url, name, **variables) as ask:
            sts.script = [temporary_keys("web")[1]]
            ask("put a 1")
            check(key_of(mock.requests[-1]) == key, f"the order of the variables: {key}")


def upload_settings(mock, file):
    file.write_text(KEYS)
    headers = "x-amz-storage-class", "x-amz-server-side-encryption", "x-amz-server-side-encryption-aws-kms-key-id"
    hosted = mock.url.replace("127.0.0.1", "{bucket}.localhost")
    with shell("s3://b/p", hosted, file, uploads=("STANDARD_IA", "", "alias/k")) as ask:
        mock.script = [(200, "", {headers[1]: "aws:kms", "ETag": '"not-an-md5"'})]
        ask("put a 1")
        put = mock.requests[-1]
        check([put.headers[name] for name in headers] == ["STANDARD_IA", "aws:kms", "alias/k"], put.headers)
        check((put.headers["Host"], put.path) == (f"b.localhost:{mock.server_port}", "/p/a"), put.path)
        ask("get a 0 1", "TORN")
        check(not any(name in mock.requests[-1].headers for name in headers), "S3 refuses them in a GET")
        ask("put a 1", "IO", "does not confirm the encryption")
        denial = f"User: {'x' * 100} is not authorized to perform: kms:GenerateDataKey"
        mock.script = [(403, f"<Error><Code>AccessDenied</Code><Message>{denial}</Message></Error>")]
        ask("put a 1", "FORBIDDEN", "needs kms:GenerateDataKey and kms:Decrypt")
    for url, endpoint, uploads, text in (
        ("s3://b", mock.url, ("Cool", "", ""), "access tier of Azure"),
        ("s3://b", mock.url, ("", "AES256", "k"), "cannot be used with"),
        ("s3://b", mock.url, ("", "", "k\r\nx: y"), "ARN of a KMS key"),
        ("s3://B_", hosted, (), "lower-case"),
        ("s3://b", hosted.replace("}.", "}"), (), "{bucket}.HOST"),
        (f"file://{file}", "", ("", "aws:kms", ""), "a directory cannot"),
    ):
        with shell(url, endpoint, file, uploads=uploads) as ask:
            ask("", "INVALID", text)


def addresses(mock, file):
    file.write_text(KEYS)
    for url, endpoint, region, text in (
        ("s3://127.0.0.1:9000/b", mock.url, "", "bucket.endpoint"),
        ("s3://b//p", mock.url, "", "empty"),
        ("s3://b", "127.0.0.1:9000", "", "https://HOST"),
        ("s3://b", mock.url + "/b", "", "without a path"),
        ("s3://b", mock.url, "EU (Frankfurt)", "bucket.region"),
    ):
        with shell(url, endpoint, file, region) as ask:
            ask("", "INVALID", text)
    # The mock is the proxy and refuses the tunnel, so nothing leaves this machine.
    for url, region, host in (
        ("s3://b/p", "", "b.s3.us-east-1.amazonaws.com:443"),
        ("s3://b.c", "cn-north-1", "s3.cn-north-1.amazonaws.com.cn:443"),
    ):
        with shell(url, "", file, region, https_proxy=mock.url) as ask:
            mock.script = [(403, "")] * 2
            ask("put a 1", "IO")
            check(mock.requests[-1].path == host, mock.requests[-1].path)


def make_certificate(file):
    key, certificate = file.with_name("key"), file.with_name("certificate")
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s3 -days 2".split()
    command += ["-addext", "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate]
    subprocess.run(command, check=True, capture_output=True)
    return certificate, key


def tls_mock(file):
    certificate, key = make_certificate(file)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    mock = Mock()
    mock.socket = context.wrap_socket(mock.socket, server_side=True)
    mock.url = mock.url.replace("http", "https")
    return mock.run(), certificate


def private_ca(_, file):
    mock, certificate = tls_mock(file)
    with shell("s3://b", mock.url, file) as ask:
        file.write_text(KEYS)
        ask("put a 1", "IO", "ca_bundle")
        file.write_text(f"{KEYS}ca_bundle={certificate}")
        ask("put a 1")


TESTS = responses, retry_after, credential_files, roles, containers, upload_settings, addresses, private_ca


def main():
    if sys.argv[2] == "mock":
        with tempfile.TemporaryDirectory() as home:
            for test in TESTS:
                test(Mock().run(), Path(home) / "credentials")
    else:
        with SERVERS[sys.argv[2]]() as server:
            real(server)
            if isinstance(server, MinIO):
                minio_extras(server)


if __name__ == "__main__":
    main()
