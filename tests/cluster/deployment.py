"""A cluster as people deploy it: with passwords or JWTs, and with any form of routes."""

import json
import os
import random
import shutil
import subprocess
from pathlib import Path

from lib.cluster.rig import ACCOUNTS, SYSTEM, Cluster, Member
from lib.identity import Key, enter
from lib.line import Line
from lib.server import until

LOGINS = ("passwords", "jwt")
ROUTE_FORMS = ("all addresses", "other addresses", "seed server", "headless name", "load balancer")
HEADLESS = "peers.test"


def has_mount_namespaces():
    words = ["unshare", "-rm", "mount", "--bind", "/dev/null", "/etc/hosts"]
    return subprocess.run(words, check=False, capture_output=True).returncode == 0


class Host(Member):
    """One server with its disk. `program` is the release that it starts next."""

    def __init__(self, deployment, number):
        super().__init__(deployment, f"n{number}")
        self.program, self.address = deployment.binary, f"127.0.0.1:{self.cluster_port}"
        if deployment.route_form == "headless name":
            self.address = f"127.0.0.{number}:{next(iter(deployment), self).cluster_port}"

    def text(self):
        routes = json.dumps([f"nats://{address}" for address in self.cluster.routes_of(self)])
        return (
            f"server_name: {self.name}\n"
            f'cluster {{ name: C1, listen: "{self.address}", routes: {routes} }}\n'
            f"{self.store()}{self.cluster.accounts_of(self)}\n"
        )

    def start(self):
        self.binary = self.program
        if self.cluster.route_form == "headless name":
            hosts = self.cluster.publish_addresses(self)
            self.binary = f"{self.dir}/start"
            inside = f'mount --bind {hosts} /etc/hosts && exec "$0" "$@"'
            script = f"#!/bin/sh\nexec unshare -rm sh -c '{inside}' {self.program} \"$@\"\n"
            Path(self.binary).write_text(script)
            os.chmod(self.binary, 0o700)
        return super().start()

    def wire(self, is_system=False):
        if self.cluster.login == "passwords":
            return super().wire(**(SYSTEM if is_system else {}))
        account, user = self.cluster.system if is_system else self.cluster.account, Key("U")
        return enter(self.client_port, user, account.user(user))

    def until_healthy(self):
        until(lambda: self.health()[0] == 200, lambda: (self.name, self.health("?details=true")))

    def lose_disk(self):
        for folder in ("store", "jwt"):
            shutil.rmtree(f"{self.dir}/{folder}", ignore_errors=True)

    def run(self, *words):
        done = subprocess.run([self.program, *words], check=False, capture_output=True, text=True)
        assert done.returncode == 0, (words, done.stdout, done.stderr)

    def back_up(self):
        shutil.rmtree(f"{self.dir}/backup", ignore_errors=True)
        self.run("backup", f"{self.dir}/store", f"{self.dir}/backup")

    def restore(self):
        shutil.rmtree(f"{self.dir}/store")
        self.run("restore", f"{self.dir}/backup", f"{self.dir}/store")


class Deployment(Cluster):
    """`hosts` are the servers that belong to it now."""

    def __init__(self, binary, size=3, login="passwords", route_form="all addresses"):
        super().__init__(binary, 0, jetstream=True, room="max_mem: 100MB, max_file: 1GB, segment_bytes: 1MB")
        self.login, self.route_form, self.hosts = login, route_form, []
        self.operator, self.system, self.account = Key("O"), Key("A"), Key("A")
        self.system_jwt = self.operator.account(self.system)
        self.line = Line()
        self.balancer = self.line.to_any(lambda: random.choice(self.running() or self.hosts).cluster_port)
        for _ in range(size):
            self.add_host()

    def add_host(self):
        host = Host(self, len(self.members) + 1)
        self.members[host.name] = host
        self.hosts.append(host)
        return host

    def routes_of(self, host):
        return {
            "all addresses": [other.address for other in self.hosts],
            "other addresses": [other.address for other in self.hosts if other is not host],
            "seed server": [self["n1"].address],
            "headless name": [f"{HEADLESS}:{self['n1'].cluster_port}"],
            "load balancer": [f"127.0.0.1:{self.balancer}"],
        }[self.route_form]

    def publish_addresses(self, starting):
        """The name stands for the servers that run. Returns the hosts file."""
        path = Path(self["n1"].dir, "hosts")
        addresses = sorted({host.address.split(":")[0] for host in [*self.running(), starting]})
        path.write_text("".join(f"{address} {HEADLESS}\n" for address in addresses))
        return path

    def accounts_of(self, host):
        if self.login == "passwords":
            return ACCOUNTS
        return (
            f'operator: "{self.operator.operator(system_account=self.system.public)}"\n'
            f'resolver_preload {{ {self.system.public}: "{self.system_jwt}" }}\n'
            f'resolver {{ type: full, dir: "{host.dir}/jwt" }}'
        )

    def push_account(self):
        limits = dict.fromkeys(("disk_storage", "mem_storage", "streams", "consumer"), -1)
        token = self.operator.account(self.account, limits=limits)
        for host in self.hosts:
            with host.wire(is_system=True) as wire:
                wire.request("$SYS.REQ.CLAIMS.UPDATE", token)

    def __enter__(self):
        try:
            for host in self.hosts:
                host.start()
            self.until_healthy()
            if self.login == "jwt":
                self.push_account()
        except BaseException as error:
            self.__exit__(type(error), error)
            raise
        return self

    def __exit__(self, _, error=None, *__):
        for host in self if error else ():
            if host.process:
                lines = [line for line in host.log_text().splitlines() if "[INF]" not in line or "=" in line]
                error.add_note("\n".join([f"{host.name}:", *lines[-20:]]))
        self.line.__exit__()
        super().__exit__()
