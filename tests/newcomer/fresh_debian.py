#!/usr/bin/env python3
"""The first hour on a fresh Debian 12 and 13 (debootstrap), as an ordinary user with sudo: every
code block of the README as printed, and the commands that install the clients. Then, on a second fresh system, the tarball is run and the
package is installed, used, upgraded and removed. Those of an older release must work on a newer.

The user has this system's Rust and Go, which conda-forge may get late, and micromamba for the other languages.

Needs root, debootstrap, those three, the package registries, and ports 4222 and 8222 free. It tests the last
commit, and takes a quarter of an hour for each release on two cores."""

import argparse
import re
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path

from page import ROOT, blocks

BUNDLE = "/etc/ssl/certs/ca-certificates.crt"
RELEASES = ["bookworm", "trixie"]
CLONE = "git clone /holdwater.bundle holdwater\ncd holdwater"

# What a person does with a command that does not return: leaves it in another terminal.
PRELUDE = f"""
export SSL_CERT_FILE={BUNDLE} PIP_CERT={BUNDLE} NODE_EXTRA_CA_CERTS={BUNDLE}
page() {{ (exec 3<>/dev/tcp/127.0.0.1/8222 && printf 'GET %s HTTP/1.0\\r\\nHost: 127.0.0.1:8222\\r\\n\\r\\n' "$1" >&3 && cat <&3); }}
serve() {{
    "$@" & server=$!
    until page /healthz | grep -q '"ok"'; do [ -d /proc/$server ]; sleep 1; done 2>/dev/null
    page /console/main.js | grep -aq '^HTTP/1.. 200'
}}
"""

TARBALL = """
mkdir unpacked
tar -xf /holdwater.tar.gz -C unpacked --strip-components=1
unpacked/bin/holdwater move --help
serve unpacked/bin/holdwater -js -a 127.0.0.1 -m 8222
nats kv add config
nats kv put config color blue
kill $server; wait $server
"""

# No systemd runs in a chroot: the unit's command is started by hand, as the unit's user.
PACKAGE = """
unit() { sed -n "s/^$1=//p" /usr/lib/systemd/system/holdwater.service; }
start() { serve sudo -u "$(unit User)" $(unit ExecStart) -P /tmp/holdwater.pid; }
stop() { sudo sh -c 'kill $(cat /tmp/holdwater.pid)'; wait $server; }
has_its_data() { start; [ "$(nats kv get config color --raw)" = blue ]; stop; }

sudo apt-get update -qq
sudo apt-get install -y -qq /holdwater.deb
holdwater --version
holdwater move --help
[ "$(stat -c '%a %G' /etc/holdwater/holdwater.conf)" = "640 holdwater" ]
enabled=/etc/systemd/system/multi-user.target.wants/holdwater.service
[ -L $enabled ]
start
nats kv add config
nats kv put config color blue
stop

dpkg-deb -R /holdwater.deb newer
sed -i 's/^Version: .*/&+1/' newer/DEBIAN/control
dpkg-deb --root-owner-group -b newer /tmp/newer.deb
sudo apt-get install -y -qq /tmp/newer.deb
has_its_data

sudo apt-get purge -y -qq holdwater
[ ! -e /usr/bin/holdwater ]
[ ! -L $enabled ]
sudo apt-get install -y -qq /holdwater.deb
[ -L $enabled ]
has_its_data
"""


def run(*words):
    subprocess.run([str(word) for word in words], check=True, stdin=subprocess.DEVNULL)


def inside(root, script, user="newcomer"):
    """Mounts and processes end with the script."""
    (root / "script").write_text(PRELUDE + script)
    enter = f"""mount --bind "$0" "$0" && mount --rbind /dev "$0/dev" && mount -t proc proc "$0/proc" &&
        chroot "$0" runuser -l {user} -c 'bash -ex /script'"""
    run("unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-c", enter, root)


