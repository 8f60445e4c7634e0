"""How requests reach the leader of their bucket: through any server, across changes of the leader,
unseen by NATS clients, and only with the user's permissions."""

import base64
import json
import os
import signal
import threading
import types
from concurrent.futures import ThreadPoolExecutor, wait

from lib import archive
from lib.cluster.regions import SuperCluster
from lib.cluster.rig import ask, hold_port
from lib.s3.deployments import ACCOUNTS, MIB, Servers, error_of, running
from lib.server import until
from lib.wire import Msg
from run import test


def create(servers, bucket, at=0, **config):
    """As a NATS client does it."""
    subjects = [f"$O.{bucket}.C.>", f"$O.{bucket}.M.>"]
    usual = {"subjects": subjects, "num_replicas": len(servers), "discard": "new", "allow_rollup_hdrs": True}
    with servers.wire(at) as wire:
        ask(wire, f"STREAM.CREATE.OBJ_{bucket}", {"name": f"OBJ_{bucket}", **usual, **config})


def step_down(servers, bucket, at):
    before = servers.leader(bucket, at)
    with servers.wire(at) as wire:
        ask(wire, f"STREAM.LEADER.STEPDOWN.OBJ_{bucket}")
    until(lambda: servers.leader(bucket, at) != before, "another leader")


class Writer:
    """Writes new values to one key through one server, and reads each back."""

    def __init__(self, servers, at):
        self.servers, self.at, self.rounds, self.stop = servers, at, 0, threading.Event()

    def run(self):
        stored, possible = None, set()
        while not self.stop.is_set():
            value = os.urandom(8)
            status = self.servers.request("PUT", "/moving/key", value, at=self.at).status
            assert status in (200, 500, 503), status
            if status == 200:
                stored, possible = value, set()
            elif status == 500:
                possible.add(value)
            read = self.servers.request("GET", "/moving/key", at=self.at)
            if stored and read.status != 503:
                assert read.status == 200 and read.body in {stored, *possible}, read
                stored, possible = read.body, set()
                self.rounds += status == 200

    def until_progress(self, job):
        wanted = self.rounds + 3
        until(lambda: job.done() or self.rounds >= wanted, "writes and reads")
        if job.done():
            job.result()


@test(servers=(3,))
def requests_follow_the_leader_and_are_refused_without_a_quorum(context):
    with context.start() as servers, ThreadPoolExecutor() as pool:
        create(servers, "moving")
        at = servers.leader("moving") + 1
        writer = Writer(servers, at)
        job = pool.submit(writer.run)

        def other_leader():
            if servers[servers.leader("moving", at)] is servers[at]:
                step_down(servers, "moving", at)
            return servers[servers.leader("moving", at)]

        try:
            writer.until_progress(job)
            step_down(servers, "moving", at)
            writer.until_progress(job)
            frozen = other_leader()
            frozen.signal(signal.SIGSTOP)
            try:
                writer.until_progress(job)
            finally:
                frozen.signal(signal.SIGCONT)
            servers.until_ready()
            other_leader().kill()
            writer.until_progress(job)
        finally:
            writer.stop.set()
        job.result()

        next(member for member in servers.cluster.running() if member is not servers[at]).kill()
        read = pool.submit(servers.request, "GET", "/moving/key", at=at)
        until(lambda: servers.request("PUT", "/moving/late", b"x", at=at).code == "SlowDown", "a refused write")
        assert (read.result().status, read.result().code) == (503, "SlowDown")


