#!/usr/bin/env python3
"""Starts what we ship, on a Debian 12 from debootstrap: the package under systemd, and the image.

Needs root, Debian's mirror, and its packages debootstrap, systemd-container, buildah and crun. Both
take their binaries from a finished build, so the Containerfile's first stage does not run. Servers
have only a loopback network of their own."""

import argparse
import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.path.append(str(ROOT / "tools"))
from checking.build import RELEASES  # noqa: E402

LIMIT_S = 1200
BASE_IMAGE = "docker.io/library/debian:bookworm-slim"
CHECK_UNIT = """[Unit]
After=multi-user.target
Wants=multi-user.target
SuccessAction=exit
FailureAction=exit
[Service]
Type=exec
ExecStart=bash /check/under_systemd.sh
StandardOutput=append:/check/log
"""
Words = list[str | Path]


def run(*words: str | Path) -> str:
    done = subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, timeout=LIMIT_S)
    assert done.returncode == 0, f"{words} has exited with {done.returncode}:\n{done.stdout}"
    return done.stdout


@contextlib.contextmanager
def namespaces(*more: str) -> Iterator[Words]:
    """A prefix for a command, whose mounts, processes and cgroups end with the block. It sees only
    a new cgroup below ours."""
    mount = run("findmnt", "--first-only", "-n", "-t", "cgroup2", "-o", "TARGET").strip()
    own = Path("/proc/self/cgroup").read_text().partition("0::")[2].strip()
    group = tempfile.mkdtemp(prefix="holdwater-test-", dir=mount + own)
    mounts = "mount -t tmpfs none /run; mount -t tmpfs none /sys/fs/cgroup; mount -t cgroup2 none /sys/fs/cgroup"
    try:
        yield [
            *("sh", "-ec", 'echo $$ >"$0/cgroup.procs"; exec "$@"', group),
            *("unshare", "--cgroup", "--mount", "--pid", "--mount-proc", "--kill-child", *more),
            *("sh", "-ec", f'{mounts}; "$@"', "-"),
        ]
    finally:
        end = time.monotonic() + LIMIT_S
        while "populated 1" in Path(group, "cgroup.events").read_text() and time.monotonic() < end:
            time.sleep(0.1)
        for folder, _, _ in os.walk(group, topdown=False):
            os.rmdir(folder)


def pack_previous(new: Path, binary: Path, out: Path) -> None:
    """The last release's binaries, unit, configuration and scripts, in the frame of the new package."""
    release, tree = RELEASES[-1], out.with_suffix("")
    run("dpkg-deb", "-R", new, tree)
    run("install", "-s", binary, f"{binary}-client", tree / "usr/bin")
    run("patchelf", "--set-rpath", "/usr/lib/holdwater", tree / "usr/bin/holdwater-client")
    files = {f"debian/{name}": f"DEBIAN/{name}" for name in ("preinst", "postinst", "prerm", "postrm")}
    files["holdwater.conf"] = "etc/holdwater/holdwater.conf"
    files["holdwater.service.in"] = "usr/lib/systemd/system/holdwater.service"
    for source, target in files.items():
        text = run("git", "-C", ROOT, "show", f"{release.commit}:packaging/{source}")
        (tree / target).write_text(text.replace("@bindir@", "/usr/bin").replace("@sysconfdir@", "/etc"))
    (tree / "DEBIAN/conffiles").write_text("/etc/holdwater/holdwater.conf\n")
    control = tree / "DEBIAN/control"
    control.write_text(re.sub(r"Version: .*", f"Version: {release.name}", control.read_text()))
    (tree / "DEBIAN/md5sums").unlink()
    run("dpkg-deb", "-Znone", "--root-owner-group", "-b", tree, out)


