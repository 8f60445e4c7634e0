#!/usr/bin/env python3
"""Cross-compiles the server and its unit tests for arm64 and runs them under qemu-user. The server
then opens the upgrade fixtures, which were written on amd64.

Needs Debian 12 on amd64 after `tools/install all`, the package qemu-user, and Rust's standard library
for arm64 (`rustup target add aarch64-unknown-linux-gnu`). It installs nothing: the libraries for
arm64 are unpacked into the work folder. It takes about an hour of CPU."""

import argparse
import contextlib
import json
import subprocess
import tempfile
from pathlib import Path

from page import ROOT

TRIPLET = "aarch64-linux-gnu"
LIBRARIES = """libc6-dev libcmocka-dev libcrypt-dev libcurl4-openssl-dev libexpat1-dev libgcc-12-dev libjansson-dev
    liblua5.1-0-dev lua-bitop-dev lua-cjson-dev liblz4-dev libsodium-dev libssl-dev libwslay-dev libxxhash-dev zlib1g-dev""".split()
CROSS_FILE = """
[binaries]
c = ['clang-22', '--target={triplet}', '--sysroot={root}']
c_ld = 'mold'
ar = 'llvm-ar-22'
strip = 'llvm-strip-22'
pkgconfig = 'pkg-config'
exe_wrapper = ['qemu-aarch64', '-L', '{root}']

[properties]
sys_root = '{root}'
pkg_config_libdir = '{root}/usr/lib/{triplet}/pkgconfig'

[built-in options]
c_args = ['-g0']

[host_machine]
system = 'linux'
cpu_family = 'aarch64'
cpu = 'aarch64'
endian = 'little'
"""


def run(*words):
    subprocess.run([str(word) for word in words], check=True, stdin=subprocess.DEVNULL, cwd=ROOT)


def unpack_libraries(state, root):
    """apt gets a state of its own, in which the machine is an arm64 without packages."""
    for folder in ("lists/partial", "archives/partial"):
        (state / folder).mkdir(parents=True, exist_ok=True)
    (state / "status").touch()
    settings = {
        "APT::Architecture": "arm64",
        "APT::Architectures": "arm64",
        "Dir::State": state,
        "Dir::State::status": state / "status",
        "Dir::Cache": state,
        "Dir::Cache::archives": state / "archives",
    }
    apt = ["apt-get", "-qq", *(f"-o{name}={value}" for name, value in settings.items())]
    subprocess.run([*apt, "update"], check=False)  # one broken source does not stop the others
    run(*apt, "install", "--download-only", "--no-install-recommends", *LIBRARIES)
    for package in (state / "archives").glob("*.deb"):
        run("dpkg-deb", "--extract", package, root)
    for link in [path for path in root.rglob("*") if path.is_symlink()]:
        target = link.readlink()
        if target.is_absolute():
            link.unlink()
            link.symlink_to(root / target.relative_to("/"))


def unit_tests(build):
    tests = json.loads(subprocess.check_output(["meson", "introspect", "--tests", build]))
    units = [test for test in tests if not any(suite.endswith(":sim") for suite in test["suite"])]
    return [Path(test["cmd"][0]).relative_to(build) for test in units]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--work", type=Path, help="keep the libraries and the build here, or reuse them")
    options = parser.parse_args()
    with contextlib.nullcontext(options.work) if options.work else tempfile.TemporaryDirectory() as name:
        work = Path(name).resolve()
        root, build, cross_file = work / "root", work / "build", work / "cross.ini"
        if not (build / "build.ninja").exists():
            unpack_libraries(work / "apt", root)
            cross_file.write_text(CROSS_FILE.format(triplet=TRIPLET, root=root))
            run("meson", "setup", build, "--cross-file", cross_file, "-Dclusters=enabled", "-Doptimization=2")
        run("ninja", "-C", build, "src/server/holdwater", *unit_tests(build))
        run("meson", "test", "-C", build, "--no-rebuild", "--no-suite", "sim", "--print-errorlogs", "-t", "200")

        server = work / "holdwater"
        server.write_text(f'#!/bin/sh\nexec qemu-aarch64 -L "{root}" "{build}/src/server/holdwater" "$@"\n')
        server.chmod(0o755)
        run(ROOT / ".deps/venv/bin/python", "tests/upgrade/upgrade.py", "--binary", server)


if __name__ == "__main__":
    main()
