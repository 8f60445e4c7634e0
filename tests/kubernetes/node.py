"""Docker, a registry and a Kubernetes cluster of one node, in a sandbox."""

import json
import secrets
import shutil
from pathlib import Path

import packages
from packages import ROOT
from sandbox import ADDRESS, HOME, Sandbox

REGISTRY = "registry.example.com"
STATE = "/var/lib/cluster"
SERVICES = "10.201.0.0/24"
CRI = "/run/cri/containerd.sock"
KUBECONFIG = f"--kubeconfig={HOME}/.kube/config"

CONTAINERD = f"""version = 2
root = "{STATE}/containerd"
state = "/run/cri"
grpc.address = "{CRI}"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{REGISTRY}/pause:1"
restrict_oom_score_adj = true # the machine may lack CAP_SYS_RESOURCE
disable_apparmor = true
disable_hugetlb_controller = true
cni.bin_dir = "/usr/lib/cni"
registry.mirrors."{REGISTRY}".endpoint = ["http://{REGISTRY}"]
"""
NETWORK = {
    "cniVersion": "1.0.0",
    "name": "pods",
    "type": "bridge",
    "bridge": "pods",
    "isGateway": True,
    "hairpinMode": True,
    "ipam": {"type": "host-local", "subnet": "10.200.0.0/24", "routes": [{"dst": SERVICES}]},
}
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "containerRuntimeEndpoint": f"unix://{CRI}",
    "failCgroupV1": False,
    "protectKernelDefaults": True,
    "oomScoreAdj": 0,
    "maxOpenFiles": 0,
    # The disk and the memory are the machine's, so their use says nothing about the pods.
    "evictionHard": dict.fromkeys(("memory.available", "nodefs.available", "imagefs.available"), "0%"),
    "imageGCHighThresholdPercent": 100,
    "syncFrequency": "10s",
    "clusterDNS": [ADDRESS],
    "clusterDomain": "cluster.local",
    "resolvConf": "",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
}
# Answers are cached for as long as in a cluster from kubeadm.
COREFILE = f""". {{
    bind {ADDRESS}
    hosts {{
        {ADDRESS} s3.example.com
        fallthrough
    }}
    kubernetes cluster.local {{
        kubeconfig {HOME}/.kube/config
        ttl 30
    }}
    cache 30
}}
"""


def start_docker(box: Sandbox) -> None:
    box.write("/etc/hosts", f"127.0.0.1 localhost {REGISTRY}\n{ADDRESS} node\n")
    box.write("/etc/resolv.conf", f"nameserver {ADDRESS}\n")
    registry = {"version": "0.1", "storage": {"filesystem": {"rootdirectory": "/srv/registry"}}, "http": {"addr": "127.0.0.1:80"}}
    box.write("/etc/registry.json", json.dumps(registry))
    box.start("docker-registry", "serve", "/etc/registry.json")
    box.start("dockerd", "--ip6tables=false", "--exec-opt=native.cgroupdriver=cgroupfs")
    box.until("docker info")
    box.run("iptables -P FORWARD ACCEPT")  # Docker has closed it, also for the pods


def prepare_build(box: Sandbox, server: Path, base: Path) -> str:
    """Brings the checkout's files, the base image and the finished programs. The flag makes these replace the compiling stage."""
    shutil.copytree(ROOT / "packaging", box.path("/source/packaging"), symlinks=True, ignore=shutil.ignore_patterns(".env"))
    shutil.copytree(ROOT / "docs", box.path("/srv/build/out/usr/share/doc/holdwater/docs"))
    programs = [path for path in server.parent.glob("holdwater*") if path.is_file() and not path.suffix]
    packages.run("install", "-sD", "-t", box.path("/srv/build/out/usr/bin"), *programs)
    box.path("/srv/build/out/usr/bin/nats-server").symlink_to("holdwater")
    shutil.copy(base, box.path("/srv/base.tar"))
    box.run("docker import -c 'ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin' /srv/base.tar debian:bookworm-slim")
    box.run("docker tag debian:bookworm-slim $(grep -o 'mambaorg/[^ ]*' packaging/Containerfile)")  # Docker looks it up, and takes nothing from it
    return "--build-context build=/srv/build"


def start_control_plane(box: Sandbox) -> None:
    token, key, certificate = secrets.token_hex(16), f"{STATE}/key.pem", f"{STATE}/certificate.pem"
    box.write(f"{STATE}/tokens.csv", f"{token},admin,admin,system:masters\n")
    box.run(f"""openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=node -addext subjectAltName=IP:{ADDRESS},DNS:kubernetes.default.svc -keyout {key} -out {certificate}
        kubectl config set-cluster test --server=https://{ADDRESS}:6443 --certificate-authority={certificate}
        kubectl config set-credentials admin --token={token}
        kubectl config set-context test --cluster=test --user=admin
        kubectl config use-context test""")
    etcd = "http://127.0.0.1:2379"
    box.start("etcd", f"--data-dir={STATE}/etcd", "--unsafe-no-fsync", f"--listen-client-urls={etcd}", f"--advertise-client-urls={etcd}")
    box.start(
        "kube-apiserver",
        *(f"--etcd-servers={etcd}", f"--advertise-address={ADDRESS}", f"--bind-address={ADDRESS}", f"--service-cluster-ip-range={SERVICES}"),
        *(f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}", f"--token-auth-file={STATE}/tokens.csv", "--authorization-mode=RBAC"),
        *("--service-account-issuer=test", f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}"),
    )
    box.until("kubectl get --raw /readyz")
    alone = KUBECONFIG, "--leader-elect=false", "--secure-port=0"
    box.start("kube-controller-manager", *alone, f"--service-account-private-key-file={key}", f"--root-ca-file={certificate}")
    box.start("kube-scheduler", *alone)


def start_kubernetes(box: Sandbox, programs: Path) -> None:
    shutil.copytree(programs, box.path("/usr/local/bin"), dirs_exist_ok=True)
    box.write("/srv/pause/Dockerfile", 'FROM scratch\nCOPY catatonit /\nUSER 65535\nENTRYPOINT ["/catatonit", "-P"]\n')
    box.run(f"cp /usr/bin/catatonit /srv/pause; docker build -t {REGISTRY}/pause:1 /srv/pause; docker push {REGISTRY}/pause:1")
    box.run(f"ip route add {SERVICES} dev pods")
    box.write(f"{STATE}/containerd.toml", CONTAINERD)
    box.write("/etc/cni/net.d/pods.conf", json.dumps(NETWORK))
    box.write(f"{STATE}/kubelet.json", json.dumps(KUBELET | {"maxOpenFiles": int(box.run("ulimit -Hn"))}))
    box.write(f"{STATE}/Corefile", COREFILE)
    box.start("containerd", f"--config={STATE}/containerd.toml")
    start_control_plane(box)
    box.start("kubelet", KUBECONFIG, f"--config={STATE}/kubelet.json", f"--node-ip={ADDRESS}")
    # The limits of connection tracking are the machine's.
    tracking = [f"--conntrack-{name}=0" for name in ("max-per-core", "tcp-timeout-established", "tcp-timeout-close-wait")]
    box.start("kube-proxy", KUBECONFIG, "--cluster-cidr=10.200.0.0/24", "--oom-score-adj=0", *tracking)
    box.start("coredns", f"-conf={STATE}/Corefile")
    box.until("kubectl wait --for=condition=Ready node/node && kubectl get serviceaccount default")