def try_package(options: argparse.Namespace, folder: Path) -> None:
    root, check = folder / "root", folder / "root/check"
    run("cp", "-a", options.base, root)
    check.mkdir()
    made = run("env", "DPKG_DEB_COMPRESSOR_TYPE=none", ROOT / "packaging/assemble", options.build, "--only-deb", folder)
    new = Path(made.splitlines()[-1]).rename(check / "new.deb")
    pack_previous(new, options.previous, check / "old.deb")
    shutil.copy(HERE / "under_systemd.sh", check)
    (root / "etc/systemd/system/check.service").write_text(CHECK_UNIT)
    nspawn: Words = ["systemd-nspawn", "-q", "--register=no", "--keep-unit", "--link-journal=no", "--console=pipe", "-D", root]
    needed = run("dpkg-deb", "-f", new, "Depends").strip(), "systemd-sysv", "curl", "redis-tools"
    with namespaces() as prefix:
        script = 'apt-get update -qq && apt-get satisfy -y -qq --no-install-recommends "$@" 2>&1'
        run(*prefix, *nspawn, "sh", "-c", script, "-", *needed)
    with namespaces("--net") as prefix:
        try:
            run(*prefix, *nspawn, "--private-network", "--boot", "systemd.unit=check.service")
        finally:
            print(log := (check / "log").read_text() if (check / "log").exists() else "")
    assert log.endswith("all steps passed\n")


def try_image(options: argparse.Namespace, folder: Path) -> None:
    buildah: Words = ["buildah", "--root", folder / "images", "--runroot", folder / "run", "--storage-driver=vfs"]
    binaries, server = folder / "stage/out/usr/bin", options.build / "src/server/holdwater"
    run("install", "-sD", "-t", binaries, server, f"{server}-client", f"{server}-lua")
    (binaries / "nats-server").symlink_to("holdwater")
    shutil.copytree(ROOT / "docs", folder / "stage/out/usr/share/doc/holdwater/docs")
    with namespaces() as prefix:
        run(*prefix, *buildah, "from", "--name=base", "scratch")
        run(*prefix, *buildah, "copy", "base", options.base, "/")
        run(*prefix, *buildah, "config", "--env", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin", "base")
        run(*prefix, *buildah, "commit", "-q", "--rm", "--format=docker", "base", BASE_IMAGE)
        flags = "--pull-never", "--isolation=chroot", "--format=docker", f"--build-context=build={folder}/stage"
        run(*prefix, *buildah, "build", *flags, "-t", "holdwater", "-f", ROOT / "packaging/Containerfile", folder / "stage")
        config = json.loads(run(*prefix, *buildah, "inspect", "holdwater"))["Docker"]["config"]
        run(*prefix, *buildah, "from", "--pull-never", "--name=server", "holdwater")
        root = run(*prefix, *buildah, "mount", "server").strip()
    write_runtime_config(folder, root, config)
    with namespaces("--net") as prefix:
        print(run(*prefix, "bash", HERE / "in_image.sh", folder, config["User"], *config["Healthcheck"]["Test"][1:]))


def write_runtime_config(folder: Path, root: str, image: dict[str, Any]) -> None:
    """As an engine would, but with a read-only root and no capability. The script's network is shared."""
    run("crun", "spec", "--bundle", folder)
    spec = json.loads((folder / "config.json").read_text())
    uid, gid = map(int, image["User"].split(":"))
    spec["root"] = {"path": root, "readonly": True}
    spec["process"] |= {
        "terminal": False,
        "capabilities": {},
        "user": {"uid": uid, "gid": gid},
        "args": [*image["Entrypoint"], *image["Cmd"], "--s3_port", "9000"],
        "env": [*image["Env"], "HOLDWATER_BUCKETS=photos, { name: config, kind: kv }"],
    }
    spec["mounts"] += [{"destination": path, "source": root + path, "options": ["bind", "rw"]} for path in image["Volumes"]]
    spec["linux"]["namespaces"].remove({"type": "network"})
    (folder / "config.json").write_text(json.dumps(spec))


def main() -> None:
    parts = {"package": try_package, "image": try_image}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=ROOT / "build-dev", help="a folder of Meson")
    parser.add_argument("--previous", type=Path, help="the last release's server, which `./check releases` lists")
    parser.add_argument("--base", type=Path, help="keep what debootstrap makes here, or reuse it")
    parser.add_argument("--only", choices=parts)
    options = parser.parse_args()
    if options.only != "image" and not options.previous:
        parser.error("the package's upgrade needs --previous")
    names = [options.only] if options.only else list(parts)
    with tempfile.TemporaryDirectory() as folder:
        options.base = (options.base or Path(folder, "base")).absolute()
        if not options.base.exists():
            with namespaces() as prefix:
                run(*prefix, "debootstrap", "--variant=minbase", "bookworm", options.base)
        for name in names:
            Path(folder, name).mkdir()
            parts[name](options, Path(folder, name))
    print(f"{len(names)} passed, 0 failed")


if __name__ == "__main__":
    main()
