"""Several clusters of a super-cluster are leafnodes of one hub."""

import contextlib

from lib.cluster.commands import genuine, leafnodes
from lib.cluster.regions import SuperCluster
from lib.cluster.rig import ACCOUNTS, hold_port
from lib.server import Server, until
from lib.wire import Wire
from run import test

RENAMED = "connecting again under a shared name"


@contextlib.contextmanager
def behind_hub(context, hub_binary, dialing):
    regions = SuperCluster(context, {"east": 2, "west": 2}, jetstream=True)
    regions.server("west-2").store = str  # no JetStream
    with hold_port() as held:
        listener, remote = leafnodes(held.getsockname()[1])
        for server in regions:
            server.more += remote if server.region in dialing else ""
        with Server(hub_binary, ACCOUNTS + listener, jetstream=False, monitor=True) as hub, regions:
            yield hub, regions


def check_each_message_comes_once(hub, servers):
    with contextlib.ExitStack() as stack:
        center, *wires = (stack.enter_context(Wire(server.port)) for server in (hub, *servers))

        def take(wire, subject, **options):
            return wire.take(lambda op: getattr(op, "subject", None) == subject, **options)

        def until_passed(sender, receiver, subject):
            receiver.sub(subject)
            until(lambda: sender.pub(subject, "") or take(receiver, subject, timeout=0.2), subject)

        def pass_all_links(name):
            """What was sent before has then arrived, by either way."""
            pairs = [(wire, center) for wire in wires] + [(a, b) for a in (center, *wires) for b in wires]
            for at, pair in enumerate(pairs):
                until_passed(*pair, f"{name}.{at}")

        for wire in center, *wires:
            wire.sub("news")
        pass_all_links("before")
        for at, wire in enumerate((center, *wires)):
            wire.pub("news", str(at))
        pass_all_links("after")
        for wire in center, *wires:
            wire.flush()
            heard = iter(lambda wire=wire: take(wire, "news", timeout=0.01), None)
            assert sorted(int(message.data) for message in heard) == list(range(len(wires) + 1))


def check_regions_share(context, hub_binary):
    with behind_hub(context, hub_binary, ("east", "west")) as (hub, regions):
        for server in regions:
            server.until_logged(RENAMED)
        check_each_message_comes_once(hub, regions)
        for server in regions["west"]:
            server.stop(), server.start()
            until(lambda server=server: server.log_text().count(RENAMED) == 2, "the shared name after a restart")
        check_each_message_comes_once(hub, regions)


@test(only_ours=True)
def two_regions_are_one_cluster_for_a_hub_of_nats_server(context):
    check_regions_share(context, genuine(context))


@test(only_ours=True)
def two_regions_are_one_cluster_for_a_hub_of_ours(context):
    check_regions_share(context, context.binary)


@test(only_ours=True)
def the_only_region_that_dials_a_hub_keeps_its_name(context):
    with behind_hub(context, genuine(context), ("east",)) as (hub, regions):
        until(lambda: str(hub.get("/leafz?subs=1")).count("$LDS.HW.") == 2, "both markers")
        check_each_message_comes_once(hub, regions["east"])
        assert not any(RENAMED in server.log_text() for server in regions)
