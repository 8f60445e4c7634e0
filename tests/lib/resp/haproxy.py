"""A real HAProxy of the test's own, on loopback.

with haproxy(from_manual(cluster, "127.0.0.9:7000")) as balancer: balancer.until_checks({"holdwater/n1": True})"""

import contextlib
import os
import re
import shutil
import tempfile
import textwrap
from pathlib import Path

from lib.paths import ROOT
from lib.processes import Process
from lib.server import until


def from_manual(cluster, address):
    """The configuration in the guide, for a RedisCluster. It listens at "host:port"."""
    (text,) = re.findall(r"^    listen holdwater\n.*?\n\n", (ROOT / "docs/guide/applications.md").read_text(), re.DOTALL | re.MULTILINE)
    changes = {"bind :6379": f"bind {address}", "ID SECRET": f"{cluster.user} {cluster.password}", "/etc/haproxy/ca.pem": cluster.ca}
    changes |= {f"{member.name}.example:6379": f"{member.host}:{cluster.redis_port}" for member in cluster}
    for old, new in changes.items():
        assert old in text, old
        text = text.replace(old, new)
    return textwrap.dedent(text)


class Balancer:
    def __init__(self, log):
        self.log = log

    def checks(self):
        """Whether the last check of each "PROXY/SERVER" has passed."""
        results = re.findall(r"Health check for server (\S+) (succeeded|failed)", self.log.read_text())
        return {server: result == "succeeded" for server, result in results}

    def until_checks(self, wanted):
        until(lambda: wanted.items() <= self.checks().items(), lambda: f"{wanted} from HAProxy:\n{self.log.read_text()[-2000:]}")


@contextlib.contextmanager
def haproxy(proxies):
    program = shutil.which("haproxy", path=f"{os.environ['PATH']}:/usr/sbin")
    assert program, "haproxy is missing: run tools/install all"
    with tempfile.TemporaryDirectory(prefix="hw-haproxy-") as folder:
        file, log = Path(folder, "haproxy.cfg"), Path(folder, "log")
        file.write_text(f"global\n  maxconn 400\n  nbthread 1\ndefaults\n  option log-health-checks\n{proxies}\n")
        process = Process([program, "-db", "-f", file], log)
        try:
            yield Balancer(log)
        finally:
            process.kill()
            process.wait()
