"""Identity services on loopback: an OAuth provider, AWS STS, and the IAM listener of Amazon MSK. AWS's own library
botocore checks the signatures."""

import base64
import contextlib
import datetime
import http.server
import importlib
import json
import os
import socket
import socketserver
import ssl
import struct
import sys
import threading
import time
import urllib.parse

import libraries
from cluster import check
from locked import openssl

BOTOCORE = "botocore==1.45.*"
CLIENT, SECRET = "mirror-client", "s3cr3t+/=&~"
KEYS = {
    "NODE": ("node-secret", "node-token"),
    "PROFILE": ("profile/secret", None),
    "ROLE": ("role-secret", "session+/="),
}
SASL_HANDSHAKE, SASL_AUTHENTICATE, SASL_AUTHENTICATION_FAILED = 17, 36, 58


class Server(http.server.ThreadingHTTPServer):
    """Calls self.respond(request, body), which returns a status and a text."""

    daemon_threads = True

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            status, text = self.server.respond(self, self.rfile.read(int(self.headers["Content-Length"] or 0)))
            self.send_response(status)
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text.encode())

        def do_POST(self):
            self.do_GET()

        def log_message(self, *_):
            pass

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), self.Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = "%s://127.0.0.1:%d" % ("https" if tls else "http", self.server_port)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, *_):
        pass  # a client that does not trust the certificate, or has given up


class TokenEndpoint(Server):
    """With HTTPS. Its tokens come from @issuer. self.failure is None, a response, or an event to hang on."""

    def __init__(self, directory, issuer, lifetime_s):
        self.ca, key = os.path.join(directory, "provider.crt"), os.path.join(directory, "provider.key")
        names = "-subj", "/CN=provider", "-addext", "subjectAltName=IP:127.0.0.1"
        new_key = "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", key
        openssl("req", "-x509", *new_key, *names, "-out", self.ca)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(self.ca, key)
        self.issuer, self.lifetime_s, self.failure, self.forms = issuer, lifetime_s, None, []
        self.secret, self.hangs = SECRET, False
        super().__init__(tls)

    def respond(self, request, body):
        failure = self.failure
        if isinstance(failure, threading.Event):
            self.hangs = True
            failure.wait(120)
        elif failure:
            return failure
        pair = base64.b64decode(request.headers["Authorization"].removeprefix("Basic ")).decode()
        if pair != CLIENT + ":" + self.secret:
            return 401, json.dumps({"error": "invalid_client", "error_description": "not known: " + pair})
        self.forms.append(dict(urllib.parse.parse_qsl(body.decode())))
        token = self.issuer.token(CLIENT, exp=int(time.time()) + self.lifetime_s)
        return 200, json.dumps({"access_token": token, "token_type": "Bearer", "expires_in": str(self.lifetime_s)})


def install_botocore():
    sys.path.insert(0, libraries.python_packages(BOTOCORE))
    importlib.import_module("botocore.credentials")


def signer_of(host, query):
    """Checks a presigned login. Returns the id of its key and its region."""
    auth, awsrequest, credentials = (sys.modules["botocore." + m] for m in ("auth", "awsrequest", "credentials"))
    query = dict(query)
    signature = query.pop("X-Amz-Signature")
    key, day, region, *scope = query["X-Amz-Credential"].split("/")
    signed_at = datetime.datetime.strptime(query["X-Amz-Date"] + "+0000", "%Y%m%dT%H%M%SZ%z").timestamp()
    request = awsrequest.AWSRequest("GET", "https://%s/" % host, params=query)
    request.context["timestamp"] = query["X-Amz-Date"]
    signer = auth.SigV4QueryAuth(credentials.Credentials(key, KEYS[key][0]), "kafka-cluster", region)
    expected = signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)
    check(signature == expected and query.get("X-Amz-Security-Token") == KEYS[key][1], "wrong signature")
    check(scope == ["kafka-cluster", "aws4_request"] and query["X-Amz-Date"].startswith(day), "wrong scope")
    check(abs(time.time() - signed_at) < int(query["X-Amz-Expires"]) <= 900, "expired")
    return key, region


