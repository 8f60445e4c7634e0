"""A cluster whose servers each have a machine and a disk that fails on demand."""

import json
import random
import signal
import urllib.error
from pathlib import Path

from lib.cluster.rig import ACCOUNTS, ask
from lib.layer import FaultyServer
from lib.network import Machine, Network
from lib.server import until
from lib.wire import Wire


class Node(FaultyServer):
    def __init__(self, binary, layer, number, seed):
        super().__init__(binary, layer, seed=seed)
        self.name, self.machine = f"n{number}", Machine(number)
        self.address = self.machine.address
        self.monitor = f"http://{self.address}:8222"
        self.is_down = True  # by the test's will
        self.track()

    def configure(self, nodes):
        """Checkpoints come often, so that a server that was away needs snapshots."""
        routes = json.dumps([f"nats://{node.address}:6222" for node in nodes])
        Path(self.dir, "server.conf").write_text(
            f'server_name: {self.name}\nlisten: "{self.address}:4222"\nhttp: "{self.address}:8222"\n'
            f'jetstream {{ store_dir: "{self.dir}/store", checkpoint_bytes: 1000000, segment_bytes: 1048576 }}\n'
            f'cluster {{ name: C1, listen: "{self.address}:6222", routes: {routes} }}\n{ACCOUNTS}'
        )

    def start(self):
        env = dict(self.env)
        words = ["env", "LD_PRELOAD=" + env.pop("LD_PRELOAD"), self.binary, "-c", f"{self.dir}/server.conf"]
        self.launch([*self.machine.prefix, *words], env=env)
        self.is_down = False

    def end(self, how):
        """how: kill, stop or cut."""
        self.check_alive()
        self.is_down = True
        code = how(self)
        assert not code, f"{self.name} stopped with {code}"

    def check_alive(self):
        assert self.is_down or self.process.poll() is None, f"{self.name} ended with {self.process.returncode}"

    def trouble(self, query=""):
        """What /healthz says; None when it is well."""
        self.check_alive()
        try:
            self.get("/healthz" + query)
        except urllib.error.HTTPError as error:
            return error.read().decode()
        except OSError as error:
            return str(error)
        return None

    def wire(self):
        return Wire(4222, host=self.address)


class Nodes(list):
    def __init__(self, nodes, replicas, seed):
        super().__init__(nodes)
        self.network, self.chance, self.replicas = Network(), random.Random(seed), replicas
        for node in self:
            node.configure(self)

    def named(self, name):
        return next(node for node in self if node.name == name)

    def but(self, *those):
        return [node for node in self if node not in those]

    def ask(self, *words, **options):
        with self[0].wire() as wire:
            return ask(wire, *words, **options)

    def group(self, stream):
        """The servers of its replicas once they are settled, the leader first."""
        if len(self) == 1:
            return list(self)

        def is_settled(info):
            group = info.get("cluster", {})
            is_whole = "leader" in group and len(group.get("replicas", [])) + 1 == info["config"]["num_replicas"]
            return is_whole and "desired" not in group

        group = self.ask(f"STREAM.INFO.{stream}", wanted=is_settled)["cluster"]
        return [self.named(name) for name in (group["leader"], *(peer["name"] for peer in group.get("replicas", [])))]

    def lead(self, node, stream):
        """A server that leads answers from its own replica."""
        with node.wire() as wire:

            def leads():
                if self.group(stream)[0] is node:
                    return True
                wire.api(f"STREAM.LEADER.STEPDOWN.{stream}", {"placement": {"preferred": node.name}}, timeout=2)

            until(leads, f"{node.name} leads {stream}")

    def heal(self):
        """Ends all faults, and waits until all servers are healthy."""
        self.network.heal()
        for node in self:
            node.heal()
            if node.is_down:
                node.start()
            node.signal(signal.SIGCONT)
        until(lambda: not any(node.trouble() for node in self), lambda: [node.trouble() for node in self])
