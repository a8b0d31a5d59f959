#!/usr/bin/env python3
"""aws_settings.py BUCKET_SHELL: with the same settings, the S3 driver logs in as botocore does, or refuses."""

import contextlib
import os
import sys
import tempfile
import urllib.parse
from pathlib import Path
from unittest.mock import patch

from run import Mock, error, key_of, shell, temporary_keys
from s3_servers import check

sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in ("mirror", "interop")]

from identity_mocks import install_botocore  # noqa: E402

KEYS = "aws_access_key_id = %s\naws_secret_access_key = s\n"
BASE, OWN = "[base]\n" + KEYS % "BASE", KEYS % "OWN"
ROLE = "role_arn = arn:aws:iam::123456789012:role/a\nrole_session_name = session\n"
ASSUMES = "[default]\nsource_profile = base\n" + ROLE
WEB = {"AWS_WEB_IDENTITY_TOKEN_FILE": "HOME/config", "AWS_ROLE_ARN": "arn:aws:iam::123456789012:role/web"}
WEB["AWS_ROLE_SESSION_NAME"] = "pod"
CASES = [  # the credentials file, the config file, variables, and what the refusal says
    (ASSUMES + "external_id = e/1\n" + BASE, "", {}, None),
    (ASSUMES.replace(" =", ":") + OWN + BASE, "", {}, None),
    (ASSUMES.replace("base", "default") + OWN, "", {}, None),
    (f"[default]\n{OWN}s3 =\n  aws_access_key_id = NESTED\n{BASE}", "", {}, None),
    (f"[default]\n{OWN}{BASE}", "", {"AWS_PROFILE": "base"}, None),
    (BASE, ASSUMES.replace("default", "profile a"), {"AWS_PROFILE": "a", **WEB}, None),
    (BASE, ASSUMES, {"AWS_ACCESS_KEY_ID": "VARIABLE", "AWS_SECRET_ACCESS_KEY": "s"}, None),
    ("[default]\n" + OWN, "[default]\naws_session_token = other\n", {}, None),
    ("[default]\n" + OWN, "[default]", WEB, None),
    (BASE, ASSUMES + "endpoint_url = STS/profile\n", {"AWS_ENDPOINT_URL": ""}, None),
    (BASE, ASSUMES + "services = s\n[services s]\nsts =\n  endpoint_url = STS/own\n", {"AWS_ENDPOINT_URL": ""}, None),
    (BASE, ASSUMES + "endpoint_url = STS/profile\n", {"AWS_ENDPOINT_URL_STS": "STS/variable"}, None),
    (ASSUMES + BASE + ROLE, "", {}, "chains of roles"),
    (ASSUMES + "mfa_serial = m\n" + BASE, "", {}, "MFA"),
    (ASSUMES, "", {}, "does not exist"),
    ("[default]\nsso_session = s\n" + BASE, "", {}, "SSO"),
    ("", "[default]\ncredential_process = false\n" + OWN, {}, "credential_process"),
    (BASE + "[other]\n" + OWN, "", {"AWS_PROFILE": "gone"}, "AWS_PROFILE"),
]
ENDPOINTS = {
    "sts.amazonaws.com": "us-east-1",
    "sts-fips.us-west-2.amazonaws.com": "us-west-2",
    "sts.eu-north-1.api.aws": "eu-north-1",
    "vpce-0a1-b2.sts.eu-central-1.vpce.amazonaws.com:443/": "eu-central-1",
    "sts.corp-1.example": "none",
}
REGIONS = "eu-west-1 us-gov-west-1 cn-north-1 eusc-de-east-1 us-iso-east-1 us-isob-east-1 eu-isoe-west-1 us-isof-east-1"


def logins(s3, sts):
    """The key, the token and the region of each request, and the path and the parameters of those to STS."""
    found = [(r.path.rstrip("/"), sorted(urllib.parse.parse_qsl(r.body.decode()))) for r in sts.requests]
    for r in sts.requests + s3.requests:
        if "Authorization" in r.headers:
            found.append((key_of(r), r.headers["x-amz-security-token"], r.headers["Authorization"].split("/")[2]))
    s3.requests, sts.requests = [], []
    return found


