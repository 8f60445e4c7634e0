"""Events that restore a backup: docs/operations/backup.md."""

import json
from datetime import UTC, datetime

from lib.server import until
from life.hosts import Host
from life.maintenance import take_down, victims
from nodes import Nodes


def report(life, *words):
    return json.loads(life.holdwater(*words, "--json", "-c", life.nodes[0].conf_path, codes=life.store_codes(life.nodes)).stdout)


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
    restore_servers(life, whom, back_up(life))


def restore_to_a_time(life):
    """A moment between two backups. If --list shows a gap there, the time of the first."""
    saved = back_up(life)
    time = report(life, "restore", "--plan")["time"]
    with life.paused():
        between, moment = {each: each.model.copy() for each in life.applications}, datetime.now(UTC)
    life.work()
    back_up(life)
    if all(datetime.fromisoformat(gap["to"]) < moment for gap in report(life, "backup", "--list")["gaps"]):
        saved, time = between, moment.isoformat()
        life.tell("  between two backups")
    restore_servers(life, "all", saved, "--at", time)


def restore_on_other_hosts(life):
    """They have other addresses and store paths. The operator then removes the history of the lost hosts."""
    restore_servers(life, "all", back_up(life), replace=Host.move)
    back_up(life)
    backups = report(life, "backup", "--list")["backups"]
    for history in {backup["history"] for backup in backups} - {max(backups, key=lambda backup: backup["time"])["history"]}:
        report(life, "backup", "--remove-history", history, "--force")


def restore_servers(life, whom, saved, *flags, replace=lambda node: node.volume.replace()):
    """A minority catches up with the others. All together go back to the backup."""
    take_down(life, nodes := victims(life, whom))
    for node in nodes:
        replace(node)
    for node in nodes:
        node.configure(life.nodes)
        life.holdwater("restore", "-c", node.conf_path, *flags, codes=life.store_codes([node]))
    if not life.running():
        with life.paused():
            for each in saved:
                each.model = saved[each]
            if life.has("jumps"):
                settle_with_watchers(life)
            else:
                life.watchers.restart(life.nodes)
                life.settle()
            life.check_content()


def settle_with_watchers(life):
    """Those that have seen a lost write must recover by themselves. The server cannot tell the
    others from new ones, so they are restarted: docs/operations/backup.md#after-a-restore."""
    positions = life.watchers.allow_rewind()
    life.settle()
    restored = life.nodes.ask(f"STREAM.INFO.{life.flags.stream}")["state"]["last_seq"]
    for node in life.nodes:
        if positions[node.name] <= restored:
            life.tell(f"  the watcher on {node.name} was at {positions[node.name]} of {restored}, and is restarted")
            life.watchers.restart([node])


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
        life.holdwater("restore", "-c", node.conf_path, *words, "--allow-empty", codes=life.store_codes(life.nodes))
        application.model = saved[application]
        life.settle()
        life.check_content()


def drill(life):
    back_up(life)
    said = json.dumps(report(life, "backup", "--drill", "--work-dir", life.site.folder))
    assert all(each.stream in said for each in life.applications), said


def rehearse(life):
    """Other hosts restore the backups, and back up to the same target. Production keeps all its backups."""
    saved = back_up(life)
    before = report(life, "backup", "--list")["backups"]
    spares = Nodes((Host(life.site, node.name, node.release) for node in life.nodes), life.nodes.replicas, seed=0)
    for node in spares:
        life.holdwater("restore", "-c", node.conf_path, codes=life.store_codes([node]))
    spares.heal()
    until(lambda: not spares[0].trouble("?js-settled=true"), "the restored cluster settles")
    for application, model in saved.items():
        life.check_replicas(application.elsewhere(spares, model))
    life.holdwater("backup", "--cluster", node=spares[0], codes=life.store_codes(spares))
    for node in spares:
        node.close()
    back_up(life)
    after = report(life, "backup", "--list")["backups"]
    assert all(backup in after for backup in before), f"of {before} there is {after}"
    ours = {backup["history"] for backup in (*before, max(after, key=lambda backup: backup["time"]))}
    assert (theirs := {backup["history"] for backup in after} - ours), f"the rehearsal has no history of its own: {after}"
    for history in theirs:  # the schedule is a year, so it still counts as alive
        report(life, "backup", "--remove-history", history, "--force")
