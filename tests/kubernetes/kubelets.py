"""A Kubernetes cluster of three machines, in the current directory and in the namespaces that `run` has made.

The machines, their pods and the control plane share one bridge. The network has no route to anywhere else.
"""

import hashlib
import io
import json
import os
import resource
import secrets
import shutil
import subprocess
import sys
import tarfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "integration"))
from cluster import check, say, wait_until  # noqa: E402

GATEWAY = "10.77.0.1"  # also the address of the API server, of DNS and of the node ports
SERVICES = "10.96.0.0/24"
ZONES = {"machine-1": "zone-a", "machine-2": "zone-b", "machine-3": "zone-c"}
VOLUMES = ["100Gi"] * 3 + ["2Gi"] * 7  # on each machine
LIMIT_S = 900
KUBECONFIG = Path("kubeconfig").resolve()
# Kubernetes sets these unless it is kept from it, and they apply to the whole host.
HOST_SYSCTLS = ["vm/overcommit_memory", "vm/panic_on_oom", "kernel/panic", "kernel/panic_on_oops",
                "kernel/keys/root_maxkeys", "kernel/keys/root_maxbytes", "net/netfilter/nf_conntrack_max"]  # fmt: skip

daemons = {}


def sh(command, stdin="", must=True):
    """Runs a bash command. Returns its output, or with must=False its CompletedProcess."""
    done = subprocess.run(
        ["bash", "-eo", "pipefail", "-c", command], input=stdin, capture_output=True, text=True, timeout=2 * LIMIT_S
    )
    if not must:
        return done
    check(done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}")
    return done.stdout


def until(what, condition):
    def checked():
        for name, daemon in daemons.items():
            check(daemon.poll() is None, f"{name} has exited:\n{Path(name + '.log').read_text()[-3000:]}")
        return condition()

    return wait_until(what, checked, LIMIT_S, 2)


def succeeds(command):
    return sh(command, must=False).returncode == 0


def get(what):
    return json.loads(sh(f"kubectl get {what} --output json"))


def apply(*objects):
    sh("kubectl apply --filename -", json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))


def host_sysctls():
    return {name: Path("/proc/sys", name).read_text() for name in HOST_SYSCTLS}