@test()
def any_server_serves_a_new_bucket_and_no_subscriber_hears_of_it(context):
    """The objects together are more than max_pending, and each chunk is more than max_payload."""
    data = os.urandom(6 * MIB)
    with context.start(conf=ACCOUNTS + "max_payload: 16KB\nmax_pending: 8MB\n") as servers:
        for at in range(len(servers)):
            assert servers.request("GET", "/quiet/key", at=at).code == "NoSuchBucket"
            assert servers.request("PUT", "/quiet/key", b"x", at=at).code == "NoSuchBucket"
        create(servers, "quiet")
        for at in range(len(servers)):
            assert servers.request("GET", "/quiet/key", at=at).code == "NoSuchKey"
        away = servers.leader("quiet") + 1
        with servers.wire(away) as near, servers.wire(away - 1) as far, ThreadPoolExecutor() as pool:
            for wire in near, far:
                wire.sub(">")
                wire.flush()

            def round_trip(key):
                assert servers.request("PUT", f"/quiet/{key}", data, at=away).status == 200
                assert servers.request("GET", f"/quiet/{key}", at=away).body == data
                assert servers.request("DELETE", f"/quiet/{key}", at=away).status == 204

            list(pool.map(round_trip, range(6)))
            far.pub("end", "")
            for wire in near, far:
                heard = wire.take(lambda op: isinstance(op, Msg) and ".LEADER_ELECTED." not in op.subject)
                assert heard.subject == "end", heard
        assert not any("Slow Consumer" in member.log_text() for member in servers)


@test(servers=(3,))
def a_server_that_holds_the_level_back_is_named(context):
    servers = context.prepare()
    pinned = servers[1]
    usual = pinned.store
    pinned.store = lambda: usual().replace("store_dir", "max_cluster_level: 8, store_dir")
    with running(servers):
        create(servers, "early")
        for at in range(3):
            refused = servers.request("PUT", "/early/key", b"x", at=at)
            assert refused.status == 501 and b"max_cluster_level, on: n2<" in refused.body, refused
        pinned.store = usual
        pinned.reload()
        for at in range(3):
            until(lambda at=at: servers.request("PUT", "/early/key", b"x", at=at).status == 200, "level 9")


def user(name, *allowed):
    subjects = ", ".join(f'"{subject}"' for subject in allowed)
    return f"{{user: {name}, password: secret, permissions: {{publish: {{allow: [{subjects}]}}}}}}"


@test()
def each_request_needs_its_permission(context):
    only_key = "$O.ours.M." + base64.urlsafe_b64encode(b"key").decode()
    rights = {
        "writer": (("$O.ours.C.>", only_key), {"put", "delete"}),
        "no_chunks": (("$O.ours.M.>",), set()),
        "getter": (("$JS.API.STREAM.MSG.GET.OBJ_ours",), {"get", "list"}),
        "direct": (("$JS.API.DIRECT.GET.OBJ_ours",), {"get", "list"}),
        "consumer": (("$JS.API.CONSUMER.CREATE.OBJ_ours.>",), {"get", "list"}),
        "neighbour": (("$O.others.>", "$JS.API.STREAM.MSG.GET.OBJ_others"), set()),
        "creator": (("$JS.API.STREAM.CREATE.OBJ_fresh",), {"create"}),
        "remover": (("$JS.API.STREAM.DELETE.OBJ_fresh",), {"remove"}),
        "updater": (("$JS.API.STREAM.UPDATE.OBJ_ours",), {"configure"}),
        "namer": (("$JS.API.STREAM.NAMES",), {"names"}),
    }
    requests = {
        "put": ("PUT", "/ours/key"),
        "put another": ("PUT", "/ours/other"),
        "get": ("GET", "/ours/kept"),
        "list": ("GET", "/ours?list-type=2"),
        "delete": ("DELETE", "/ours/key"),
        "create": ("PUT", "/fresh"),
        "remove": ("DELETE", "/fresh"),
        "configure": ("DELETE", "/ours?tagging"),
        "names": ("GET", "/"),
    }
    users = ", ".join(user(name, *allowed) for name, (allowed, _) in rights.items())
    conf = ACCOUNTS.replace("users: [", f"users: [{users}, ", 1).replace(
        "  SYS {", "  PLAIN { users: [{user: plain, password: secret}] }\n  SYS {"
    )
    with context.start(conf=conf) as servers:
        servers.client().create_bucket(Bucket="ours")
        at = servers.leader("ours") + 1
        assert servers.request("PUT", "/ours/kept", b"x", at=at).status == 200
        for name, (_, permitted) in rights.items():
            for what, (method, target) in requests.items():
                response = servers.request(method, target, at=at, key=name, secret="secret")
                assert response.status in ((200, 204) if what in permitted else (403,)), (name, what, response)
        plain = servers.request("GET", "/ours/kept", at=at, key="plain", secret="secret")
        assert plain.status == 501 and b"JetStream is not enabled" in plain.body, plain