def fresh_system(base, root):
    """It finds and trusts the registries as this system does."""
    run("cp", "-a", base, root)
    for name in ("etc/resolv.conf", "etc/hosts"):
        shutil.copyfile(f"/{name}", root / name)
    trusted = "usr/local/share/ca-certificates"
    shutil.copytree(f"/{trusted}", root / trusted, dirs_exist_ok=True)
    (root / "etc/sudoers.d/newcomer").write_text("newcomer ALL=(ALL) NOPASSWD: ALL\n")
    inside(root, "update-ca-certificates; useradd -m -s /bin/bash newcomer", "root")
    return root


def copy_language(root, name, *tell_folder):
    folder = subprocess.run(tell_folder, check=True, capture_output=True, text=True).stdout.strip()
    run("cp", "-a", f"{folder}/.", root / "opt" / name)
    for program in (root / "opt" / name / "bin").iterdir():
        (root / "usr/local/bin" / program.name).symlink_to(f"/opt/{name}/bin/{program.name}")


def readme_script(has_check):
    (_, start), (_, steps), (_, program) = blocks(ROOT / "README.md")
    install = re.search("`(npm install .*?)`", (ROOT / "README.md").read_text())[1]
    (clients,) = [code for _, code in blocks(ROOT / "docs/guide/install.md") if "tools/install" in code]
    return f"""{CLONE}
serve ./run; kill $server; wait $server
{start.strip()} 2>run.log & server=$!
until grep -qs '^Ctrl-C' run.log; do [ -d /proc/$server ] || {{ cat run.log; exit 1; }}; sleep 1; done
sudo apt-get install -y -qq curl redis-tools
PID=$(sed -n 's/^Process ids: n1 \\([0-9]*\\).*/\\1/p' run.log)
({steps.replace("PID", "$PID")}) | grep 'Still here'
{clients}
{install}
grep -m1 'checkout is on' <(timeout 60 node --input-type=module -e {shlex.quote(program)})
kill $server; wait $server
{"./check" if has_check else ""}
./package
cp "$(command -v nats)" build-package/*.{{deb,tar.gz}} /tmp
"""


def try_packages(base, root, made):
    """`made` has the package, the tarball and the nats tool."""
    fresh_system(base, root)
    for ending in ("deb", "tar.gz"):
        shutil.copy(next(made.glob(f"*.{ending}")), root / f"holdwater.{ending}")
    shutil.copy(made / "nats", root / "usr/local/bin")
    inside(root, TARBALL + PACKAGE)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--release", choices=RELEASES, help="only this one")
    parser.add_argument("--base", type=Path, help="keep what debootstrap makes here, or reuse it")
    parser.add_argument("--check", action="store_true", help="run the README's ./check too")
    parser.add_argument("--only-check", action="store_true", help="nothing but ./check in a fresh clone")
    options = parser.parse_args()
    micromamba = shutil.which("micromamba") or parser.error("micromamba is not on the PATH")
    passed, builders = 0, []
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        for release in [options.release] if options.release else RELEASES:
            base = (options.base or folder / "base") / release
            if not base.exists():
                tools = "--include=sudo,ca-certificates,git"
                run("debootstrap", "--variant=minbase", tools, release, base)
            root = fresh_system(base, folder / release)
            shutil.copy(micromamba, root / "usr/local/bin")
            copy_language(root, "rust", "rustc", "--print", "sysroot")
            copy_language(root, "go", "go", "env", "GOROOT")
            run("git", "-C", ROOT, "bundle", "create", root / "holdwater.bundle", "HEAD")
            if options.only_check:
                inside(root, f"{CLONE}\n./check\n")
                passed += 1
                continue
            inside(root, readme_script(options.check))
            builders.append(root)
            for builder in builders:
                try_packages(base, folder / f"{builder.name}-on-{release}", builder / "tmp")
            passed += 1 + len(builders)
    print(f"{passed} passed, 0 failed")


if __name__ == "__main__":
    main()
