"""Events in which servers join, and leave for good: docs/operations/maintenance.md."""

import itertools

from lib.server import until
from life.hosts import Host
from life.life import Life
from life.releases import CURRENT


def holders(life: Life) -> set[str]:
    """The servers that have replicas, and "moving" while a stream is not steady."""
    names = set()
    for application in life.applications:
        group = life.nodes.ask(f"STREAM.INFO.{application.stream}")["cluster"]
        names |= {group.get("leader", "moving"), *(peer["name"] for peer in group.get("replicas", []))}
        names |= {"moving"} if "desired" in group else set()
    return names


def until_empty(life: Life, nodes: list[Host]) -> None:
    names = {"moving", *(node.name for node in nodes)}
    until(lambda: not holders(life) & names, lambda: f"replicas leave {names}: they are on {holders(life)}")


def join(life: Life, count: int) -> list[Host]:
    taken = {host.name for host in life.site.hosts}
    # A request for "n1" is also answered by "n10", and the nats tool would then wait without end.
    spelt = (f"n{at}" if at < 10 else f"m{at}" for at in itertools.count(1))
    names = (name for name in spelt if name not in taken)
    hosts = [Host(life.site, name, CURRENT) for name in itertools.islice(names, count)]
    with life.other_clients():
        life.nodes.extend(hosts)
    for host in hosts:
        host.configure(life.nodes)
    life.settle()
    return hosts


def forget(life: Life, node: Host) -> None:
    with life.other_clients():
        life.nodes.remove(node)


def remove(life: Life, node: Host) -> None:
    life.nats("server", "cluster", "peer-remove", node.name, "--force", user="sys", or_else="did not find")


def grow(life: Life, by: int) -> None:
    hosts = join(life, by)
    until(lambda: life.holdwater("balance", "--force", codes=(0, 1)).returncode == 0, "a balance of all streams")
    assert holders(life) >= {host.name for host in hosts}


def lose(life: Life) -> None:
    """Nobody acts until each stream has all its copies again."""
    life.site.heal_after = "5s"
    life.reload()
    node = life.nodes.group(life.flags.stream)[0]
    life.tell(f"  {node.name}")
    node.end(Host.kill)
    life.check_absence()
    forget(life, node)
    until_empty(life, [node])
    life.site.heal_after = None
    life.reload()
    life.check_content()
    remove(life, node)


def replace_all(life: Life) -> None:
    """The old servers are evacuated in turn, and only then switched off and removed."""
    old = list(life.nodes)
    join(life, len(old))
    for at, node in enumerate(old):
        life.nats("server", "cluster", "evacuate", node.name, "--force", user="sys")
        until_empty(life, old[: at + 1])
    for node in old:
        node.end(Host.kill)
        forget(life, node)
        remove(life, node)
        life.settle()
