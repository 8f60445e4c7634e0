"""Reads the monitoring pages and metrics of members."""

import urllib.request

from lib.cluster.rig import ask


def view(member, query=""):
    return member.get("/clusterz" + query)["cluster"]


def metrics(member, query=""):
    with urllib.request.urlopen(member.monitor + "/metrics" + query) as page:
        return page.read().decode()


def groups(wire):
    return {info["config"]["name"]: info for info in ask(wire, "STREAM.LIST", wanted=lambda got: got.get("streams") and not got.get("missing"))["streams"]}


def make_stream(wire, name="S", **config):
    config = {"name": name, "subjects": [name.lower()], "num_replicas": 3, **config}
    return ask(wire, f"STREAM.CREATE.{name}", config)


def gauges(member):
    with urllib.request.urlopen(member.monitor + "/metrics") as page:
        lines = [line for line in page.read().decode().splitlines() if line.startswith("holdwater_cluster_")]
    return {line.split("{")[0].removeprefix("holdwater_cluster_"): float(line.split()[-1]) for line in lines}
