"""One life: servers, clients, the operator's commands, and the checks after each event."""

import contextlib
import json
import os
import random
import re
import shutil
import subprocess
import time

from lib.server import HANG_S, until
from life.applications import Bucket, Jobs, Watchers
from life.database import Database
from life.hosts import Host, Site
from life.objects import Objects
from life.releases import CURRENT
from life.volume import MIB
from nodes import Nodes
from workloads import Clients

STEPS_A_SECOND = 4  # of each application
EXIT_CODES = {"ok": 0, "warning": 1, "degraded": 1, "unknown": 2, "outage": 3, "restoring": 3}
OF_DAMAGE = re.compile("damage|corrupt")
ALARMS = ("replicas differ", "snapshot does not fit")


class Life:
    def __init__(self, plan, binaries, layer, cli, folder, is_verbose):
        self.settings, self.cli = plan.settings, cli
        self.site = Site(plan.settings, binaries, layer, folder)
        hosts = (Host(self.site, f"n{at + 1}", plan.settings.release) for at in range(plan.settings.servers))
        self.nodes = Nodes(hosts, plan.settings.replicas, plan.seed)
        self.chance = self.nodes.chance
        self.holes = []  # of a single server
        self.damaged = set()  # the names of the servers whose files have had bad sectors
        self.may_have_lost = False  # a store, in one of the events so far
        self.flags = Bucket(self, "life-flags", keys=12_000, sizes=(1, 200), writes=100)  # has index files
        self.pages = Bucket(self, "life-pages", keys=40, sizes=(20_000, 400_000), writes=1)  # keeps the cleaner busy
        self.jobs, self.objects, self.watchers = Jobs(self), Objects(self), Watchers(self.flags)
        self.database = Database(self)
        self.applications, self.clients, self.story = [], [], []
        self.is_verbose = is_verbose

    def tell(self, text):
        self.story.append(line := f"{time.strftime('%T')} {text}")
        if self.is_verbose:
            print(line, flush=True)

    def has(self, feature):
        return all(node.has(feature) for node in self.nodes)

    def begin(self):
        """The store begins with long-lived keys among overwritten values, and is old enough for a checkpoint."""
        self.settle()
        self.deploy()
        self.start_clients(self.watchers)
        rounds = 18
        for at in range(rounds):
            self.flags.put(self.flags.keys[at::rounds])
            self.pages.put(self.pages.keys)

    def deploy(self):
        """Starts the applications that the release can serve."""
        applications = [self.flags, self.pages, self.jobs]
        applications += [self.objects] if self.has("s3") else []
        applications += [self.database] if self.settings.redis and self.has("redis") else []
        for application in applications:
            with application.lock:
                application.create()
            if application not in self.applications:
                self.applications.append(application)
                self.start_clients(application)

    def start_clients(self, workload):
        self.clients.append(Clients(self.nodes, [workload], len(self.nodes) / STEPS_A_SECOND))

    @contextlib.contextmanager
    def other_clients(self):
        """For a change of the list of servers: each has clients of its own."""
        while self.clients:
            self.clients.pop().stop()
        yield
        self.watchers.watches.clear()
        self.watchers.restart(self.nodes)
        for workload in (*self.applications, self.watchers):
            self.start_clients(workload)

    def end(self):
        self.jobs.drain()
        for clients in self.clients:
            clients.stop()
        for node in self.nodes:
            node.end(Host.stop)
            self.holdwater("check-store", node.volume.path, codes=self.store_codes([node]))

    # The operator

    def run(self, words, user, node):
        """The caller's own variables and contexts must not lead a tool to other servers."""
        env = {"PATH": os.environ["PATH"], "HOME": self.site.folder, "NATS_USER": user, "NATS_PASSWORD": user}
        env["NATS_URL"] = (node or random.choice(self.running() or self.nodes)).url
        env.update({"NATS_CA": self.site.certs["ca.pem"]} if self.site.tls else {})
        env.update({"HOLDWATER_KEY": self.site.key} if self.site.cipher else {})
        return subprocess.run(words, env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=HANG_S)

    def holdwater(self, *words, codes=(0,), node=None):
        done = self.run([self.site.binaries[self.nodes[0].release if self.has("status") else CURRENT], *words], "sys", node)
        assert done.returncode in codes, f"holdwater {words} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
        return done

    def nats(self, *words, user="a", or_else=None):
        """Repeated until it works, as leaders may be changing. or_else: the error after an earlier attempt took effect."""
        errors = []

        def works():
            done = self.run([self.cli, "--timeout=10s", *words], user, None)
            errors.append(done.stderr)
            return done.returncode == 0 or (or_else and len(errors) > 1 and or_else in done.stderr)

        until(works, lambda: f"nats {words}: {errors[-1]}")

    def store_codes(self, nodes):
        """Of the commands that read these servers' whole stores."""
        return (0, 1) if any(node.name in self.damaged for node in nodes) else (0,)

    def running(self):
        return [node for node in self.nodes if not node.is_down]

    def settle(self):
        """Starts the servers that are down, and waits as the manual does before it takes one away."""
        self.nodes.heal()
        node = random.choice(self.nodes)
        until(lambda: not node.trouble("?js-settled=true"), lambda: node.trouble("?js-settled=true"))

    def reload(self):
        for node in self.nodes:
            node.configure(self.nodes)
            node.reload()

    def restart_each(self, meanwhile):
        for node in self.chance.sample(self.nodes, len(self.nodes)):
            node.end(Host.stop)
            meanwhile(node)
            self.settle()
            self.work()

    # The checks

    def until_status(self, is_true, what):
        reports = []

        def attempt():
            time.sleep(0.3 if reports else 0)
            done = self.holdwater("status", "--json", codes=EXIT_CODES.values())
            reports.append(report := json.loads(done.stdout))
            assert done.returncode == EXIT_CODES[report["status"]], done
            return is_true(report)

        if self.has("status"):
            until(attempt, lambda: f"status says that {what}: {json.dumps(reports[-1])}")

    def check_absence(self):
        """While servers are down, status names them and never allows taking another away."""
        down = {node.name for node in self.nodes if node.is_down}

        def names_them(report):
            assert report["status"] != "ok" and not report.get("may_take_server_away"), f"{down} are down, and status says {report}"
            offline = {server["name"] for server in report.get("servers", []) if server["state"] == "offline"}
            return offline == down if self.running() else report["status"] == "unknown"

        self.until_status(names_them, f"{down} are down")

    def is_well(self, report):
        """A server may go on warning of the bad sectors that it has had, of its archives after a loss, and of a limit that is near."""
        if report["status"] != "warning":
            return report["status"] == "ok"
        others = [each for each in report["warnings"] if not (self.may_have_lost and re.fullmatch(r"archived replicas [^;]*", each["text"]))]
        others = [each for each in others if not each.get("kind", "").endswith("_filling")]
        return all(self.damaged.issuperset(each["servers"]) and OF_DAMAGE.search(each["text"]) for each in others)

    def until_clients(self, obstacle):
        def is_over():
            for clients in self.clients:
                assert not clients.errors, clients.errors[0]
            return not obstacle()

        until(is_over, obstacle)

    def work(self, steps=3):
        """Returns when each application has had further acknowledgements."""
        for _ in range(steps):
            before = {each: each.progress() for each in self.applications}
            self.until_clients(lambda: [f"a write to {each.stream}: {each.last_error}" for each in before if each.progress() == before[each]])

    @contextlib.contextmanager
    def paused(self):
        with contextlib.ExitStack() as stack:
            for application in self.applications:
                stack.enter_context(application.lock)
            yield

    def check_replicas(self, application):
        """Each leads in turn and is read whole. Returns the keys that a hole has cost."""
        with application.lock:
            first = None
            for node in application.nodes.group(application.stream):
                application.nodes.lead(node, application.stream)
                found = application.read(node)
                lost = application.model.check(found, f"{application.stream} on {node.name}")
                first = found if first is None else first
                assert found == first, f"replicas of {application.stream} differ: {list(found.items() ^ first.items())[:8]}"
            return lost

    def check_content(self):
        with self.paused():
            for application, lost in [(each, self.check_replicas(each)) for each in self.applications]:
                if lost:
                    self.tell(f"  {application.stream} has lost {len(lost)} keys")
                    assert self.nodes[0].damage_lines(), f"the log does not report the loss of {lost[:8]}"
                    self.until_status(lambda report: report["status"] == "warning", "data is lost")
                    application.mend(lost)
            self.until_clients(self.watchers.behind)

    def check(self):
        """After each event: status says that all is well, and it is."""
        self.settle()
        self.until_status(self.is_well, "all is well")
        self.check_content()
        self.watchers.restart([self.chance.choice(self.nodes)])
        self.work()
        for node in self.nodes:
            alarms = [line for line in node.log_text().splitlines() if any(alarm in line for alarm in ALARMS)]
            assert not alarms, f"{node.name}: {alarms[0]}"
        self.tell(f"  checked; {self.usage(self.nodes.group(self.flags.stream)[0])}")

    def usage(self, node):
        store = node.get("/jsz").get("hw_store", {})
        sizes = " ".join(f"{name}={store.get(f'{name}_bytes', 0) // MIB}" for name in ("log", "live", "moved"))
        return f"{node.name} in MiB: free={node.volume.free_bytes() // MIB} {sizes}; idx: {' '.join(path.name for path in node.volume.files('idx/*'))}"

    def keep(self, with_stores):
        """After a failure: ends the servers, and saves what they leave in the site's folder."""
        for node in self.running():
            with contextlib.suppress(OSError):
                self.tell(self.usage(node))
                with open(f"{node.dir}/jsz.json", "w") as file:
                    json.dump(node.get("/jsz?streams=true&raft=true"), file)
        for node in self.site.hosts:
            node.kill()
        for node in self.site.hosts:
            left_out = shutil.ignore_patterns("control", "undo", "foreign", *([] if with_stores else ["store"]))
            shutil.copytree(node.dir, f"{self.site.folder}/{node.name}-{node.address}", ignore=left_out)
        if not with_stores:
            shutil.rmtree(f"{self.site.folder}/backups", ignore_errors=True)
