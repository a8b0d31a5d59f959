"""A real Keycloak on loopback, with a realm that is set up as deploy/site/protect/sso.md says."""

import contextlib
import json
import os
import signal
import subprocess
import tarfile
import urllib.request
from pathlib import Path

from scene import check, wait_until

VERSION = "26.7.3"
SECRET = "a~b+c"
PASSWORD = "keycloak password"
TOKEN_LIFETIME_S = 10
USERS = {"vera": "viewers", "dave": "developers", "ada": "admins"}
JAVA_OPTIONS = "-Xmx768m -XX:TieredStopAtLevel=1"


def realm(console_url):
    audience = {
        "name": "audience",
        "protocol": "openid-connect",
        "protocolMapper": "oidc-audience-mapper",
        "config": {"included.custom.audience": "cairn", "access.token.claim": "true"},
    }
    roles_in_id_token = {
        "name": "realm roles",
        "protocol": "openid-connect",
        "protocolMapper": "oidc-usermodel-realm-role-mapper",
        "config": {"claim.name": "realm_access.roles", "multivalued": "true", "id.token.claim": "true"},
    }
    console = {"secret": SECRET, "redirectUris": [console_url], "protocolMappers": [roles_in_id_token]}
    flows = {"oauth2.device.authorization.grant.enabled": "true", "pkce.code.challenge.method": "S256"}
    command = {"publicClient": True, "attributes": flows}
    service = {"secret": "billing-secret", "serviceAccountsEnabled": True}
    people = [
        {
            "username": name,
            "firstName": name,
            "lastName": "Test",
            "email": name + "@example.com",
            "credentials": [{"type": "password", "value": PASSWORD}],
            "realmRoles": [role, "offline_access"],
        }
        for name, role in USERS.items()
    ]
    account = {"username": "service-account-billing", "serviceAccountClientId": "billing", "realmRoles": ["developers"]}
    return {
        "realm": "main",
        "enabled": True,
        "accessTokenLifespan": TOKEN_LIFETIME_S,
        "revokeRefreshToken": True,  # each one is valid once
        "oauth2DevicePollingInterval": 1,
        "roles": {"realm": [{"name": role} for role in USERS.values()]},
        "clients": [
            {"clientId": "cairn-console", **console},
            {"clientId": "cairn-cli", "protocolMappers": [audience], **command},
            {"clientId": "billing", "protocolMappers": [audience], **service},
        ],
        "users": [{"enabled": True, **user} for user in (*people, account)],
    }


def install(folder):
    home = Path(folder, "keycloak-" + VERSION)
    if not (home / "complete").exists():
        artifact = f"-Dartifact=org.keycloak:keycloak-quarkus-dist:{VERSION}:tar.gz"
        Path(folder).mkdir(parents=True, exist_ok=True)
        subprocess.run(["mvn", "-q", "-B", "dependency:copy", artifact, "-DoutputDirectory=."], cwd=folder, check=True)
        with tarfile.open(Path(folder, f"keycloak-quarkus-dist-{VERSION}.tar.gz")) as archive:
            archive.extractall(folder)
        environment = {**os.environ, "JAVA_OPTS_APPEND": JAVA_OPTIONS}
        subprocess.run([home / "bin/kc.sh", "build", "--db=dev-mem"], env=environment, check=True)
        (home / "complete").touch()
    return home


@contextlib.contextmanager
def keycloak(folder, port, console_url):
    """Yields the issuer."""
    home = install(folder)
    (home / "data/import").mkdir(parents=True, exist_ok=True)
    (home / "data/import/main-realm.json").write_text(json.dumps(realm(console_url)))
    options = "--optimized --import-realm --cache=local --http-enabled=true --http-host=127.0.0.1 --log-level=warn"
    process = subprocess.Popen(
        [home / "bin/kc.sh", "start", *options.split(), f"--http-port={port}", f"--hostname=http://127.0.0.1:{port}"],
        env={**os.environ, "JAVA_OPTS_APPEND": JAVA_OPTIONS},
        start_new_session=True,
    )
    issuer = f"http://127.0.0.1:{port}/realms/main"

    def is_ready():
        check(process.poll() is None, "Keycloak has exited")
        with contextlib.suppress(OSError), urllib.request.urlopen(issuer, timeout=60):
            return True
        return False

    try:
        wait_until("Keycloak serves the realm", is_ready, 600, 1)
        yield issuer
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