def profiles_of_other_programs(home, s3, sts):
    """Here botocore gives up. A node logs in as it would without the profile, and says so."""
    file, sso = Path(home, "credentials"), "[prod]\nsso_session = s\n"
    for text in "[default]\n" + OWN, "[only]\n" + OWN, f"[prod]\nregion = x\n[default]\n{OWN}", OWN + sso:
        file.write_text(text)
        with shell("s3://b", s3.url, file, AWS_PROFILE="prod") as ask:
            ask("put a 1", text="AWS_PROFILE is ignored")
        check([login[0] for login in logins(s3, sts)] == ["OWN"], text)
    variables = {"AWS_PROFILE": "prod", "HOME": home, "AWS_CONTAINER_CREDENTIALS_FULL_URI": sts.url}
    file.write_text(sso)
    for shared in file, Path(home, "missing"), home:
        sts.script = [temporary_keys("TASK")[0]]
        with shell("s3://b", s3.url, "", AWS_SHARED_CREDENTIALS_FILE=str(shared), **variables) as ask:
            ask("put a 1", text="the AWS profile is ignored")
        check(logins(s3, sts)[-1][0] == "TASK", shared)


def regions_of_assume_role(home, s3, sts):
    file, keys, refusal = Path(home, "credentials"), temporary_keys("ROLE")[1], error(403, "SignatureDoesNotMatch")
    for line, variables, script, wanted in [
        ("", {}, [keys], ["eu-west-1"]),
        ("region = eu-north-1\n", {}, [keys], ["eu-north-1"]),
        ("", {"AWS_REGION": "eu-central-1"}, [keys], ["eu-central-1"]),
        ("", {"AWS_REGION": "eu-central-1"}, [refusal, keys], ["eu-central-1", "eu-west-1"]),
    ]:
        file.write_text(f"{ASSUMES}endpoint_url_sts = {sts.url}\n{line}{BASE}")
        sts.script = script
        with shell("s3://b", s3.url, file, "eu-west-1", **variables) as ask:
            ask("delete a")
        got = [login[2] for login in logins(s3, sts) if login[0] in ("BASE", "ROLE")]
        check(got == [*wanted, "eu-west-1"], (line, variables, got))


def main(home):
    install_botocore()
    from botocore.session import Session  # noqa: PLC0415

    s3, sts, loader = Mock().run(), Mock().run(), Session().get_component("data_loader")
    keys = temporary_keys("ROLE")[1][1].removeprefix("<R>").removesuffix("</R>")
    results = "".join(f"<{a}Result>{keys}</{a}Result>" for a in ("AssumeRole", "AssumeRoleWithWebIdentity"))
    files = {"AWS_SHARED_CREDENTIALS_FILE": "HOME/credentials", "AWS_CONFIG_FILE": "HOME/config", "HOME": "HOME"}
    files |= {"AWS_ENDPOINT_URL": "STS/all", "AWS_EC2_METADATA_DISABLED": "true"}

    @contextlib.contextmanager
    def sdk(variables):
        with patch.dict(os.environ, {name: value for name, value in variables.items() if value}, clear=True):
            session = Session()
            session.register_component("data_loader", loader)
            yield session

    for credentials, config, more, refusal in CASES:
        variables = {name: v.replace("HOME", home).replace("STS", sts.url) for name, v in (files | more).items()}
        Path(home, "credentials").write_text(credentials)
        Path(home, "config").write_text(config.replace("STS", sts.url))
        sts.script, wanted = [(200, f"<R>{results}</R>")] * 3, []
        if refusal is None:
            with sdk(variables) as session:
                session.create_client("s3", "eu-west-1", endpoint_url=s3.url).delete_object(Bucket="b", Key="a")
            wanted = logins(s3, sts)
        for file in [""] if config else ["", Path(home, "credentials")]:  # as bucket.credentials.file
            with shell("s3://b", s3.url, file, "eu-west-1", **variables) as ask:
                ask("delete a", "FORBIDDEN" if refusal else "OK", refusal or "")
            got = logins(s3, sts)
            check(got == wanted, (credentials, config, more, file, got, wanted))
    profiles_of_other_programs(home, s3, sts)
    regions_of_assume_role(home, s3, sts)
    with sdk({"HOME": home}) as session, shell("s3://b", s3.url, "") as ask:
        for host, region in ENDPOINTS.items():  # only parsed
            check(ask("region https://" + host) == region, host)
        for region in REGIONS.split():  # creating a client sends nothing
            client = session.create_client("sts", region, aws_access_key_id="a", aws_secret_access_key="s")
            check(client.meta.endpoint_url == f"https://sts.{region}.{ask('domain ' + region)}", region)
            check(ask("region " + client.meta.endpoint_url) == region, region)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        main(folder)
