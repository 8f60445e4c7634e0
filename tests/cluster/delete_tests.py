"""A deleted stream keeps its name and subjects while a server that is cut off may serve it."""

import signal

from lib.cluster.replicas import configure, create_filled, lead_catalog_from
from lib.cluster.rig import ask, healthy_cluster, store
from lib.cluster.streams import delete
from run import test


def assert_taken(wire, verb, config):
    def is_decided(answer):
        return "error" not in answer or "deleted" in answer["error"]["description"]

    error = ask(wire, f"STREAM.{verb}.{config['name']}", config, is_decided)["error"]
    assert error["err_code"] == 10008, error
    assert 'send {"peer":"n3"} to $JS.API.STREAM.PEER.REMOVE.S' in error["description"], error


@test(only_ours=True)
def a_deleted_stream_keeps_its_name_until_its_silent_server_is_given_up_or_back(context):
    with healthy_cluster(context.binary) as cluster:
        n1, n2, n3 = cluster
        lead_catalog_from(n1)
        with n1.wire() as wire:
            for name, replicas, tags in (("S", 1, ["on:n3"]), ("LATE", 1, ["on:n3"]), ("ALL", 3, [])):
                create_filled(wire, name, replicas, tags)
        n3.signal(signal.SIGSTOP)
        try:
            with n1.wire() as wire:
                for name in ("S", "LATE", "ALL"):
                    delete(wire, name)
                configure(wire, "CREATE", "ALL", 1, ["on:n1"])  # one replica of three serves no writes
                assert_taken(wire, "UPDATE", {"name": "ALL", "subjects": ["S"]})
            for member in (n1, n2):
                member.stop()
                member.start()
            with n2.wire() as wire:
                assert_taken(wire, "CREATE", {"name": "S", "subjects": ["other"]})
                ask(wire, "STREAM.PEER.REMOVE.S", {"peer": "n3"})
                configure(wire, "CREATE", "S", 1, ["on:n1"])
        finally:
            n3.signal(signal.SIGCONT)
        with n2.wire() as wire:
            configure(wire, "CREATE", "LATE", 1)
            assert store(wire, "LATE", "new")["seq"] == store(wire, "S", "new")["seq"] == 1
