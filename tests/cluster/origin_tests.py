"""Replicated mirrors and sources whose replicated origin is restored from an earlier backup."""

import archive
from rig import ask, healthy_cluster
from run import test
from source_tests import fill, make, until_copied


@test(only_ours=True)
def replicated_copies_notice_that_their_origin_went_back(context):
    def is_stopped(info):
        return "create it again" in info.get("mirror", {}).get("error", {}).get("description", "")

    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        make(wire, "O", subjects=["o"])
        make(wire, "M", mirror={"name": "O"})
        make(wire, "S", sources=[{"name": "O"}])
        fill(wire, "o", 0, 10)
        response, whole, _ = archive.snapshot(wire, "O")
        fill(wire, "o", 10, 20)
        until_copied(wire, "M", 20), until_copied(wire, "S", 20)
        ask(wire, "STREAM.DELETE.O")
        assert "error" not in archive.restore(wire, "O", whole, response["config"], response["state"])
        for end in (35, 40):
            fill(wire, "o", 20, end)
            until_copied(wire, "S", end)
            ask(wire, "STREAM.INFO.M", wanted=is_stopped)
            until_copied(wire, "M", 20)
            ask(wire, "STREAM.LEADER.STEPDOWN.M"), ask(wire, "STREAM.LEADER.STEPDOWN.S")