class Msk(socketserver.ThreadingTCPServer):
    """A proxy for the Kafka listener of @node that handles SASL itself, and advertises its own port. self.logins has
    (the number of the login on its connection, mechanism, details). A message with extensions is only recorded."""

    daemon_threads = True

    def __init__(self, node):
        super().__init__(("127.0.0.1", 0), None)
        self.broker = "127.0.0.1", int(node.kafka_address.split(":")[1])
        self.address, self.logins = "127.0.0.1:%d" % self.server_address[1], []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def verify(self, mechanism, message):
        if mechanism == "AWS_MSK_IAM":
            names = "Algorithm", "Credential", "Date", "Expires", "Security-Token", "SignedHeaders", "Signature"
            fields = json.loads(message)
            query = {"X-Amz-" + n: fields.pop("x-amz-" + n.lower()) for n in names if "x-amz-" + n.lower() in fields}
            query["Action"], host = fields.pop("action"), fields.pop("host")
            check(fields.pop("user-agent") and fields == {"version": "2020_10_22"} and host == "127.0.0.1", fields)
        else:
            header, bearer, *extensions = message.decode().removesuffix("\1\1").split("\1")
            check(header == "n,," and bearer.startswith("auth=Bearer "), "not RFC 7628")
            if extensions:
                return extensions
            url = urllib.parse.urlsplit(base64.urlsafe_b64decode(bearer.split()[1] + "==").decode())
            query, host = dict(urllib.parse.parse_qsl(url.query)), url.netloc
            check(query.pop("User-Agent") and "=" not in bearer.split()[1] and url[::2][:2] == ("https", "/"), url)
        key, region = signer_of(host, query)
        check(query["Action"] == "kafka-cluster:Connect", query["Action"])
        check(mechanism == "AWS_MSK_IAM" or host == "kafka.%s.amazonaws.com" % region, host)
        return key, region

    def authenticate(self, number, mechanism, body):
        """Version 2, which is flexible. A session lasts two seconds."""
        start = 2 + (body[1] >= 0x80)  # the header's tags, and the length as a varint
        try:
            self.logins.append((number, mechanism, self.verify(mechanism, body[start:-1])))
        except Exception as error:  # noqa: BLE001
            text = ("Access denied: %r" % error).encode()[:100]
            return struct.pack(">bhb", 0, SASL_AUTHENTICATION_FAILED, len(text) + 1) + text + b"\1" + bytes(9)
        reply = b'{"version":"2020_10_22","request-id":"1"}' if mechanism == "AWS_MSK_IAM" else b""
        return struct.pack(">bhbb", 0, 0, 0, len(reply) + 1) + reply + struct.pack(">qb", 2000, 0)

    def finish_request(self, request, _):
        def read(stream):
            return stream.read(struct.unpack(">i", stream.read(4))[0])

        old, new = (b"127.0.0.1" + struct.pack(">i", port) for port in (self.broker[1], self.server_address[1]))
        mechanism, number = None, 0
        with contextlib.suppress(OSError, struct.error), socket.create_connection(self.broker) as broker:
            requests, responses = request.makefile("rb"), broker.makefile("rb")
            while frame := read(requests):
                api, _, correlation, length = struct.unpack_from(">hh4sh", frame)
                body = frame[10 + length :]
                if api == SASL_HANDSHAKE:
                    mechanism, response = body[2:].decode(), correlation + bytes(6)
                elif api == SASL_AUTHENTICATE:
                    number += 1
                    response = correlation + self.authenticate(number, mechanism, body)
                else:
                    broker.sendall(struct.pack(">i", len(frame)) + frame)
                    response = read(responses).replace(old, new)
                request.sendall(struct.pack(">i", len(response)) + response)


class Sts(Server):
    """AssumeRole, and at /pod the agent of EKS Pod Identity. self.calls has (the id of the key, region, parameters)."""

    def __init__(self):
        self.calls, self.lifetime_s, self.failure = [], 3600, None
        super().__init__()

    def respond(self, request, body):
        query = dict(urllib.parse.parse_qsl(body.decode()))
        if self.failure:
            return self.failure
        expiry = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + self.lifetime_s))
        if request.path == "/pod":
            secret, token = KEYS["NODE"]
            return 200, json.dumps(dict(AccessKeyId="NODE", SecretAccessKey=secret, Token=token, Expiration=expiry))
        if query["RoleArn"].endswith("/forbidden"):
            return 403, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>no</Message></Error></ErrorResponse>"
        key, _, region = request.headers["Authorization"].split("=")[1].split("/")[:3]
        self.calls.append((key, region, query))
        values = {"AccessKeyId": "ROLE", "SecretAccessKey": KEYS["ROLE"][0], "SessionToken": KEYS["ROLE"][1]}
        inner = "".join("<{0}>{1}</{0}>".format(*item) for item in (*values.items(), ("Expiration", expiry)))
        result = "<AssumeRoleResult><Credentials>%s</Credentials></AssumeRoleResult>" % inner
        return 200, "<AssumeRoleResponse>%s</AssumeRoleResponse>" % result
