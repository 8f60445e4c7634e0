#!/usr/bin/env python3
"""Hours of ordinary use of the cluster of `holdwater init`. Needs root and cgroups.

Clients use NATS, Redis and S3, and the servers back up. Each round ends with a fault: a server is
killed or frozen, or a link is cut. With --earlier, the cluster begins on that release, and three
more rounds come first, which each upgrade a server. The Redis port is opened after them.

Exits with 0 if nothing that was acknowledged is lost, the watchers miss nothing, neither a client
nor `holdwater status` has a complaint between the faults, and memory, disk, backups, descriptors
and latency level off."""

import argparse
import os
import shutil
import signal
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from threading import Lock, Thread

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from little_memory import Host
from soak_cluster import Cluster
from soak_jobs import LIBRARIES, Jobs
from soak_nats import Flags, overwrite, run_recipes
from soak_record import RECOVERY_S, Record, say
from soak_redis import Cache, Scores, Sessions
from soak_s3 import upload
from soak_series import Series

STATUS_PAUSE_S = 10
STATUS_ALARMS = (1, 3)  # The exit codes for "degraded" and "outage".


class Soak:
    def __init__(self, stack: ExitStack, options: argparse.Namespace):
        self.stack, self.options = stack, options
        self.cluster, self.record = Cluster(stack, options), Record(options.fault_s)
        self.series = Series(self.cluster, self.record)
        self.clients: list[Future[str]] = []
        self.audits: list[Callable[[], None]] = []
        self.all_up = Lock()

    def start(self, *clients: Callable[[], str]) -> None:
        """The threads are daemons, so that a client that hangs cannot keep a failed run alive."""

        def run(client: Callable[[], str], future: Future[str]) -> None:
            try:
                future.set_result(client())
            except BaseException as error:
                future.set_exception(error)

        for client in clients:
            self.clients.append(Future())
            Thread(target=run, args=(client, self.clients[-1]), daemon=True).start()

    def start_nats_and_s3(self) -> None:
        both = self.cluster, self.record
        flags = Flags(*both)
        self.audits.append(flags.audit)
        self.start(flags.run, *(watcher.run for watcher in flags.watchers))
        self.start(partial(overwrite, *both), partial(upload, *both))
        self.start(partial(run_recipes, *both, self.all_up))

    def start_redis(self) -> Jobs:
        arguments = self.cluster, self.record, self.cluster.create_redis_login()
        jobs = Jobs(*arguments)
        self.stack.callback(jobs.close)
        self.audits.append(jobs.audit)
        self.start(jobs.run, *(kind(*arguments).run for kind in (Sessions, Scores, Cache)))
        return jobs

    def check_command(self, *words: str) -> None:
        if (done := self.cluster.as_operator(self.options.binary, *words)).returncode:
            self.record.complain(
                f"{' '.join(words)}: {done.returncode}\n{done.stdout}{done.stderr}"
            )

    def status(self) -> int:
        return self.cluster.as_operator(self.options.binary, "status").returncode

    def watch(self, end: float) -> None:
        while True:
            time.sleep(max(1, min(STATUS_PAUSE_S, end - time.monotonic())))
            self.cluster.peaks()  # It ends the run if a server has ended.
            for client in self.clients:
                if client.done():
                    sys.exit(f"a client has ended: {client.result()}")
            self.check_command("status")
            self.series.sample()
            if time.monotonic() >= end:
                return

    def recover(self) -> None:
        began = time.monotonic()
        self.cluster.settle()
        if (waited := time.monotonic() - began) > RECOVERY_S:
            self.record.complain(f"the cluster took {waited:.0f} s to settle")
        if not self.record.recovers(lambda: self.status() == 0):
            self.check_command("status")
        for audit in self.audits:
            audit()
        say(f"all is checked after {time.monotonic() - began:.0f} s")

    def restart(self, host: Host) -> None:
        with self.record.fault():
            say(f"{host.name} restarts")
            if code := self.cluster.restart(host):
                self.record.complain(f"{host.name} stopped with {code}")
            self.recover()
        say(self.record.take_effects())

    def upgrade(self) -> None:
        for host in self.cluster.hosts:
            self.watch(time.monotonic() + self.options.round_s)
            say(f"before the upgrade of {host.name}: {self.series.end_round(('put',))}")
            self.restart(host)
        say("opening the Redis port")
        self.cluster.configure_redis()
        for host in self.cluster.hosts:
            self.restart(host)

    def suffer(self, number: int) -> None:
        faults = self.cluster.kill, self.cluster.freeze, self.cluster.cut
        turn, kind = divmod(number, len(faults))
        with self.all_up, self.record.fault():
            with faults[kind](turn) as what:
                say(what)
                time.sleep(self.options.fault_s)
                # The first server may be the one that is frozen, so the command gets all.
                urls = ",".join(f"tls://{host.name}:4222" for host in reversed(self.cluster.hosts))
                done = self.cluster.as_operator(self.options.binary, "status", "--server", urls)
                if done.returncode not in STATUS_ALARMS:
                    self.record.complain(f"status misses the fault:\n{done.stdout}{done.stderr}")
            self.recover()
        say(self.record.take_effects())

    def run(self) -> None:
        say(self.cluster.load())
        self.start_nats_and_s3()
        if self.options.earlier:
            self.upgrade()
        jobs, began = self.start_redis(), time.monotonic()
        for number in range(self.options.rounds):
            self.watch(began + (number + 1) * self.options.round_s)
            self.series.rounds.append(self.series.end_round())
            say(f"round {number + 1}: {self.series.rounds[-1]}")
            self.suffer(number)
        self.record.stop.set()
        jobs.finish()
        for client in self.clients:
            say(client.result(2 * RECOVERY_S))
        say(f"since the last fault, {self.record.take_effects()}")
        self.series.check_growth()
        if not self.series.rounds[-1]["backups"]:
            self.record.complain("the servers have made no backups")
        self.check_command("status")
        say(self.cluster.compare())
        self.check_command("backup", "--cluster")
        self.check_command("backup", "--drill")

    def keep_logs(self) -> None:
        folder = tempfile.mkdtemp(prefix="hw-soak-logs-")
        for host in self.cluster.hosts:
            shutil.copy(host.log, folder)
        say(f"the servers' logs are in {folder}")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, type=os.path.abspath)
    parser.add_argument("--earlier", type=os.path.abspath, help="the server of an earlier release")
    parser.add_argument("--memory-mb", type=int, default=512, help="with the page cache")
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=12)
    parser.add_argument("--round-s", type=int, default=600, help="from one fault to the next")
    parser.add_argument("--fault-s", type=int, default=30, help="how long a fault lasts")
    parser.add_argument("--session-s", type=int, default=300, help="how long a session lives")
    parser.add_argument("--cache-mb", type=int, default=16)
    parser.add_argument("--backup-every", default="5m")
    parser.add_argument("--backup-keep", default="15m", help="less than a third of the run")
    options = parser.parse_args()
    if options.rounds < 3:
        parser.error("it takes three rounds to meet each fault, and to compare thirds")
    if not (LIBRARIES / "node_modules/bullmq").is_dir():
        parser.error(f"BullMQ is missing: run `npm ci` in {LIBRARIES}")
    return options


def main() -> None:
    options = parse_options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with ExitStack() as stack:
        soak = Soak(stack, options)
        try:
            soak.run()
            if soak.record.complaints:
                sys.exit(f"{len(soak.record.complaints)} checks have failed")
        except BaseException:
            soak.record.stop.set()
            soak.keep_logs()
            raise
    say("all checks have passed")


if __name__ == "__main__":
    main()
