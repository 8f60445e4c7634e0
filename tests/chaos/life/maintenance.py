"""Events in which servers go away and return: docs/operations/cluster.md, recovery.md and backup.md."""

import runpy
from pathlib import Path

from life import space
from life.hosts import Host
from life.releases import CURRENT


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

    def reload():
        for node in life.nodes:
            node.configure(life.nodes)
            node.reload()

    if by == "reload" and site.cipher:
        reload()
    else:
        site.cipher = life.chance.choice(("aes", "chacha"))
        life.restart_each(lambda node: node.configure(life.nodes))
    site.previous_key = None
    reload()


def back_up(life):
    """Under load. Returns the model of what the backup holds, for each application."""
    with life.paused():
        saved = {each: each.model.copy() for each in life.applications}
        for each in saved:
            each.model.backup = saved[each]
    life.holdwater("backup", "--cluster", codes=life.store_codes(life.nodes))
    with life.paused():
        for each in saved:
            each.model.backup = None
    life.work()
    return saved


def restore(life, whom):
    """A minority catches up with the others. All together go back to the backup."""
    saved = back_up(life)
    take_down(life, nodes := victims(life, whom))
    for node in nodes:
        node.volume.replace()
        life.holdwater("restore", "-c", node.conf_path, codes=life.store_codes([node]))
    if not life.running():
        with life.paused():
            for each in saved:
                each.model = saved[each]
            life.watchers.restart(life.nodes)
            life.settle()
            life.check_content()


def restore_stream(life):
    """It was deleted by mistake."""
    application = life.chance.choice(life.applications)
    life.tell(f"  {application.stream}")
    saved = back_up(life)
    with application.lock:
        life.nats("stream", "rm", application.stream, "--force", or_else="not")
        if application is life.flags:
            life.watchers.restart(life.nodes)
        node = life.chance.choice(life.nodes)
        words = ("--stream", application.stream, "--to", node.url.replace("//", "//a:a@"), "--work-dir", life.site.folder)
        life.holdwater("restore", "-c", node.conf_path, *words, codes=life.store_codes(life.nodes))
        application.model = saved[application]
        life.settle()
        life.check_content()


def examples(life):
    """They run as printed beside the other clients. They use no TLS."""
    tests = runpy.run_path(str(Path(__file__).resolve().parents[2] / "examples/run.py"))
    for topic in tests["topics"]():
        tests["example"](topic, life.site.folder, life.nodes, other_streams=len(life.applications))
