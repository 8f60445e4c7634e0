"""Options of leafnode links: compression at a reload, isolation, the time for the first INFO."""

from lib.blackbox.leafnodes import hub_block, is_message, listen, node, port_of, remote_block
from lib.blackbox.reloads import reload
from lib.server import HANG_S, free_port, until
from lib.wire import Wire
from run import test


def links(server):
    return server.get("/leafz")["leafs"]


def until_wanted(server, subject):
    until(lambda: any(subject in each.get("subscriptions_list", []) for each in server.get("/leafz?subs=1")["leafs"]))


@test()
def a_reload_of_compression_closes_a_link_only_to_begin_or_end_it(context):
    port = free_port()
    with node(context, hub_block(port)) as hub, node(context, remote_block(port)) as leaf:

        def change(server, mode, shown):
            block = hub_block if server is hub else remote_block
            reload(server, f"leafnodes {{ {block(port, f'compression: {mode}')} }}")
            return until(lambda: [each["id"] for each in links(server) if each["compression"].startswith(shown)])

        for server, other in ((hub, leaf), (leaf, hub)):
            with Wire(server.port) as sender, Wire(other.port) as receiver:
                receiver.sub("x"), until_wanted(server, "x")
                link = [links(server)[0]["id"]]
                for mode, shown in (("s2_auto", "s2_"), ("s2_fast", "s2_fast"), ("s2_best", "s2_best")):
                    assert change(server, mode, shown) == link, mode
                    sender.pub("x", mode * 100)
                    assert receiver.take(is_message).data == mode.encode() * 100
        change(hub, "off", "off")
        link = until(lambda: [each["id"] for each in links(leaf) if each["compression"] == "off"])
        assert change(leaf, "s2_better", "off") == link
        change(hub, "accept", "s2_better")


@test()
def isolation_of_leafnodes_covers_the_remotes(context):
    top, below = free_port(), free_port()
    with (
        node(context, hub_block(top)) as hub,
        node(context, remote_block(top) + hub_block(below, "isolate_leafnode_interest: true")) as middle,
        node(context, remote_block(below)) as edge,
        Wire(edge.port) as at_edge,
        Wire(middle.port) as at_middle,
    ):
        until(lambda: len(links(middle)) == 2)
        at_edge.sub("edge"), until_wanted(middle, "edge")
        at_middle.sub("middle"), until_wanted(hub, "middle")
        assert "edge" not in hub.get("/leafz?subs=1")["leafs"][0]["subscriptions_list"]
        assert [each.get("is_isolated") for each in links(middle)] == [True, True]


@test()
def the_time_for_the_first_info_begins_with_the_connect(context):
    with listen() as hub:
        block = 'dial_timeout: "24h"\n' + remote_block(port_of(hub), 'first_info_timeout: "50ms"')
        with node(context, block), hub.accept()[0] as link:
            link.settimeout(HANG_S)
            assert link.recv(1) == b""
