#!/usr/bin/env python3
"""Counts the GETs that the restore of one small topic makes, and times `cairnd bucket verify` and `ls` at 30 ms a
request. One node takes the points; a read-only S3 server on loopback then serves its bucket.

  tests/bench/bucket_requests.py BUILD_DIR [POINTS]
"""

import http.server
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "integration"))

from locksmith import Locksmith

LATENCY_S = 0.03
PAGE = 1000


class Store(http.server.ThreadingHTTPServer):
    request_queue_size = 256
    daemon_threads = True

    def __init__(self, folder):
        super().__init__(("127.0.0.1", 0), Handler)
        files = [path for path in folder.glob("[0-9a-f]*/**/*") if path.is_file()]
        self.objects = {str(path.relative_to(folder)): path.read_bytes() for path in sorted(files)}
        self.latency_s = 0.0
        self.gets = []
        self.endpoint = f"http://127.0.0.1:{self.server_port}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def listing(self, query):
        keys = [k for k in self.objects if k.startswith(query.get("prefix", "")) and k > query.get("start-after", "")]
        if "delimiter" in query:
            return f"<CommonPrefixes><Prefix>{keys[0].split('/')[0]}/</Prefix></CommonPrefixes>"
        rows = [f"<Contents><Key>{k}</Key><Size>{len(self.objects[k])}</Size></Contents>" for k in keys[:PAGE]]
        more = "<IsTruncated>true</IsTruncated><NextContinuationToken>x</NextContinuationToken>"
        return "".join(rows) + (more if len(keys) > PAGE else "")


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        url = urllib.parse.urlparse(self.path)
        time.sleep(self.server.latency_s)
        if url.query:
            rows = self.server.listing(dict(urllib.parse.parse_qsl(url.query)))
            body = f"<ListBucketResult>{rows}</ListBucketResult>".encode()
            self.send_response(200)
        else:
            self.server.gets.append(url.path)
            whole = self.server.objects[url.path.removeprefix("/b/")]
            first, last = map(int, self.headers["Range"].removeprefix("bytes=").split("-"))
            body = whole[first : last + 1]
            self.send_response(206)
            self.send_header("Content-Range", f"bytes {first}-{last}/{len(whole)}")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def take_points(smith, folder, points):
    smith.run("topic create small --partitions 1")
    smith.run("topic create busy --partitions 4")
    smith.run("produce --topic small", stdin="x" * 256 + "\n")
    smith.set(f"bucket.url=file://{folder} backup.interval.ms=100 backup.pause.max.ms=5000")
    while len(list(folder.glob("*/points/*"))) < points:
        smith.run("produce --topic busy", stdin="y\n" * 20)
        time.sleep(0.05)
    smith.set("bucket.url=")


def main():
    build = Path(sys.argv[1]).resolve()
    points = int(sys.argv[2]) if len(sys.argv) > 2 else 1500
    with (
        tempfile.NamedTemporaryFile() as file,
        Locksmith.of_new_cluster(str(build), 1, {"bucket.credentials.file": file.name}) as smith,
    ):
        folder, credentials = Path(smith.cluster.dir, "bucket"), Path(file.name)
        credentials.write_text("aws_access_key_id = dummy\naws_secret_access_key = dummy\n")
        take_points(smith, folder, points)
        store = Store(folder)
        smith.run(f"restore --from s3://b --endpoint {store.endpoint} --topic small --as copy")
        print(f"{points} points, {len(store.objects)} objects; the restore made {len(store.gets)} GETs")
        store.latency_s = LATENCY_S
        for verb in "verify", "ls":
            command = [build / "node" / "cairnd", "bucket", verb, "s3://b", "--endpoint", store.endpoint]
            began = time.monotonic()
            subprocess.run([*command, "--credentials-file", credentials], check=True, stdout=subprocess.DEVNULL)
            print(f"{verb}: {time.monotonic() - began:.1f} s")


if __name__ == "__main__":
    main()
