"""Makes the root folder of a node from packages. This is the only part that uses the network.

Each layer is kept in the cache under a digest of its packages, so a second run downloads nothing."""

import hashlib
import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "holdwater/kubernetes"
LIMIT_S = 3600
OF_DEBIAN = """catatonit conntrack containerd containernetworking-plugins curl docker-buildx docker-cli
    docker-compose docker-registry docker.io e2fsprogs iproute2 iptables mount openssl procps runc""".split()
OF_CONDA = {
    "kubernetes-server=1.34": ("kube-apiserver", "kube-controller-manager", "kube-scheduler"),
    "kubernetes-node=1.34": ("kubelet", "kube-proxy"),
    "kubernetes-client=1.34": ("kubectl",),
    "kubernetes-helm=4": ("helm",),
    "etcd": ("etcd",),
    "coredns": ("coredns",),
}


def run(*words: str | Path) -> None:
    done = subprocess.run(words, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=LIMIT_S)
    assert done.returncode == 0, f"{words}:\n{done.stdout[-3000:]}\n{done.stderr[-3000:]}"


def cached(name: str, packages: list[str], make: Callable[[Path], None]) -> Path:
    """What make has written to its path. An interrupted run leaves nothing under that name."""
    path = CACHE / f"{name}-{hashlib.sha256(' '.join(packages).encode()).hexdigest()[:12]}"
    if not path.exists():
        CACHE.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=CACHE) as work:
            make(Path(work, name))
            Path(work, name).rename(path)
    return path


def debian(suite: str, packages: list[str], target: Path, *options: str) -> None:
    """The mounts and processes of the installation end with it."""
    alone = "unshare", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"
    left_out = [f"--dpkgopt=path-exclude=/usr/share/{name}/*" for name in ("man", "locale", "info")]
    choice = "--variant=apt", f"--include={','.join(packages)}", "--dpkgopt=force-unsafe-io"
    run(*alone, "mmdebstrap", "--mode=root", *choice, *left_out, *options, suite, target)


def node() -> Path:
    return cached("node", OF_DEBIAN, lambda path: debian("trixie", OF_DEBIAN, path, "--format=directory"))


def base_image() -> Path:
    """A tar file in place of debian:bookworm-slim. It has the packages that the Containerfile installs, and no source of others."""
    text = (ROOT / "packaging/Containerfile").read_text().replace("\\\n", " ")
    packages = ["passwd", *re.findall(r"--no-install-recommends (.*?) &&", text)[-1].split()]
    options = "--format=tar", '--customize-hook=: >"$1/etc/apt/sources.list"'
    return cached("base", packages, lambda path: debian("bookworm", packages, path, *options))


def programs() -> Path:
    def make(path: Path) -> None:
        prefix = path.with_name("conda")
        where = f"--root-prefix={path.with_name('mamba')}", f"--prefix={prefix}"
        run("micromamba", "create", "--yes", *where, "--override-channels", "--channel=conda-forge", *OF_CONDA)
        path.mkdir()
        for names in OF_CONDA.values():
            for name in names:
                shutil.copy(prefix / "bin" / name, path)

    return cached("programs", list(OF_CONDA), make)
