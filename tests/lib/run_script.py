"""Runs ./run with the test's binary, in namespaces of its own, where the default ports are free."""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from lib.paths import ROOT
from lib.runner import Skip
from lib.server import HANG_S


def try_run(context, commands, *arguments):
    """Returns what the commands print, and that with all logs."""
    unshare = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child"]
    trial = subprocess.run([*unshare, "ip", "link", "set", "lo", "up"], check=False, capture_output=True, text=True)
    if trial.returncode != 0:
        raise Skip(f"no network namespaces: {trial.stderr}")
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "tools").mkdir()
        for script in "run", "tools/local-cluster", "tools/s3-hint", "tools/redis-hint":
            shutil.copy(ROOT / script, folder / script)
        for step in "install", "build":
            (folder / "tools" / step).symlink_to(shutil.which("true"))
        (folder / "build-dev/src/server").mkdir(parents=True)
        (folder / "build-dev/src/server/holdwater").symlink_to(context.binary)
        done = subprocess.run(
            [*unshare, "bash", "-ec", commands, "try", *arguments],
            cwd=folder,
            env=os.environ | {"HOME": name, "PATH": f"{os.path.dirname(sys.executable)}:{ROOT}/.deps:{os.environ['PATH']}"},
            check=False,
            capture_output=True,
            text=True,
            timeout=HANG_S,
        )
        told = done.stdout + done.stderr + (folder / "run.log").read_text()
        assert done.returncode == 0, told
        return done.stdout, told
