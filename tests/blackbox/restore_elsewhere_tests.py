"""Follows docs/operations/backup.md from a lost cluster to other hosts, and to one machine."""

import contextlib
import json
import re
from pathlib import Path

from lib.blackbox.init import ENV, Folder
from lib.paths import ROOT
from lib.processes import Process
from lib.server import HANG_S, free_port
from run import test

PAGE = (ROOT / "docs/operations/backup.md").read_text()
OLD, NEW = ([f"127.0.{net}.{at}" for at in (1, 2, 3)] for net in (1, 2))


def commands(title):
    """The section's first block, for hosts on loopback and a target in a folder."""
    text = re.search(rf"# {title}\n.*?```sh\n(.*?)```", PAGE, re.S)[1]
    text = re.sub(r"\b([nm])(\d|\$i)\.example", lambda host: f"127.0.{' nm'.index(host[1])}.{host[2]}", text)
    return text.replace("s3://backups/holdwater --backup-endpoint https://s3.example", "$PWD/offsite")


class Operator(Folder):
    def shell(self, script, code=0):
        ports = " ".join(f"--{name}port {free_port()}" for name in ("", "cluster-", "monitor-", "s3-"))
        path = f"{Path(self.binary).parent}:{ROOT}/.deps:{ENV['PATH']}"
        script = script.replace("holdwater init", f"holdwater init {ports}")
        return self.run("bash", "-ec", script, code=code, PATH=path, HOME=self.name, NATS_TIMEOUT=f"{HANG_S}s")

    @contextlib.contextmanager
    def running(self, out):
        """Yields a function that runs commands on that cluster."""
        with contextlib.ExitStack() as stack:
            for conf in self.path.glob(f"{out}/*/holdwater.conf"):
                stack.callback(stack.enter_context(Process([self.binary, "-c", conf], self.path / "log")).terminate)
            self.shell(f". {out}/operator/env.sh; timeout {HANG_S} sh -c 'until holdwater status; do sleep 0.5; done'")
            yield lambda script: self.shell(f". {out}/operator/env.sh; {script}")


def check(on_cluster):
    assert on_cluster("nats kv get config color --raw").strip() == "blue"
    config = json.loads(on_cluster("nats stream info KV_config --json"))["config"]
    assert (config["num_replicas"], config["storage"]) == (3, "memory") and "web" in on_cluster("holdwater key list")
    on_cluster("nats kv put config other value; holdwater backup --cluster")


@test(heavy=True)
def a_cluster_is_restored_on_one_machine_and_on_hosts_with_other_names(context):
    with Operator(context) as operator:
        operator.shell(f"holdwater init --hosts {','.join(OLD)} --out cluster --store-dir $PWD/old --backup-to $PWD/offsite")
        with operator.running("cluster") as on_cluster:
            on_cluster("nats kv add config --storage memory; nats kv put config color blue")
            on_cluster("holdwater key create web --bucket photos:r; holdwater backup --cluster")
        offsite = sorted(operator.path.glob("offsite/**/*"))
        operator.shell(commands("Rehearse a restore"))
        with operator.running("trial") as on_cluster:
            check(on_cluster)
        assert offsite == sorted(operator.path.glob("offsite/**/*"))

        operator.shell(f"holdwater init --hosts {','.join(NEW)} --out wrong --store-dir $PWD/none --backup-to $PWD/offsite")
        for flags in "", f"--server {OLD[0]}":
            assert "--server-names" in operator.shell(f"holdwater restore -c wrong/{NEW[0]}/holdwater.conf {flags}", code=2)
        assert not (operator.path / "none").exists()

        operator.shell(commands("On other hosts").replace("--out", "--store-dir $PWD/data --out"))
        for host in NEW:
            operator.shell(f"holdwater restore -c new/{host}/holdwater.conf")
        with operator.running("new") as on_cluster:
            check(on_cluster)
        assert "twice" in operator.init("--add-host", OLD[0], out="new", code=2)
