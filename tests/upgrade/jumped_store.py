"""Stores of a restored cluster. KV_all has jumped before the checkpoints, and its index files link
keys over the gap. The jump of KV_copy is in the log, and still ahead."""

import subprocess
import tempfile
from pathlib import Path

import cluster_store
from lib.cluster.replicas import wipe
from lib.cluster.rig import Cluster, ask, store


def new_cluster(binary, name):
    return Cluster(binary, jetstream=True, room="checkpoint_bytes: 200000" + (', key: "upgrade"' if "-key-" in name else ""))


def with_links(look):
    def look_at_all(wire):
        after = [ask(wire, "STREAM.MSG.GET.KV_all", {"seq": seq + 1, "next_by_subj": f"$KV.all.k{seq - 81}"})["message"]["seq"] for seq in range(81, 87)]
        return look(wire) | {"links": after, "jump": ask(wire, "STREAM.INFO.KV_copy")["hw_jump"]}

    return look_at_all


def make(name, binary, folder, steps, look):
    cluster = new_cluster(binary, name)

    def tool(*words):
        subprocess.run([binary, *words], check=True, capture_output=True, env={"HOLDWATER_KEY": "upgrade"} if "-key-" in name else {})

    def fill_and_restore(wire):
        steps[0](wire)
        for member in cluster:
            member.stop()
        for member in cluster:
            tool("backup", f"{member.dir}/store", f"{backups}/{member.name}")
            wipe(member)
            tool("restore", f"{backups}/{member.name}", f"{member.dir}/store")
            member.start()
        with cluster["n1"].wire() as again:
            store(again, "$KV.all.first", "first")
            for i in range(300):
                again.pub(f"$KV.all.k{i}", f"new {i}")
            store(again, "$KV.all.last", "last")
        cluster.until_healthy()

    def go_on_and_copy(wire):
        steps[1](wire)
        tool("restore", backups, "--stream", "KV_all", "--as", "copy", "--replicas", "1", "--to", cluster["n1"].url)

    with tempfile.TemporaryDirectory() as backups:
        answers = cluster_store.make(binary, folder, [fill_and_restore, go_on_and_copy], with_links(look), cluster=cluster)
    assert list(Path(folder).glob("**/idx/*.run"))
    for witness in list(Path(folder).glob("**/WITNESS")):  # or the unpacked stores are rescued, and jump again
        witness.unlink()
    return answers


def check(binary, fixture, look, differences):
    return cluster_store.check(binary, fixture, with_links(look), differences, new_cluster(binary, Path(fixture).name))
