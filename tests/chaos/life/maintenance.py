"""Events in which servers go away and return: docs/operations/maintenance.md and recovery.md."""

import runpy
from pathlib import Path

from life import space
from life.hosts import Host
from life.releases import CURRENT, STOPOVER


def victims(life, whom):
    group = life.nodes.group(life.flags.stream)
    chosen = {"leader": group[:1], "minority": life.chance.sample(group, len(group) // 2 or 1), "all": list(life.nodes)}[whom]
    life.tell("  " + " ".join(node.name for node in chosen))
    return chosen


def take_down(life, nodes, how=Host.kill):
    for node in nodes:
        node.end(how)
    life.check_absence()
    if life.running():
        life.work()


def kill(life, whom):
    take_down(life, victims(life, whom))


def replace_disk(life, whom):
    take_down(life, nodes := victims(life, whom))
    for node in nodes:
        node.volume.replace()
        life.damaged.discard(node.name)


def upgrade(life, how):
    """full, overwritten: the earlier release has filled its volumes, and the new one has to free them."""
    recover = None
    if how == "full":
        recover = space.fill_up(life, "clients", "purge")
    elif how == "overwritten":
        recover = space.overwrite_until_refused(life)
    if how == "rolling":
        if len(life.nodes) > 1 and not life.has("links to the current release"):
            life.restart_each(lambda node: node.install(STOPOVER, life.nodes))
        life.restart_each(lambda node: node.install(CURRENT, life.nodes))
    else:
        take_down(life, life.nodes, Host.stop if how == "together" else Host.kill)
        for node in life.nodes:
            node.install(CURRENT, life.nodes)
            node.start()
    if recover:
        for node in life.nodes:
            life.until_clients(lambda: node.trouble("?js-server-only=true"))
        recover()
    life.settle()
    life.deploy()


def change_key(life, by):
    """A restart also changes the cipher, or encrypts a plain store."""
    site = life.site
    site.previous_key, site.key = site.cipher and site.key, life.chance.randbytes(32).hex()

    if by == "reload" and site.cipher:
        life.reload()
    else:
        site.cipher = life.chance.choice(("aes", "chacha"))
        life.restart_each(lambda node: node.configure(life.nodes))
    site.previous_key = None
    life.reload()


def examples(life):
    """They run as printed beside the other clients. They use no TLS."""
    tests = runpy.run_path(str(Path(__file__).resolve().parents[2] / "examples/run.py"))
    for topic in tests["topics"]():
        tests["example"](topic, life.site.folder, life.nodes, other_streams=len(life.applications))