def start_daemon(name, command, cwd="."):
    with open(f"{name}.log", "w") as log:
        daemons[name] = subprocess.Popen(command.split(), cwd=cwd, stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def set_up_network():
    Path("resolv.conf").write_text(f"nameserver {GATEWAY}\nsearch cluster.local\noptions ndots:5\n")
    sh(f"""mount -t tmpfs tmpfs /run
           [ -e /etc/resolv.conf ] || install -D /dev/null "$(readlink -m /etc/resolv.conf)"  # a link into /run
           mount --bind resolv.conf /etc/resolv.conf
           ip link set lo up
           ip link add br0 address 02:00:00:00:00:01 up type bridge
           ip address add {GATEWAY}/16 dev br0
           echo 1 >/proc/sys/net/ipv4/ip_forward""")
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        del os.environ[name]


def start_control_plane():
    token = secrets.token_hex()
    Path("tokens.csv").write_text(f"{token},admin,admin,system:masters\n")
    os.environ["KUBECONFIG"] = str(KUBECONFIG)
    sh(f"""openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout api.key -out api.crt \
               -subj /CN=kubernetes -addext subjectAltName=IP:{GATEWAY},IP:10.96.0.1
           kubectl config set-cluster test --server https://{GATEWAY}:6443 --certificate-authority $PWD/api.crt
           kubectl config set-credentials admin --token {token}
           kubectl config set-context test --cluster test --user admin
           kubectl config use-context test
           mkdir /run/etcd""")
    start_daemon("etcd", "etcd --data-dir /run/etcd")
    start_daemon(
        "kube-apiserver",
        f"""kube-apiserver --etcd-servers http://127.0.0.1:2379 --watch-cache=false --advertise-address {GATEWAY}
            --tls-cert-file api.crt --tls-private-key-file api.key --token-auth-file tokens.csv
            --authorization-mode RBAC --service-cluster-ip-range {SERVICES} --kubelet-preferred-address-types InternalIP
            --service-account-issuer https://kubernetes.default.svc --service-account-key-file api.crt
            --service-account-signing-key-file api.key --feature-gates MutatingAdmissionPolicy=true
            --runtime-config admissionregistration.k8s.io/v1beta1=true""",
    )
    until("the API server is ready", lambda: succeeds("kubectl get --raw /readyz"))
    common = f"--kubeconfig {KUBECONFIG} --leader-elect=false --secure-port 0"
    start_daemon("kube-scheduler", f"kube-scheduler {common}")
    start_daemon(
        "kube-controller-manager",
        f"""kube-controller-manager {common} --root-ca-file api.crt --node-monitor-grace-period 15m
            --flex-volume-plugin-dir /run/flex""",
    )
    Path("Corefile").write_text(
        f".:53 {{\nbind {GATEWAY}\nkubernetes cluster.local {{\nkubeconfig {KUBECONFIG} test\n}}\n}}\n"
    )
    start_daemon("coredns", "coredns -conf Corefile")


def start_proxy():
    """One kube-proxy serves all machines. The zeros keep it from tuning connection tracking, which is host-wide."""
    start_daemon(
        "kube-proxy",
        f"""kube-proxy --kubeconfig {KUBECONFIG} --hostname-override machine-1 --oom-score-adj 0
            --conntrack-max-per-core 0 --conntrack-tcp-timeout-established 0 --conntrack-tcp-timeout-close-wait 0""",
    )


def kubelet_config(folder, number):
    return {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": f"unix://{folder}/containerd.sock",
        "port": 10260 + number,
        "healthzPort": 0,
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"},
        "cgroupDriver": "cgroupfs",
        "failCgroupV1": False,
        "failSwapOn": False,
        "oomScoreAdj": 0,
        "maxOpenFiles": resource.getrlimit(resource.RLIMIT_NOFILE)[1],
        "makeIPTablesUtilChains": False,
        "resolvConf": "",
        "clusterDNS": [GATEWAY],
        "clusterDomain": "cluster.local",
        "evictionHard": {"memory.available": "1Mi"},
        "imageGCHighThresholdPercent": 100,
        "volumePluginDir": "/run/flex",
        "syncFrequency": "15s",  # how soon a pod sees a changed Secret
    }


def start_machine(name, number):
    folder = Path(name).resolve()
    (folder / "cni").mkdir(parents=True)
    (folder / "kubelet.json").write_text(json.dumps(kubelet_config(folder, number)))
    (folder / "containerd.toml").write_text(f"""version = 2
        disabled_plugins = ["io.containerd.internal.v1.opt"]
        grpc.address = "{folder}/containerd.sock"
        [plugins."io.containerd.grpc.v1.cri"]
        sandbox_image = "localhost/pause:latest"
        restrict_oom_score_adj = true
        disable_apparmor = true
        disable_hugetlb_controller = true
        cni = {{bin_dir = "{os.environ["CNI_PATH"]}", conf_dir = "{folder}/cni"}}""")
    addresses = {"subnet": "10.77.0.0/16", "rangeStart": f"10.77.{number}.1", "rangeEnd": f"10.77.{number}.254"}
    ipam = {"type": "host-local", "ranges": [[addresses | {"gateway": GATEWAY}]], "routes": [{"dst": "0.0.0.0/0"}]}
    network = {"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "br0", "ipam": ipam}]}
    (folder / "cni/pods.conflist").write_text(json.dumps(network))
    sh(f"ip address add 10.77.0.{10 + number}/16 dev br0")
    start_daemon(
        name,
        f"""{os.path.relpath(HERE / "machine", folder)} {name} --kubeconfig {KUBECONFIG} --node-ip 10.77.0.{10 + number}
            --node-labels topology.kubernetes.io/zone={ZONES[name]}""",
        cwd=folder,
    )
    until(f"containerd of {name} answers", lambda: succeeds(f"test -S {name}/containerd.sock"))


def write_pause_image(path):
    """The first process of each pod is catatonit, which only sleeps and collects orphans."""
    layer = io.BytesIO()
    with tarfile.open(fileobj=layer, mode="w", dereference=True) as tar:
        tar.add(shutil.which("catatonit"), "pause")
    config = {
        "os": "linux",
        "architecture": sh("dpkg --print-architecture").strip(),
        "config": {"Entrypoint": ["/pause", "-P"]},
        "rootfs": {"type": "layers", "diff_ids": ["sha256:" + hashlib.sha256(layer.getvalue()).hexdigest()]},
    }
    manifest = [{"Config": "config.json", "RepoTags": ["localhost/pause:latest"], "Layers": ["layer.tar"]}]
    files = {"layer.tar": layer.getvalue(), "config.json": json.dumps(config).encode()}
    with tarfile.open(path, "w") as tar:
        for name, content in (files | {"manifest.json": json.dumps(manifest).encode()}).items():
            entry = tarfile.TarInfo(name)
            entry.size = len(content)
            tar.addfile(entry, io.BytesIO(content))


def ctr(arguments):
    for name in ZONES:
        sh(f"ctr --address {name}/containerd.sock --namespace k8s.io {arguments}")


def local_volume(machine, number, size):
    path = Path(machine, f"volume-{number}").resolve()
    path.mkdir()
    on_machine = {"key": "kubernetes.io/hostname", "operator": "In", "values": [machine]}
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": f"{machine}-{number}"},
        "spec": {
            "storageClassName": "local",
            "capacity": {"storage": size},
            "accessModes": ["ReadWriteOnce"],
            "local": {"path": str(path)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_machine]}]}},
        },
    }


def start(image):
    set_up_network()
    start_control_plane()
    for number, name in enumerate(ZONES, 1):
        start_machine(name, number)
    write_pause_image("pause.tar")
    ctr("images import pause.tar")
    ctr(f"images import '{image}'")
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": "kubernetes.io/no-provisioner",
        "volumeBindingMode": "WaitForFirstConsumer",
    }
    apply(storage_class, *(local_volume(name, n, size) for name in ZONES for n, size in enumerate(VOLUMES)))
    until("the machines are ready", lambda: succeeds(f"kubectl wait --for condition=Ready node {' '.join(ZONES)}"))
    start_proxy()
    until("Services are routed", lambda: "10.96.0.1" in sh("iptables-save"))
    say("Kubernetes runs on three machines")


def report():
    """What helps to understand a failure."""
    return sh(
        """kubectl get pods --all-namespaces --output wide
           kubectl get events --all-namespaces --sort-by .lastTimestamp | tail -n 30
           tail -n 25 machine-*/log/pods/*/*/*.log
           tail -n 5 machine-*.log machine-*/*.log""".replace("\n", " || true\n"),
        must=False,
    ).stdout
