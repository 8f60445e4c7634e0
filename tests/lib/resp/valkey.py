"""A real Valkey of the test's own, on loopback.

with Valkey() as valkey, valkey.resp() as client: client.raw("GET", "k")"""

import os
import shutil

from lib.paths import ROOT
from lib.resp.wire import Resp
from lib.s3.redis_server import Redis


def valkey_program(name):
    """Such as valkey-server or redis-cli: the one that tools/install has fetched, or else the system's."""
    path = shutil.which(name, path=f"{ROOT}/.deps/valkey/bin:{os.environ['PATH']}")
    assert path, f"{name} is missing: run tools/install all"
    return path


class Valkey(Redis):
    """options: of its command line. valkey.client is a client of redis-py."""

    def __init__(self, *options, password=None):
        super().__init__(*options, password=password)
        self.words[0] = valkey_program("valkey-server")

    def resp(self, **options):
        return Resp(self.port, **{"password": self.options["password"]} | options)
