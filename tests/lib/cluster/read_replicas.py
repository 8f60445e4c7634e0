"""A bucket with a read replica in another region."""

from lib.cluster.failover import metric
from lib.cluster.rig import ask
from lib.server import until

KEY = "holdwater.read_replicas"
IN_WEST = {"metadata": {KEY: "west"}, "allow_direct": True}
BUCKET = {"subjects": ["$KV.B.>"], "max_msgs_per_subject": 5, "allow_rollup_hdrs": True, "discard": "new", **IN_WEST}


def until_read_replica(wire, name, wanted):
    info = ask(wire, f"STREAM.INFO.{name}", wanted=lambda info: any(map(wanted, info.get("cluster", {}).get("read_replicas", []))))
    return info["cluster"]["read_replicas"][0].get("name")


def until_current(wire, name):
    """Returns the name of its server."""
    return until_read_replica(wire, name, lambda one: one["current"] and one["lag"] == 0)


def get(wire, stream, subject):
    return wire.request(f"$JS.API.DIRECT.GET.{stream}.{subject}", "")


def until_cut_off(regions, count):
    until(lambda: sum(metric(one, "holdwater_read_replicas_leaderless", "")[0] for one in regions["west"]) == count, "the cut")
    for server in regions["west"]:
        until(lambda server=server: metric(server, "holdwater_region_servers_online", 'peer_cluster="east"') == [0], "the cut")
