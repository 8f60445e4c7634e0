"""The cluster that `holdwater init` writes, on loopback: with TLS, logins, encryption and backups."""

import json
import ssl
import subprocess
import urllib.request
from pathlib import Path

from lib.cluster.rig import Cluster, Member
from lib.server import HANG_S, Server, free_port, until
from lib.wire import Wire


def port_flags():
    return [word for name in ("", "cluster-", "monitor-", "s3-") for word in (f"--{name}port", str(free_port()))]


class InitMember(Member):
    """Its file differs from init's only by a short name, the tag "on:NAME", small segments and the store's path."""

    def __init__(self, cluster, name, host):
        Server.__init__(self, cluster.binary)
        self.cluster, self.name, self.host, self.held = cluster, name, host, []
        self.port = self.client_port = int(cluster.ports["--port"])
        self.monitor = f"https://{host}:{cluster.ports['--monitor-port']}"
        self.file = cluster.out / host / "holdwater.conf"
        self.edit(f'"{cluster.folder}/stores/{host}"', f'"{self.dir}/store", segment_bytes: 1MB')
        self.edit(f'server_name: "{host}"', f'server_name: {name}, server_tags: ["on:{name}"]')

    def edit(self, old, new):
        text = self.file.read_text()
        assert old in text, text
        self.file.write_text(text.replace(old, new))

    def start(self):
        self.launch([self.binary, "-c", str(self.file), "--ports_file_dir", self.dir])
        until(lambda: any(Path(self.dir).glob(f"*_{self.process.pid}.ports")), self.log_text)
        return self

    @property
    def client_url(self):
        return f"{self.host}:{self.port}"

    def wire(self, user="app", **_):
        login = json.loads(self.cluster.operator_file("nats-system.json" if user == "sys" else "nats-app.json"))
        return Wire(self.port, {"user": user, "pass": login["password"]}, self.host, tls=self.cluster.tls)

    def get(self, path):
        headers = {"Authorization": "Bearer " + self.cluster.operator_file("monitor-token")}
        request = urllib.request.Request(self.monitor + path, headers=headers)
        with urllib.request.urlopen(request, context=self.cluster.tls, timeout=HANG_S) as response:
            return json.loads(response.read())


class InitCluster(Cluster):
    """n1 to n3 in the region east, with their files in FOLDER/cluster."""

    def __init__(self, binary, folder, west=(), redis_port=None):
        super().__init__(binary, 0)
        self.folder, self.out, self.hosts = folder, Path(folder, "cluster"), {}
        flags = port_flags() + (["--redis-port", str(redis_port)] if redis_port else [])
        self.ports = dict(zip(flags[::2], flags[1::2], strict=True))
        flags += ["--name", "east", "--store-dir", f"{folder}/stores", "--backup-to", f"{folder}/backup"]
        self.init(("n1", "n2", "n3"), *flags, "--backup-every", "7d", "--hosts")
        if west:
            self.init(west, "--add-region", "west", "--gateway-port", str(free_port()), "--hosts")
        self.tls = ssl.create_default_context(cafile=self.out / "operator/ca.pem")
        self.members = {name: InitMember(self, name, host) for name, host in self.hosts.items()}

    def init(self, names, *flags):
        """The last flag takes the hosts."""
        hosts = {name: f"127.0.0.{at}" for at, name in enumerate(names, len(self.hosts) + 1)}
        words = [self.binary, "init", "--out", self.out, *flags, ",".join(hosts.values())]
        done = subprocess.run(words, capture_output=True, text=True, timeout=HANG_S)
        assert done.returncode == 0, done
        self.hosts |= hosts

    def add(self, name):
        self.init([name], "--add-host")
        self.members[name] = InitMember(self, name, self.hosts[name])
        return self.members[name]

    def operator_file(self, name):
        return (self.out / "operator" / name).read_text().strip()