@test()
def mirrors_and_backups_carry_unfinished_uploads(context):
    with context.start() as servers, servers.wire() as wire:
        create(servers, "origin")
        client = servers.client(servers.leader("origin") + 1)
        client.put_object(Bucket="origin", Key="key", Body=b"bytes")
        upload = {"Bucket": "origin", "Key": "late"}
        upload["UploadId"] = client.create_multipart_upload(**upload)["UploadId"]
        part = client.upload_part(**upload, PartNumber=1, Body=b"part")
        create(servers, "copy", subjects=None, mirror={"name": "OBJ_origin"})
        last_seq = servers.stream_info("origin")["state"]["last_seq"]
        ask(wire, "STREAM.INFO.OBJ_copy", wanted=lambda info: info.get("state", {}).get("last_seq") == last_seq)
        assert client.get_object(Bucket="copy", Key="key")["Body"].read() == b"bytes"
        assert [one["Key"] for one in client.list_objects_v2(Bucket="copy")["Contents"]] == ["key"]
        assert error_of(client.put_object, Bucket="copy", Key="key", Body=b"") == "AccessDenied"
        ask(wire, "STREAM.DELETE.OBJ_copy")
        response, data, _ = archive.snapshot(wire, "OBJ_origin")
        ask(wire, "STREAM.DELETE.OBJ_origin")
        assert "error" not in archive.restore(wire, "OBJ_origin", data, response["config"], response["state"])
        until(lambda: servers.request("PUT", "/origin/again", b"x").status == 200, "the restored bucket")
        parts = {"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]}
        client.complete_multipart_upload(**upload, MultipartUpload=parts)
        assert servers.request("GET", "/origin/late").body == b"part"


@test(servers=(3,))
def a_far_cluster_serves_the_bucket_and_a_transaction_may_hold_it(context):
    regions = SuperCluster(
        types.SimpleNamespace(binary=context.binary, is_ours=True), {"east": 2, "west": 1}, rtt_s=0.02, jetstream=True
    )
    for member in regions:
        member.held.append(hold_port())
        member.s3_port = member.held[-1].getsockname()[1]
        member.more += f'server_tags: [{member.name}]\ns3 {{ listen: "127.0.0.1:{member.s3_port}" }}\n'
    servers, data = Servers(regions), os.urandom(6 * MIB)

    def request(method, key, body=b""):
        return servers.request(method, f"/far/{key}", body, key=None)

    with regions, regions.server("east-1").wire() as wire, ThreadPoolExecutor(100) as pool:
        far = {"name": "OBJ_far", "subjects": ["$O.far.>"], "allow_rollup_hdrs": True, "placement": {"cluster": "west"}}
        ask(wire, "STREAM.CREATE.OBJ_far", far)
        assert request("PUT", "large", data).status == 200
        assert all(read.body == data for read in pool.map(request, ["GET"] * 2, ["large"] * 2))

        ask(wire, "STREAM.CREATE.DECIDES", {"name": "DECIDES", "placement": {"cluster": "east", "tags": ["east-2"]}})
        ops = [{"stream": "OBJ_far", "subject": "$O.far.x"}, {"stream": "DECIDES", "subject": "DECIDES"}]
        decider, writes = regions.server("east-2"), []

        def is_refusing():
            """Those that come early in the hold wait for its end."""
            writes.append(pool.submit(request, "PUT", len(writes), b"x"))
            wait(writes[-1:], timeout=0.3)
            return any(write.done() and write.result().code == "SlowDown" for write in writes)

        decider.signal(signal.SIGSTOP)
        try:
            wire.pub("$JS.API.HW.TXN", json.dumps({"ops": ops}))
            until(is_refusing, "a refused write")
        finally:
            decider.signal(signal.SIGCONT)
        until(lambda: request("GET", "large").status == 200, "the end of the hold")
        for key, write in enumerate(writes):
            assert (write.result().status, request("GET", key).status) in ((200, 200), (503, 404))
