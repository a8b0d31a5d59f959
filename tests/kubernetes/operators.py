"""Stand-ins for cert-manager, Prometheus and OpenShift, whose images the test cannot pull, and a real MinIO server."""

import base64
import os
import shlex
from pathlib import Path

from kubelets import GATEWAY, apply, get, sh, start_daemon, succeeds, until

KINDS = {"Certificate": "cert-manager.io", "ServiceMonitor": "monitoring.coreos.com"}
KINDS["PrometheusRule"] = KINDS["ServiceMonitor"]
NEW_KEY = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90"
USAGES = {"server auth": "serverAuth", "client auth": "clientAuth"}


def register(kinds):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    for kind, group in kinds.items():
        plural = kind.lower() + "s"
        spec = {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}}
        spec["versions"] = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
        header = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition"}
        apply(header | {"metadata": {"name": f"{plural}.{group}"}, "spec": spec})
    sh("kubectl wait --for condition=Established --timeout 10m customresourcedefinitions --all")


def install():
    """Registers the kinds, and creates the issuer's CA in ca.crt."""
    register(KINDS)
    sh(f"{NEW_KEY} -subj /CN=issuer -keyout ca.key -out ca.crt")


def imitate_openshift(namespace, user):
    """As under restricted-v2, a pod that names no IDs gets this user and fsGroup, and the group 0."""
    register({"SecurityContextConstraint": "security.openshift.io"})
    header = {"apiVersion": "admissionregistration.k8s.io/v1beta1", "metadata": {"name": "restricted-v2"}}
    pods = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}
    ids = {"runAsUser": user, "runAsGroup": 0, "fsGroup": user}
    patches = ", ".join(f'JSONPatch{{op: "add", path: "/spec/securityContext/{k}", value: {ids[k]}}}' for k in ids)
    unset = " && ".join(f"!has(object.spec.securityContext.{name})" for name in ids)
    policy = {
        "matchConstraints": {"resourceRules": [pods]},
        "matchConditions": [{"name": "no-ids", "expression": f"request.namespace == '{namespace}' && {unset}"}],
        "mutations": [{"patchType": "JSONPatch", "jsonPatch": {"expression": f"[{patches}]"}}],
        "reinvocationPolicy": "Never",
    }
    apply(
        header | {"kind": "MutatingAdmissionPolicy", "spec": policy},
        header | {"kind": "MutatingAdmissionPolicyBinding", "spec": {"policyName": "restricted-v2"}},
    )
    trial = f"kubectl run trial --namespace {namespace} --image trial --dry-run=server --output json"
    until("the policy is in force", lambda: str(user) in sh(trial, must=False).stdout)


def start_minio():
    """At minio.minio.svc:9000, with the bucket "backups". Its keys go into the environment."""
    os.environ["AWS_ACCESS_KEY_ID"] = os.environ["MINIO_ROOT_USER"] = "cairn-test"
    os.environ["AWS_SECRET_ACCESS_KEY"] = os.environ["MINIO_ROOT_PASSWORD"] = "not/a+real-secret"
    os.environ["MINIO_BROWSER"] = os.environ["MINIO_UPDATE"] = "off"
    start_daemon("minio", f"minio server --quiet --address {GATEWAY}:9000 minio")
    sh("kubectl create namespace minio; kubectl create service clusterip minio --namespace minio --clusterip None")
    metadata = {"name": "minio", "namespace": "minio", "labels": {"kubernetes.io/service-name": "minio"}}
    addresses = {"addressType": "IPv4", "endpoints": [{"addresses": [GATEWAY]}], "ports": [{"port": 9000}]}
    apply({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "metadata": metadata} | addresses)
    create = """curl --silent --fail --request PUT http://minio.minio.svc:9000/backups \
                    --aws-sigv4 aws:amz:us-east-1:s3 --user "$MINIO_ROOT_USER:$MINIO_ROOT_PASSWORD" \
                    --header x-amz-content-sha256:UNSIGNED-PAYLOAD"""
    until("MinIO has the bucket", lambda: succeeds(create))


def issue_certificates():
    """Writes a new key and certificate to the Secret of each Certificate."""
    for spec in (item["spec"] for item in get("certificates")["items"]):
        names = [f"DNS:{name}" for name in spec["dnsNames"]] + [f"IP:{ip}" for ip in spec.get("ipAddresses", [])]
        usages = [USAGES[usage] for usage in spec["usages"] if usage in USAGES]
        sh(f"""{NEW_KEY} -CA ca.crt -CAkey ca.key -keyout tls.key -out tls.crt -subj /CN={spec["commonName"]} \
                   -addext basicConstraints=CA:FALSE -addext subjectAltName={",".join(names)} \
                   -addext extendedKeyUsage={",".join(usages)}
               kubectl create secret generic {spec["secretName"]} --type kubernetes.io/tls --dry-run=client \
                   --from-file tls.crt --from-file tls.key --from-file ca.crt --output json |
                   kubectl apply --filename -""")


def secret_value(reference):
    return base64.b64decode(get(f"secret {reference['name']}")["data"][reference["key"]]).decode()


def scrape(name):
    """Returns the metrics of each target that the ServiceMonitor selects."""
    spec = get(f"servicemonitor {name}")["spec"]
    (endpoint,) = spec["endpoints"]
    selector = ",".join(map("=".join, spec["selector"]["matchLabels"].items()))
    (service,) = get(f"services --selector {selector}")["items"]
    login = ":".join(secret_value(endpoint["basicAuth"][part]) for part in ("username", "password"))
    server = endpoint["tlsConfig"]["serverName"]
    Path("scrape-ca.crt").write_text(secret_value(endpoint["tlsConfig"]["ca"]["secret"]))
    curl = f"curl --silent --show-error --fail --cacert scrape-ca.crt --user {shlex.quote(login)}"
    pages = []
    for item in get(f"endpointslices --selector kubernetes.io/service-name={service['metadata']['name']}")["items"]:
        (port,) = (port["port"] for port in item["ports"] if port["name"] == endpoint["port"])
        url = f"{endpoint['scheme']}://{server}:{port}{endpoint['path']}"
        pages += [sh(f"{curl} --resolve {server}:{port}:{pod['addresses'][0]} {url}") for pod in item["endpoints"]]
    return pages
