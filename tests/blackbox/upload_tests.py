"""Uploads of objects that break off."""

from lib.server import Server, until
from lib.wire import Wire
from run import test


@test()
def pieces_that_no_object_names_go_after_the_upload_timeout(context):
    timeout = 'upload_timeout: "1s"\n'
    with Server(context.binary, jetstream=timeout) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.OBJ_b", {"name": "OBJ_b", "subjects": ["$O.b.>"]})
        wire.request("$O.b.M.bg==", '{"name":"n","nuid":"named"}')
        wire.request("$O.b.C.named", "x")
        wire.request("$O.b.C.broken", "x")

        def subjects():
            return wire.api("STREAM.INFO.OBJ_b", {"subjects_filter": ">"})["state"]["subjects"]

        until(lambda: "$O.b.C.broken" not in subjects(), "the piece is removed")
        assert sorted(subjects()) == ["$O.b.C.named", "$O.b.M.bg=="]
        wire.request("$O.b.C.broken", "y")
        late = wire.request("$O.b.M.bg==", '{"name":"n","nuid":"broken","chunks":2,"size":2}')
        assert b'"err_code":19130' in late.data, late.data
