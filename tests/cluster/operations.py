#!/usr/bin/env python3
"""An operator replaces, restarts, adds, removes, restores and upgrades servers in a seeded order,
and waits for nothing but /healthz. Clients write meanwhile. No acknowledged message may be lost,
unless the operator gave it up, and no publish may get two answers.

  operations.py --binary PATH [--previous PATH ...] [--first SEED] [--seeds N] [--jobs N]

Ten seeds in a row cover each form of routes with each kind of login. Seeds that divide by three
wait for plain /healthz, as a startup probe does; the others add js-settled, as the manual says."""

import argparse
import os
import random
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from deployment import LOGINS, ROUTE_FORMS, Deployment, has_mount_namespaces
from lib import runner
from lib.cluster.replicas import configure
from lib.cluster.rig import ask
from lib.server import until
from writers import Writers

STEPS = 6
SERVERS_MIN, SERVERS_MAX = 3, 6


class Operator:
    def __init__(self, deployment, writers, binary, chance, steps, uses_plain_probe):
        self.deployment, self.writers, self.binary = deployment, writers, binary
        self.chance, self.steps, self.hosts = chance, steps, deployment.hosts
        self.uses_plain_probe = uses_plain_probe

    def wait_for(self, host):
        def passes():
            status, page = host.health("" if self.uses_plain_probe else "?js-settled=true")
            if "PEER.REMOVE.R1" in page.get("error", ""):
                self.release_only_replica()
            return status == 200

        until(passes, lambda: (host.name, host.health("?js-settled=true")))

    def create_streams(self):
        """Those for which there are enough servers."""
        for replicas in (1, 2, 3, 5):
            name = f"R{replicas}"
            if replicas <= len(self.hosts) and name not in self.writers.streams:
                with self.hosts[0].wire() as wire:
                    configure(wire, "CREATE", name, replicas, allow_direct=True)
                self.writers.streams.append(name)
                until(lambda name=name: name in dict(self.writers.acknowledged().keys()), f"a write to {name}")

    def shuffled(self):
        return self.chance.sample(self.hosts, len(self.hosts))

    def stop(self, host, why):
        """Returns whether it has the stream with one replica."""
        accounts = host.get("/jsz?streams=true").get("account_details", [])
        end = self.chance.choice((host.stop, host.kill))
        self.steps.append(f"{why} {host.name} ({end.__name__})")
        assert not end(), f"{host.name} has crashed"
        return any(stream["name"] == "R1" for account in accounts for stream in account.get("stream_detail", []))

    def start(self, *hosts):
        for host in hosts:
            host.program = self.binary
            host.start()
        for host in hosts:
            self.wait_for(host)

    def restart(self, host):
        self.stop(host, "restart" if host.program == self.binary else "upgrade")
        self.start(host)

    def restart_all(self, _):
        for host in self.shuffled():
            self.restart(host)

    def replace(self, host):
        if self.stop(host, "replace"):
            self.writers.give_up("R1")
        host.lose_disk()
        self.start(host)

    def replace_all(self, _):
        for host in self.shuffled():
            self.replace(host)

    def grow(self, host):
        if len(self.hosts) == SERVERS_MAX:
            return self.shrink(host)
        host = self.deployment.add_host()
        self.steps.append(f"add {host.name}")
        self.start(host)
        host.back_up()
        return self.create_streams()

    def shrink(self, host):
        if len(self.hosts) == SERVERS_MIN:
            return self.grow(host)
        host = self.chance.choice([host for host in self.hosts if host.name != "n1"])  # it may be the seed
        if len(self.hosts) == 5 and not self.uses_plain_probe:  # it would lack a replica for good
            with host.wire() as wire:
                configure(wire, "UPDATE", "R5", 3, allow_direct=True)
            for each in self.hosts:
                self.wait_for(each)
        self.hosts.remove(host)
        if self.chance.random() < 0.5:
            self.steps.append(f"remove {host.name}")
            self.remove(host)
            until(lambda: "removed" in host.health()[1].get("error", ""), host.health)
            host.stop()
        else:
            if self.stop(host, "give up"):
                self.writers.give_up("R1")
            self.deployment.until_whole()
            self.remove(host)
        for host in self.hosts:
            self.wait_for(host)
        return None

    def remove(self, host):
        """An attempt that got no answer may have removed it."""
        with self.hosts[0].wire(is_system=True) as wire:
            ask(wire, "SERVER.REMOVE", {"peer": host.name}, lambda answer: error_code(answer) in (None, 10044))

    def restore(self, host):
        """The backup may be of a disk that was replaced since."""
        self.stop(host, "restore")
        self.writers.give_up("R1")
        host.restore()
        self.start(host)

    def restore_all(self, _):
        kept = self.writers.acknowledged()
        for host in self.hosts:
            host.back_up()
        for host in self.hosts:
            self.stop(host, "restore all:")
            host.restore()
        for stream in self.writers.streams:
            self.writers.give_up(stream, but=kept)
        self.start(*self.shuffled())

    def release_only_replica(self):
        """If the stream with one replica waits for a lost disk."""
        with self.hosts[0].wire() as wire:

            def is_served():
                if not error_code(ask(wire, "STREAM.INFO.R1", wanted=bool)):
                    return True
                for info in ask(wire, "STREAM.LIST", {"subject": "R1"})["streams"]:
                    for peer in info["cluster"].get("replicas", []):
                        wire.api("STREAM.PEER.REMOVE.R1", {"peer": peer["name"]}, timeout=6)
                return False

            until(is_served, "R1 is served")

    def work(self):
        self.create_streams()
        for host in self.hosts:
            self.wait_for(host)
            host.back_up()
        tasks = [self.restart, self.restart_all, self.replace, self.replace, self.replace_all]
        tasks += [self.grow, self.shrink, self.restore, self.restore_all]
        for _ in range(STEPS):
            self.chance.choice(tasks)(self.chance.choice(self.hosts))
        self.release_only_replica()
        for host in self.hosts:
            self.wait_for(host)
            assert self.writers.audit(host) > 0


def error_code(answer):
    return answer.get("error", {}).get("err_code")


def run_seed(options, seed):
    chance = random.Random(seed)
    login, route_form = LOGINS[seed % len(LOGINS)], ROUTE_FORMS[seed % len(ROUTE_FORMS)]
    if route_form == "headless name" and not has_mount_namespaces():
        raise runner.Skip("no mount namespaces")
    size, is_upgrade = chance.choice((3, 3, 5)), chance.random() < 0.4 and options.previous
    is_upgrade = is_upgrade and route_form != "load balancer"  # behind one, 0.1.0 may form no cluster
    program = options.previous[seed // len(LOGINS) % len(options.previous)] if is_upgrade else options.binary
    steps = [f"{size} servers, {login}, {route_form}, {program}"]
    try:
        deployment = Deployment(program, size, login, route_form)
        chance.shuffle(deployment.hosts)
        with deployment, Writers(deployment, []) as writers:
            Operator(deployment, writers, options.binary, chance, steps, seed % 3 == 0).work()
    except Exception as error:
        error.add_note("; ".join(steps))
        raise


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--binary", required=True, type=os.path.abspath)
    parser.add_argument("--previous", action="append", type=os.path.abspath, help="a release that some clusters begin with; may be repeated")
    parser.add_argument("--first", type=int, default=1)
    parser.add_argument("--seeds", type=int, default=10)
    options = runner.parse(parser, jobs=4)
    for seed in range(options.first, options.first + options.seeds):
        runner.add(f"seed {seed}", lambda options, seed=seed: run_seed(options, seed))
    return runner.run(options)


if __name__ == "__main__":
    sys.exit(main())
