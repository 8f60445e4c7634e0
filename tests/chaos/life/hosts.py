"""The servers of a life: each has a volume, a release, and the configuration that the seed chose."""

import contextlib
import http.client
import json
import signal
import ssl
from pathlib import Path

from lib.certs import Certs
from lib.cluster.rig import ACCOUNTS
from lib.network import Machine
from lib.server import HANG_S, until
from life import releases
from life.memory import MemoryLimit
from life.pipeline import SILENCE_S, Pipeline
from life.volume import MIB, Volume
from nodes import Node
from redis.backoff import NoBackoff
from redis.retry import Retry

from redis import Redis

MACHINES = range(1, 100)
DATABASE = "life-redis"  # the bucket of the Redis port


class Site:
    """What all hosts share. binaries: the path of each release's server. layer: that of libfaults.so."""

    def __init__(self, settings, binaries, layer, folder):
        self.settings, self.binaries, self.layer, self.folder = settings, binaries, layer, folder
        self.has_local_backups = False
        self.cipher, self.key, self.previous_key = settings.cipher, "the first key of this store, of 32 bytes", None
        self.hosts, self.numbers = [], iter(MACHINES)
        self.certs = self.tls = self.heal_after = None
        if settings.tls:
            names = ",".join(f"IP:10.0.{number}.2" for number in MACHINES)
            self.certs = Certs(f"{folder}/certs").make("server", names=names)
            self.tls = ssl.create_default_context(cafile=self.certs["ca.pem"])
            # A ticket of TLS 1.3 makes the socket readable without data, and Wire would block on it.
            self.tls.maximum_version = ssl.TLSVersion.TLSv1_2


class Host(Node):
    """Its disk fails for real, so it runs without the layer of faults, except for read errors."""

    def __init__(self, site, name, release):
        super().__init__(site.binaries[release], layer="", number=next(site.numbers), seed=0)
        del self.env["FAULTS_CONTROL"]
        self.site, self.name, self.release, self.port = site, name, release, 4222
        site.hosts.append(self)
        self.conf_path = Path(self.dir, "server.conf")
        self.memory = MemoryLimit(site.settings.memory_mib * MIB) if site.settings.memory_mib else None
        self.equip(self.dir)

    def equip(self, folder):
        settings = self.site.settings
        self.volume = Volume(folder, settings.volume_mib * MIB)
        if self.memory:
            self.machine.prefix += self.memory.prefix

    @contextlib.contextmanager
    def under_the_layer(self):
        """For a stopped server. Its starts meanwhile obey rule()."""
        plain = self.env
        self.env = plain | {"LD_PRELOAD": self.site.layer, "FAULTS_CONTROL": self.control_path, "FAULTS_DIR": str(self.volume.path)}
        self.put(1, 0)  # no power cut follows, so it need not track writes
        yield
        self.env = plain

    def move(self):
        """A stopped server gets a new machine, and an empty volume at another path."""
        self.volume.close()
        self.machine = Machine(next(self.site.numbers))
        self.address = self.machine.address
        self.monitor = f"http://{self.address}:8222"
        (folder := Path(self.dir, self.address)).mkdir()
        self.equip(folder)

    @property
    def url(self):
        return f"nats://{self.address}:{self.port}"

    def has(self, feature):
        return releases.has(self.release, feature)

    def install(self, release, nodes):
        self.release, self.binary = release, self.site.binaries[release]
        self.configure(nodes)

    def configure(self, nodes):
        site, settings = self.site, self.site.settings
        tls = f"tls {{ {site.certs.block(more='timeout: 60')} }}" if site.tls else ""
        lines = [f"server_name: {self.name}", f'listen: "{self.address}:{self.port}"', f'http: "{self.address}:8222"', tls]
        lines += [f"workers: {settings.workers}", f"jetstream {{ {', '.join(self.store_options())} }}", ACCOUNTS]
        lines += ["authorization { timeout: 60 }"]  # for a busy machine
        if len(nodes) > 1:
            routes = json.dumps([f"nats://{node.address}:6222" for node in nodes])
            lines += [f'cluster {{ name: C1, listen: "{self.address}:6222", routes: {routes}', tls]
            lines += ["compression: s2_fast" if settings.compression and self.has("route compression") else "", "}"]
        if self.has("s3"):
            lines += [f's3 {{ listen: "{self.address}:9000", no_auth_user: a, replicas: {settings.replicas}', tls, "}"]
        if settings.redis and self.has("redis"):
            lines += [f'redis {{ listen: "{self.address}:6379", databases: [{DATABASE}]', tls, "}"]
        if site.has_local_backups:
            lines += [f'backup {{ to: "{self.volume.path}/backups", every: "1y", keep: "14d" }}']
        elif self.has("backups"):
            lines += [f'backup {{ to: "{site.folder}/backups", every: "1y", keep: forever }}']
        self.conf_path.write_text("".join(f"{line}\n" for line in lines if line))

    def store_options(self):
        site = self.site
        yield f'store_dir: "{self.volume.path}"'
        yield "scrub { rate: 500MB }"
        if site.settings.small_segments:
            yield "checkpoint_bytes: 8MB"
        if site.settings.small_segments and self.has("segment_bytes"):
            yield "segment_bytes: 4MB"
        if site.heal_after:
            yield f'heal_after: "{site.heal_after}"'
        if site.cipher:
            yield f'cipher: {site.cipher}, key: "{site.key}"'
        if site.previous_key:
            yield f'prev_key: "{site.previous_key}"'

    def end(self, how):
        self.check_alive()
        if self.memory and not self.is_down:
            self.memory.check_peak(self)
        super().end(how)

    def reload(self):
        before = self.log_text().count("Reloaded server configuration")
        self.signal(signal.SIGHUP)
        until(lambda: self.log_text().count("Reloaded server configuration") > before, f"{self.name} reloads")

    def wire(self, login={}):
        return Pipeline(self.port, login, host=self.address, tls=self.site.tls)

    def s3(self):
        if self.site.tls:
            return http.client.HTTPSConnection(self.address, 9000, timeout=HANG_S, context=self.site.tls)
        return http.client.HTTPConnection(self.address, 9000, timeout=HANG_S)

    def redis(self):
        """It repeats nothing by itself, so that each write is sent once."""
        tls = {"ssl": True, "ssl_ca_certs": self.site.certs["ca.pem"]} if self.site.tls else {}
        return Redis(self.address, 6379, socket_timeout=HANG_S, socket_connect_timeout=SILENCE_S, retry=Retry(NoBackoff(), 0), **tls)

    def close(self):
        self.site.hosts.remove(self)
        try:
            self.stop()
        finally:
            if self.memory:
                self.memory.close()
        self.volume.close()
        super().close()
