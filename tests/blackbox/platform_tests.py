"""The server and tools/install on systems unlike the developer's."""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from lib.paths import ROOT
from run import Skip, test

ON_RAMFS = """
import asyncio, sys, nats
from lib.server import HANG_S, Server

async def put(port):
    client = await nats.connect(f"nats://127.0.0.1:{port}", connect_timeout=HANG_S)
    bucket = await client.jetstream(timeout=HANG_S).create_key_value(bucket="B")
    assert await bucket.put("key", b"value") == 1
    await client.close()

with Server(sys.argv[1], directory=sys.argv[2]) as server:
    asyncio.run(put(server.port))
"""

PRESENT = {
    **dict.fromkeys(["meson", "ninja", "pkg-config", "make", "mold", "npm", "strip"], "true"),
    "cargo": "echo cargo 1.100.0",
    "cc": "echo 16.1.0",
    "id": "echo 0",
    "node": "echo v26.0.0",
}

# It installs a cargo of the version that it is asked for, which is its last argument.
MICROMAMBA = """for word; do [ "$last" != --prefix ] || prefix=$word; last=$word; done
mkdir -p "$prefix/bin"
printf '#!/bin/sh\\necho cargo %s.0\\n' "${last#rust=}" >"$prefix/bin/cargo"
chmod +x "$prefix/bin/cargo" """

# Each command finds the lock taken twice.
BUSY_APT_GET = """printf x >>"${0%/*}/$2.tries"
if [ "$(cat "${0%/*}/$2.tries")" != xxx ]; then
    echo "E: Could not get lock /var/lib/$2/lock. It is held by process 7 (apt-get)" >&2
    exit 100
fi
: >"${0%/*}/$2.done" """


def run(*words, stdin=subprocess.DEVNULL, **options):
    return subprocess.run(words, stdin=stdin, capture_output=True, text=True, **options)


def install(what, scripts, **env):
    """Runs a copy of tools/install where the build tools and apt are these scripts, and nothing else."""
    with tempfile.TemporaryDirectory() as checkout:
        folder = Path(checkout, "tools")
        folder.mkdir()
        shutil.copy(ROOT / "tools/install", folder)
        for name, script in {**PRESENT, **scripts}.items():
            Path(folder, name).write_text(f"#!/bin/sh\n{script}\n")
            Path(folder, name).chmod(0o755)
        for name in "bash cat chmod dirname echo env getconf ln mkdir sed sort tail uname xargs".split():
            if name not in scripts:
                Path(folder, name).symlink_to(shutil.which(name))
        return run(folder / "install", what, env={"PATH": folder, **env})


@test()
def without_apt_only_what_is_missing_is_named(context):
    assert install("build", {}).returncode == 0
    done = install("build", {"pkg-config": '[ "$1" != expat ]'})
    assert done.returncode == 1 and "apt-get" not in done.stderr, done
    assert done.stderr.count("missing: ") == 1 and "missing: expat" in done.stderr, done
    done = install("build", {"pkg-config": '[ "$1" != libnats ]'})
    assert done.returncode == 0 and "optional: libnats" in done.stderr, done
    done = install("build", {"uname": "echo Darwin"})
    assert done.returncode == 1 and "docker run" in done.stderr, done


@test()
def an_old_language_is_named_only_for_what_needs_it(context):
    old_rust = {"cargo": "echo cargo 1.99.0"}
    assert install("build", old_rust).returncode == 0
    done = install("cluster", old_rust)
    assert done.returncode == 1 and "Rust 1.100 or newer" in done.stderr and "cargo is 1.99.0" in done.stderr, done
    assert "with micromamba" in done.stderr, done
    done = install("build", {"node": "echo v24.9.0"})
    assert done.returncode == 0 and "optional: Node.js 26" in done.stderr, done
    for version, code in ("15.2.0", 1), ("16.1.0", 0), ("clang 21.1.8", 1), ("clang 22.1.8", 0):
        done = install("build", {"cc": f"echo {version}"})
        assert done.returncode == code and ("too old" in done.stderr) == bool(code), done


@test()
def micromamba_installs_only_a_language_that_is_too_old(context):
    done = install("cluster", {"micromamba": MICROMAMBA})
    assert done.returncode == 0 and "installing" not in done.stderr, done
    done = install("cluster", {"micromamba": MICROMAMBA, "cargo": "echo cargo 1.65.0"})
    assert done.returncode == 0 and done.stderr.count("installing") == 1, done
    done = install("cluster", {"micromamba": "echo no such package; exit 1", "cargo": "echo cargo 1.65.0"})
    assert done.returncode == 1 and "no such package" in done.stderr and "missing: Rust" in done.stderr, done
    done = install("build", {"micromamba": MICROMAMBA, "chosen": "echo 12.2.0"}, CC="chosen")
    assert done.returncode == 1 and "chosen is 12.2.0" in done.stderr and "installing" not in done.stderr, done


@test()
def no_package_is_removed(context):
    done = install("build", {"pkg-config": '[ "$1" != expat ]', "apt-get": 'echo "apt-get $*"; exit 1'})
    assert done.returncode == 1 and "--no-remove libexpat1-dev" in done.stderr, done


@test()
def the_lock_of_another_apt_is_waited_for(context):
    has_library = '[ "$1" != expat ] || cat "${0%/*}/update.done" "${0%/*}/install.done"'
    done = install("build", {"pkg-config": has_library, "apt-get": BUSY_APT_GET, "sleep": "true"})
    assert done.returncode == 0 and done.stderr.count("waiting for another apt") == 2, done


@test()
def client_commands_run_in_a_program_beside_the_server(context):
    libraries = run("objdump", "-p", context.binary).stdout
    assert "libc.so" in libraries and "libnats" not in libraries, libraries
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "link").symlink_to(Path(context.binary).resolve())
        done = run("link", "move", "--help", env={"PATH": folder})
        assert done.returncode == 0 and "--from" in done.stdout, done
        done = run("sh", "-c", 'cp "$0" "$1" && "$1" move', context.binary, f"{folder}/alone")
        assert done.returncode == 2 and "holdwater-client: No such file" in done.stderr, done


@test()
def a_file_system_that_reports_no_size_holds_a_store(context):
    with tempfile.TemporaryDirectory() as folder:
        mounted = ["unshare", "--mount", "sh", "-c", 'mount -t ramfs none "$0" && "$@"', folder]
        if run(*mounted, "true").returncode:
            raise Skip("may not mount")
        env = {**os.environ, "PYTHONPATH": str(ROOT / "tests")}
        done = run(*mounted, sys.executable, "-c", ON_RAMFS, context.binary, folder, env=env)
        assert done.returncode == 0, done.stderr
