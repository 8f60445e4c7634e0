"""S3 in a region that has a read replica of the bucket."""

import os
import types

from lib.cluster.regions import SuperCluster
from lib.cluster.rig import ask, hold_port
from lib.s3.deployments import MIB, Servers
from lib.server import until
from run import test


def two_regions(context):
    ours = types.SimpleNamespace(binary=context.binary, is_ours=True)
    regions = SuperCluster(ours, {"east": 1, "west": 2}, rtt_s=0.02, jetstream=True)
    for member in regions:
        member.held.append(hold_port())
        member.s3_port = member.held[-1].getsockname()[1]
        member.more += f's3 {{ listen: "127.0.0.1:{member.s3_port}" }}\n'
    return regions


def add_read_replica(wire):
    config = ask(wire, "STREAM.INFO.OBJ_near")["config"]
    config["metadata"]["holdwater.read_replicas"] = "west"
    ask(wire, "STREAM.UPDATE.OBJ_near", config)


def until_current(wire):
    def is_current(info):
        return any(one["current"] and one["lag"] == 0 for one in info.get("cluster", {}).get("read_replicas", []))

    ask(wire, "STREAM.INFO.OBJ_near", wanted=is_current)


@test(servers=(3,))
def a_read_replica_sends_the_data_and_answers_alone_when_cut_off(context):
    regions = two_regions(context)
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
        add_read_replica(wire)
        for name, data in {**objects, "deleted": b"gone"}.items():
            assert request(0, "PUT", f"/{name}", data).status == 200
            assert request(2, "GET", f"/{name}").body == data
        assert request(1, "DELETE", "/deleted").status == 204
        until_current(wire)

        before = regions.line("east", "west").carried
        read_everything()
        assert regions.line("east", "west").carried - before < MIB

        regions.cut("west")
        read_everything()
        assert servers.request("PUT", "/near/refused", b"x", at=1, key=None).status == 503
        assert request(0, "PUT", "/byte", b"y").status == 200
        regions.heal()
        until(lambda: request(1, "GET", "/byte").body == b"y", "the newer object")


@test(servers=(3,))
def a_cut_off_region_reads_and_lists_noncurrent_versions(context):
    regions = two_regions(context)
    servers, versions = Servers(regions), {}

    def request(at, method, target, body=b""):
        return servers.patient_request(method, f"/near{target}", body, at=at, key=None)

    def put(name, data):
        target = f"/{name}?versionId={request(0, 'PUT', f'/{name}', data).headers.get('x-amz-version-id', 'null')}"
        versions[target] = data
        return target

    with regions, regions["east"][0].wire() as wire:
        assert request(0, "PUT", "").status == 200
        put("kept", b"before versioning")
        assert request(0, "PUT", "?versioning", b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>").status == 200
        put("kept", os.urandom(2 * MIB))
        add_read_replica(wire)
        until_current(wire)

        for name in "first", "second":  # the second cut shows what changed after the first listing
            put(name, b"hidden by a marker")
            marker = request(0, "DELETE", f"/{name}").headers["x-amz-version-id"]
            removed = put("kept", b"removed")
            put("kept", name.encode())
            assert request(0, "DELETE", removed).status == 204
            del versions[removed]
            listings = {query: request(0, "GET", query).body for query in ("?versions", "?versions&prefix=k&max-keys=2", "?list-type=2")}
            assert all(f"<VersionId>{target.partition('=')[2]}<".encode() in listings["?versions"] for target in versions)
            until_current(wire)

            regions.cut("west")
            for at in 1, 2:
                for target, data in versions.items():
                    assert request(at, "GET", target).body == data, target
                    assert request(at, "HEAD", target).headers["Content-Length"] == str(len(data))
                assert {query: request(at, "GET", query).body for query in listings} == listings
                codes = [request(at, "GET", target).code for target in (removed, f"/{name}", f"/{name}?versionId={marker}")]
                assert codes == ["NoSuchVersion", "NoSuchKey", "MethodNotAllowed"]
            regions.heal()
