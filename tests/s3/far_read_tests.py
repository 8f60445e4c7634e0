"""S3 in a region that has a read replica of the bucket."""

import os
import types

from deployments import MIB, Servers
from regions import SuperCluster
from rig import ask, hold_port
from run import test
from server import until


@test(servers=(3,))
def a_read_replica_sends_the_data_and_answers_alone_when_cut_off(context):
    ours = types.SimpleNamespace(binary=context.binary, is_ours=True)
    regions = SuperCluster(ours, {"east": 1, "west": 2}, rtt_s=0.02, jetstream=True)
    for member in regions:
        member.held.append(hold_port())
        member.s3_port = member.held[-1].getsockname()[1]
        member.more += f's3 {{ listen: "127.0.0.1:{member.s3_port}" }}\n'
    servers, objects = Servers(regions), {"large": os.urandom(3 * MIB), "small": os.urandom(MIB - 1), "byte": b"x", "empty": b""}

    def request(at, method, target, body=b"", headers=None):
        return servers.patient_request(method, f"/near{target}", body, headers, at=at, key=None)

    def read_everything():
        for at in (1, 2):
            listing = request(at, "GET", "?list-type=2").body
            for name, data in objects.items():
                assert request(at, "GET", f"/{name}").body == data and f"<Key>{name}</Key>".encode() in listing
            assert request(at, "GET", "/large", headers={"Range": "bytes=131071-131073"}).body == objects["large"][131071:131074]
            assert [request(at, "HEAD", target).status for target in ("", "/large", "/deleted")] == [200, 200, 404]

    with regions, regions["east"][0].wire() as wire:
        assert request(0, "PUT", "").status == 200
        config = ask(wire, "STREAM.INFO.OBJ_near")["config"]
        config["metadata"]["holdwater.read_replicas"] = "west"
        ask(wire, "STREAM.UPDATE.OBJ_near", config)
        for name, data in {**objects, "deleted": b"gone"}.items():
            assert request(0, "PUT", f"/{name}", data).status == 200
            assert request(2, "GET", f"/{name}").body == data
        assert request(1, "DELETE", "/deleted").status == 204
        ask(wire, "STREAM.INFO.OBJ_near", wanted=lambda info: "cluster" in info and info["cluster"]["read_replicas"][0]["lag"] == 0)

        before = regions.line("east", "west").carried
        read_everything()
        assert regions.line("east", "west").carried - before < MIB

        regions.cut("west")
        read_everything()
        assert servers.request("PUT", "/near/refused", b"x", at=1, key=None).status == 503
        assert request(0, "PUT", "/byte", b"y").status == 200
        regions.heal()
        until(lambda: request(1, "GET", "/byte").body == b"y", "the newer object")
