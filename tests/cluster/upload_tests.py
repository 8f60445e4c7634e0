"""Uploads of objects that break off, in a replicated bucket."""

import json

from lib.cluster.replicas import lead_from
from lib.cluster.rig import ask, healthy_cluster, store
from lib.server import until
from run import test


@test(only_ours=True)
def every_leader_refuses_an_upload_whose_first_pieces_were_swept(context):
    room = 'max_mem: 100MB, max_file: 1GB, upload_timeout: "1s"'
    with healthy_cluster(context.binary, room=room) as cluster, cluster["n1"].wire() as wire:
        ask(wire, "STREAM.CREATE.OBJ_b", {"name": "OBJ_b", "subjects": ["$O.b.>"], "num_replicas": 3})
        store(wire, "$O.b.C.slow", "x" * 100, {"Nats-Msg-Id": "x"})
        until(lambda: ask(wire, "STREAM.INFO.OBJ_b")["state"]["messages"] == 0, "the piece is removed")
        store(wire, "$O.b.C.slow", "y" * 100, {"Nats-Msg-Id": "y"})

        def error_code():
            answer = wire.request("$O.b.M.bg==", '{"nuid":"slow","chunks":2,"size":200}', timeout=1)
            return answer and answer.data and json.loads(answer.data)["error"]["err_code"]

        for name in ("n1", "n2", "n3"):
            lead_from(wire, "OBJ_b", name)
            assert until(error_code, "an answer") == 19130


@test(only_ours=True)
def an_upload_that_ignores_the_acks_of_its_pieces_replaces_no_whole_object(context):
    def describe(wire, nuid, chunks, size):
        about = json.dumps({"name": "f", "bucket": "b", "nuid": nuid, "chunks": chunks, "size": size})
        return json.loads(wire.request("$O.b.M.Zg==", about, {"Nats-Rollup": "sub"}).data)

    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        for waits in True, False:
            config = {"name": "OBJ_b", "subjects": ["$O.b.>"], "num_replicas": 3, "allow_rollup_hdrs": True}
            ask(wire, "STREAM.CREATE.OBJ_b", config | {"discard": "new", "max_bytes": 4000})
            store(wire, "$O.b.C.whole", "whole")
            assert describe(wire, "whole", 1, 5)["seq"] == 2
            for _ in range(6):
                (wire.request if waits else wire.pub)("$O.b.C.short", "x" * 1000)
            assert describe(wire, "short", 6, 6000)["error"]["err_code"] == 19130
            assert ask(wire, "STREAM.MSG.GET.OBJ_b", {"last_by_subj": "$O.b.M.Zg=="})["message"]["seq"] == 2
            ask(wire, "STREAM.DELETE.OBJ_b")
