#!/usr/bin/env python3
"""configs.py BUILD_DIR: a cluster refuses bucket settings that cannot work, and logs no SAS token."""

import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from cairntest import Cairn, Cluster, check, wait_until
from run import KEYS, Mock, error

SIGNATURE = "c2VjcmV0"


def main():
    azure, s3 = Mock().run(), Mock().run()
    with tempfile.NamedTemporaryFile("w") as file:
        settings = f"AZURE_STORAGE_SAS_TOKEN=sv=1&sig={SIGNATURE}\nAZURE_STORAGE_SERVICE_ENDPOINT={azure.url}"
        print(KEYS + settings, file=file, flush=True)
        with Cluster.started(Path(sys.argv[1]).resolve(), 1, config={"bucket.credentials.file": file.name}) as cluster:
            cairn = Cairn(cluster)
            for name in "GLACIER", "DEEP_ARCHIVE", "Archive":
                cairn.run(f"config alter bucket.storage.class={name}", 1, says="cannot be read at once")
            cairn.run(f"config alter bucket.url=az://c bucket.endpoint={s3.url}", 1, says="only for S3")
            cairn.run(f"restore --from az://c --endpoint {s3.url}", 2, says="only for S3")
            cairn.run(f"config alter bucket.url=az://c/p?sv=1&sig={SIGNATURE}", 1, says="has no query")
            cairn.run(f"restore --from az://c/p?sig={SIGNATURE}&sv=1", 2, says="has no query")

            cairn.run(f"config alter bucket.endpoint={s3.url} bucket.sse=aws:kms")
            azure.script = [error(404, "ContainerNotFound")]
            cairn.run("restore --from az://c", 1, says="the container does not exist")
            check(not s3.requests, "a restore from Azure has used the endpoint of S3")
            cairn.run("config alter bucket.url=s3://b", 1, says="does not confirm the encryption")

            (node,) = cluster.nodes.values()
            wait_until("both URLs are audited", lambda: node.log().count("az://c/p?") >= 2, 120)
            check(SIGNATURE not in node.log(), "the log has the SAS token")


if __name__ == "__main__":
    main()
