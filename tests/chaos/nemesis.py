"""What happens to the cluster in one round. Each fault gets the nodes, the victim (mostly a
leader), and work(), which returns when every workload has had further acknowledgements: while a
majority is well they must come. The round ends with Nodes.heal."""

import shutil
import signal

from lib.layer import DURABLE, SYNC, TORN, WAIT, WRITE
from lib.server import until
from nodes import Node

FAULTS, LOCAL_FAULTS = {}, []


def fault(function):
    FAULTS[function.__name__.replace("_", " ")] = function
    return function


def local_fault(function):
    """One that harms its victim alone."""
    LOCAL_FAULTS.append(function)
    return fault(function)


def strike(name, nodes, victim, work):
    """Five replicas bear two failures: while a local fault lasts, any such fault hits a second server."""
    if nodes.replicas < 5 or FAULTS[name] not in LOCAL_FAULTS:
        FAULTS[name](nodes, victim, work)
        return
    second, other = nodes.chance.choice(LOCAL_FAULTS), nodes.chance.choice(nodes.but(victim))
    print(f"and {second.__name__}, {other.name}: ", end="", flush=True)
    FAULTS[name](nodes, victim, lambda: second(nodes, other, work))


@local_fault
def kill(nodes, victim, work):
    victim.end(Node.kill)
    work()


@local_fault
def pause(nodes, victim, work):
    victim.signal(signal.SIGSTOP)
    work()


@local_fault
def partition(nodes, victim, work):
    for other in nodes.but(victim):
        nodes.network.part(victim, other)
    work()


@local_fault
def one_way_cut(nodes, victim, work):
    way = nodes.chance.choice((1, -1))
    for other in nodes.but(victim):
        nodes.network.drop(*(victim, other)[::way])
    work()


@fault
def one_link_cut(nodes, victim, work):
    nodes.network.part(victim, nodes.chance.choice(nodes.but(victim)))
    work()


@local_fault
def full_disk(nodes, victim, work):
    victim.full(True)
    until(victim.trouble, "it has used up its spare segments")
    work()


@local_fault
def slow_disk(nodes, victim, work):
    victim.rule(SYNC | DURABLE, kind=WAIT, error=100)
    work()


@local_fault
def hanging_disk(nodes, victim, work):
    victim.rule(SYNC | DURABLE, kind=WAIT, error=15_000)
    work()


@local_fault
def failing_disk(nodes, victim, work):
    victim.rule(**nodes.chance.choice(({"ops": SYNC}, {"ops": WRITE}, {"ops": WRITE, "kind": TORN})))
    work()


@local_fault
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


@local_fault
def wiped_store(nodes, victim, work):
    kill(nodes, victim, work)
    shutil.rmtree(f"{victim.dir}/store")


@fault
def member_change(nodes, victim, work):
    """A stream gets other replicas, and then its own number again; each time a server is killed meanwhile."""
    stream = nodes.chance.choice(nodes.ask("STREAM.NAMES")["streams"])
    config = nodes.ask(f"STREAM.INFO.{stream}")["config"]
    others = [n for n in (1, 2, 3, 5) if n <= len(nodes) and n != nodes.replicas]
    for replicas in (nodes.chance.choice(others), nodes.replicas):
        nodes.ask(f"STREAM.UPDATE.{stream}", {**config, "num_replicas": replicas})
        nodes.chance.choice(nodes).end(Node.kill)
        nodes.heal()
        nodes.group(stream)
        work()
