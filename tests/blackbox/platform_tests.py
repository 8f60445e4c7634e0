"""The server and tools/install on systems unlike the developer's."""

import os
import pty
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

# It would remove a package, and it prints what it is told to install.
APT_GET = """case "$*" in
*--simulate*) echo "Remv cargo [0.66]" ;;
*install*) echo "apt-get $*"; exit 1 ;;
esac"""

# Each command finds the lock taken twice.
BUSY_APT_GET = """case "$*" in *--simulate*) exit ;; esac
printf x >>"${0%/*}/$2.tries"
if [ "$(cat "${0%/*}/$2.tries")" != xxx ]; then
    echo "E: Could not get lock /var/lib/$2/lock. It is held by process 7 (apt-get)" >&2
    exit 100
fi
: >"${0%/*}/$2.done" """


def run(*words, stdin=subprocess.DEVNULL, **options):
    return subprocess.run(words, stdin=stdin, capture_output=True, text=True, **options)


def install(what, scripts, **options):
    """Runs tools/install where the build tools and apt are these scripts, and nothing else."""
    present = dict.fromkeys(["cc", "meson", "ninja", "pkg-config", "make", "npm"], "true")
    with tempfile.TemporaryDirectory() as folder:
        for name, script in {**present, "id": "echo 0", **scripts}.items():
            Path(folder, name).write_text(f"#!/bin/sh\n{script}\n")
            Path(folder, name).chmod(0o755)
        for name in "bash cat dirname echo env getconf sed tail uname xargs".split():
            if name not in scripts:
                Path(folder, name).symlink_to(shutil.which(name))
        return run(ROOT / "tools/install", what, env={"PATH": folder}, **options)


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
def no_package_is_removed_without_consent(context):
    debian = {
        "cargo": "echo cargo 1.65.0",
        "apt-get": APT_GET,
        "apt-cache": "echo Candidate: 1.63",
        "dpkg": "true",
    }
    done = install("cluster", debian)
    assert done.returncode == 1 and "would remove: cargo" in done.stderr, done
    assert "rustup" in done.stderr and "install -y" not in done.stderr, done
    for answer, installs in ((b"\n", False), (b"y\n", True)):
        keyboard, terminal = pty.openpty()
        os.write(keyboard, answer)
        done = install("cluster", debian, stdin=terminal)
        os.close(keyboard)
        os.close(terminal)
        assert ("install -y" in done.stderr) == installs, done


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
