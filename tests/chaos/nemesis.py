"""What happens to the cluster in one round. Each fault gets the nodes, the victim (mostly a
leader), and work(), which returns when every workload has had further acknowledgements: while a
majority is well they must come. The round ends with Nodes.heal."""

import shutil
import signal

from layer import DURABLE, SYNC, TORN, WAIT, WRITE
from nodes import Node
from server import until

FAULTS = {}


def fault(function):
    FAULTS[function.__name__.replace("_", " ")] = function
    return function


@fault
def kill(nodes, victim, work):
    victim.end(Node.kill)
    work()


@fault
def pause(nodes, victim, work):
    victim.signal(signal.SIGSTOP)
    work()


@fault
def partition(nodes, victim, work):
    for other in nodes.but(victim):
        nodes.network.part(victim, other)
    work()


@fault
def one_way_cut(nodes, victim, work):
    way = nodes.chance.choice((1, -1))
    for other in nodes.but(victim):
        nodes.network.drop(*(victim, other)[::way])
    work()


@fault
def one_link_cut(nodes, victim, work):
    nodes.network.part(victim, nodes.chance.choice(nodes.but(victim)))
    work()


@fault
def full_disk(nodes, victim, work):
    victim.full(True)
    until(victim.trouble, "it has used up its spare segments")
    work()


@fault
def slow_disk(nodes, victim, work):
    victim.rule(SYNC | DURABLE, kind=WAIT, error=100)
    work()


@fault
def failing_disk(nodes, victim, work):
    victim.rule(**nodes.chance.choice(({"ops": SYNC}, {"ops": WRITE}, {"ops": WRITE, "kind": TORN})))
    work()


@fault
def power_cut(nodes, victim, work):
    victim.end(Node.cut)
    work()


@fault
def power_cut_and_pause(nodes, victim, work):
    """The newest writes are on two servers: one loses power, the other stands still."""
    late, paused = nodes.chance.sample(nodes.but(victim), 2)
    partition(nodes, late, work)
    victim.end(Node.cut)
    paused.signal(signal.SIGSTOP)
    nodes.network.heal()
    victim.start()
    work()


@fault
def blackout(nodes, victim, work):
    for node in nodes:
        node.is_down = True
        node.put(2, 1)  # all at once
    for node in nodes:
        node.end(Node.cut)


@fault
def rolling_restart(nodes, victim, work):
    for node in nodes:
        node.end(Node.stop)
        nodes.heal()


@fault
def step_down(nodes, victim, work):
    for stream in nodes.ask("STREAM.NAMES")["streams"]:
        nodes.ask(f"STREAM.LEADER.STEPDOWN.{stream}")


@fault
def wiped_store(nodes, victim, work):
    kill(nodes, victim, work)
    shutil.rmtree(f"{victim.dir}/store")


@fault
def member_change(nodes, victim, work):
    """A stream gets other replicas, and then three again; each time a server is killed meanwhile."""
    stream = nodes.chance.choice(nodes.ask("STREAM.NAMES")["streams"])
    config = nodes.ask(f"STREAM.INFO.{stream}")["config"]
    for replicas in (nodes.chance.choice([n for n in (1, 2, 5) if n <= len(nodes)]), 3):
        nodes.ask(f"STREAM.UPDATE.{stream}", {**config, "num_replicas": replicas})
        nodes.chance.choice(nodes).end(Node.kill)
        nodes.heal()
        nodes.group(stream)
        work()
