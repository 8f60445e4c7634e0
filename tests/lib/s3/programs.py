"""Runs the programs of users in a temporary home, so that they know only a loopback endpoint and
static keys."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from lib.paths import ROOT
from lib.s3.deployments import PASSWORD, USER
from lib.server import HANG_S


class Programs:
    """S3 goes through the second server and NATS through the third, if there are so many."""

    def __init__(self, servers):
        self.temporary = tempfile.TemporaryDirectory(prefix="hw-s3-")
        self.folder = Path(self.temporary.name)
        (self.folder / "bin").mkdir()
        (self.folder / "bin/nats").symlink_to(ROOT / ".deps/nats")
        self.url = servers[1].s3_url
        self.address = self.url.removeprefix("http://")
        self.env = {name: value for name, value in os.environ.items() if name.startswith("AWS_")} | {
            "HOME": str(self.folder),
            "PATH": f"{self.folder}/bin:{Path(sys.executable).parent}:{os.environ['PATH']}",
            "LANG": "C.UTF-8",
            "NO_COLOR": "1",
            "NATS_URL": f"nats://{USER}:{PASSWORD}@{servers[2].client_url}",
            "AWS_ENDPOINT_URL": self.url,
            "AWS_ACCESS_KEY_ID": USER,
            "AWS_SECRET_ACCESS_KEY": PASSWORD,
        }

    def run(self, *words, **env):
        """Its output. It must end with 0."""
        done = subprocess.run(
            words, cwd=self.folder, env=self.env | env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True, errors="replace", timeout=HANG_S,
        )
        assert done.returncode == 0, f"{words} ended with {done.returncode}:\n{done.stdout[-4000:]}"
        return done.stdout

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.temporary.cleanup()
