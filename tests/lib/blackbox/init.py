"""The folder that `holdwater init` writes."""

import contextlib
import http.client
import os
import subprocess
import tempfile
from pathlib import Path

from lib.server import HANG_S

ENV = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "NATS_"))}


class Folder(tempfile.TemporaryDirectory):
    def __init__(self, context):
        super().__init__(prefix="hw-test-")
        self.binary, self.path = context.binary, Path(self.name)

    def __enter__(self):
        return self

    def run(self, *words, code=0, **env):
        done = subprocess.run(words, cwd=self.path, env=ENV | env, capture_output=True, text=True, timeout=HANG_S, check=False)
        assert done.returncode == code, done
        return done.stdout + done.stderr

    def init(self, *words, out="out", **more):
        return self.run(self.binary, "init", "--out", out, *words, **more)

    def files(self):
        return {str(path.relative_to(self.path)): path.read_text() for path in self.path.rglob("*") if path.is_file()}


def get(port, path, authorization=None, host="127.0.0.1", tls=None):
    link = http.client.HTTPSConnection(host, port, timeout=HANG_S, context=tls) if tls else http.client.HTTPConnection(host, port, timeout=HANG_S)
    with contextlib.closing(link):
        link.request("GET", path, headers={"Authorization": authorization} if authorization else {})
        response = link.getresponse()
        return response.status, response.read().decode(), response.headers
