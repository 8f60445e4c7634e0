"""Writes whose calls are delayed, whose leader goes, that are repeated, and whose server dies."""

import contextlib
import hashlib
import http.client
import itertools
import json
import os
import signal
import uuid
from concurrent.futures import ThreadPoolExecutor

from lib.cluster.rig import ask, store
from lib.s3.access import b64
from lib.s3.deployments import ACCOUNTS, MIB
from lib.s3.failover import ABSENT, succeed, with_stalls
from lib.s3.objects import CHUNK, etag, make_bucket, until_chunks
from lib.server import HANG_S, until
from lib.wire import Msg
from model import Content, Register, now
from run import test

TAGS = b"<Tagging><TagSet><Tag><Key>k</Key><Value>tagged</Value></Tag></TagSet></Tagging>"


def begin_upload(servers, key, at):
    return f"/one/{key}?uploadId={servers.client(at).create_multipart_upload(Bucket='one', Key=key)['UploadId']}"


def completion(parts):
    items = (f"<Part><PartNumber>{number}</PartNumber><ETag>{tag}</ETag></Part>" for number, tag in parts.items())
    return f"<CompleteMultipartUpload>{''.join(items)}</CompleteMultipartUpload>".encode()


def prepare_commits(servers, at):
    """Requests that take one call and store one description each, by their keys."""
    upload = begin_upload(servers, "complete", at)
    succeed(servers, "PUT", f"{upload}&partNumber=1", b"mine", at=at)
    for key in "replace", "delete", "delete-if", "batch", "tags":
        succeed(servers, "PUT", f"/one/{key}", b"first", at=at)
    batch, unchanged = b"<Delete><Object><Key>batch</Key></Object></Delete>", {"If-Match": etag(b"first")}
    return {
        "put": ("PUT", "/one/put", b"mine", {}),
        "lock": ("PUT", "/one/lock", b"mine", ABSENT),
        "replace": ("PUT", "/one/replace", b"mine", unchanged),
        "delete": ("DELETE", "/one/delete", b"", {}),
        "delete-if": ("DELETE", "/one/delete-if", b"", unchanged),
        "batch": ("POST", "/one?delete", batch, {"Content-MD5": b64(hashlib.md5(batch).digest())}),
        "tags": ("PUT", "/one/tags?tagging", TAGS, {}),
        "complete": ("POST", upload, completion({1: etag(b"mine")}), ABSENT),
    }


def last_seq(servers, at):
    return servers.stream_info("one", at)["state"]["last_seq"]


def move_leader(servers, to):
    def has_moved():
        if servers[servers.leader("one", to)] is servers[to]:
            return True
        with servers.wire(to) as wire:
            wire.api("STREAM.LEADER.STEPDOWN.OBJ_one", {"placement": {"preferred": servers[to].name}})

    until(has_moved, "the leader")


@contextlib.contextmanager
def begun(servers, at, target, body, sent):
    """A PUT of which so many bytes are sent. Yields a function that sends the rest and returns the status."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", servers[at].s3_port, timeout=HANG_S)) as connection:
        headers = servers.signed_headers("PUT", target, body, None, at) | {"Content-Length": len(body)}
        connection.request("PUT", target, body[:sent], headers)
        yield lambda: connection.send(body[sent:]) or connection.getresponse().status


@test(servers=(3,))
def a_write_takes_no_effect_after_its_error(context):
    with with_stalls(context) as (servers, stalled), ThreadPoolExecutor(16) as pool:
        at = make_bucket(servers, "one")
        aborted, growing = (begin_upload(servers, key, at) for key in ("aborted", "growing"))
        requests = [*prepare_commits(servers, at).values(), ("DELETE", aborted), ("POST", "/one/new?uploads")]
        requests += [("PUT", f"{growing}&partNumber=1", b"part"), ("PUT", "/one/copy", b"", {"x-amz-copy-source": "one/tags"})]
        with stalled([(at, at + 1), (at + 1, at), (at, at + 2), (at + 2, at)]):
            for response in pool.map(lambda request: servers.request(*request, at=at), requests):
                assert response.code in ("InternalError", "SlowDown"), response
            for key in "put", "delete":
                succeed(servers, "PUT", f"/one/{key}", b"newest", at=at + 1)
            before = last_seq(servers, at + 1)
        # This call follows the delayed ones.
        until(lambda: servers.request("DELETE", "/one/none", at=at).status == 204, "the links")
        succeed(servers, "GET", aborted, at=at)
        assert last_seq(servers, at + 1) == before
        assert [succeed(servers, "GET", f"/one/{key}").body for key in ("put", "delete")] == [b"newest"] * 2


@test(servers=(3,))
def a_commit_whose_answer_dies_with_the_leader_succeeds_once(context):
    with with_stalls(context) as (servers, stalled), ThreadPoolExecutor(16) as pool:
        at = make_bucket(servers, "one")
        leader, commits = at - 1, prepare_commits(servers, at)
        with servers.wire(leader) as wire:
            watcher = {"deliver_subject": "seen", "deliver_policy": "new", "filter_subject": "$O.one.M.>", "ack_policy": "none"}
            wire.sub("seen")
            ask(wire, "CONSUMER.CREATE.OBJ_one", {"stream_name": "OBJ_one", "config": watcher})
            with stalled([(leader, at)], only_lanes=True):
                answers = [pool.submit(succeed, servers, *request, at=at) for request in commits.values()]
                assert {json.loads(wire.take(lambda op: isinstance(op, Msg)).data)["name"] for _ in commits} == set(commits)
                list(pool.map(lambda key: succeed(servers, "PUT", f"/one/{key}", b"newest", at=leader), set(commits) - {"lock"}))
                before = last_seq(servers, leader)
                assert not any(answer.done() for answer in answers)
                servers[leader].kill()
                for answer in answers:
                    answer.result()
        assert last_seq(servers, at) == before


@test()
def a_retry_is_recognised_by_its_id_and_nothing_else_is(context):
    with context.start(conf=ACCOUNTS.replace("users: [", "users: [{user: other, password: secret}, ", 1)) as servers:
        at, large = make_bucket(servers, "one"), os.urandom(3 * CHUNK)
        commits = prepare_commits(servers, at) | {
            "large": ("PUT", "/one/large", large, ABSENT),
            "copy": ("PUT", "/one/copy", b"", ABSENT | {"x-amz-copy-source": "one/large"}),
        }
        names = itertools.cycle(("amz-sdk-invocation-id", "Idempotency-Key"))
        commits = {key: (*request[:3], request[3] | {next(names): str(uuid.uuid4())}) for key, request in commits.items()}
        for request in commits.values():
            succeed(servers, *request, at=at)
        abort = ("DELETE", begin_upload(servers, "aborted", at), b"", {next(names): str(uuid.uuid4())})
        succeed(servers, *abort)
        assert servers.request(*abort[:2]).code == "NoSuchUpload"
        overwritten = set(commits) - {"lock", "large"}
        for key in overwritten:
            succeed(servers, "PUT", f"/one/{key}", b"newest")

        for end in "kill", "stop":  # from the log, and from a checkpoint
            for member in servers:
                getattr(member, end)()
            for member in servers:
                member.start()
            servers.until_ready()
            for request in *commits.values(), abort:
                succeed(servers, *request, at=at + 1)
            assert {succeed(servers, "GET", f"/one/{key}").body for key in overwritten} == {b"newest"}
        assert b"tagged" not in succeed(servers, "GET", "/one/tags?tagging").body
        until_chunks(servers, "one", 3, *[1] * (len(commits) - 1))
        assert succeed(servers, "GET", "/one/large").body == large

        for method, target, body, headers in commits["lock"], commits["large"]:
            assert servers.request(method, target, body + b"!", headers).status == 412
        method, target, body, headers = commits["lock"]
        assert servers.request(method, target, body, headers, key="other", secret="secret").status == 412
        assert servers.request(method, target, body, headers | {"x-amz-meta-owner": "other"}).status == 412
        assert servers.request(method, target, body, headers | {"amz-sdk-invocation-id": str(uuid.uuid4())}).status == 412
        for target, more in ("/one/no-id", {}), ("/one/short-id", {"Idempotency-Key": "1"}):
            signed = servers.signed_headers("PUT", target, body, ABSENT | more)
            assert [servers.request("PUT", target, body, signed, key=None).status for _ in range(2)] == [200, 412]


@test(servers=(3,))
def puts_and_parts_at_full_speed_outlast_their_leader(context):
    data = os.urandom(6 * MIB)
    with context.start(conf=ACCOUNTS + 'lame_duck_grace_period: "1s"\n', s3='stall_timeout: "10m"') as servers, ThreadPoolExecutor() as pool:
        make_bucket(servers, "one")
        for fault in "step down", "step down here", signal.SIGTERM, signal.SIGUSR2, signal.SIGKILL:
            leader = servers.leader("one")
            at = leader + (fault != "step down here")
            uploads = {key: begin_upload(servers, key, at) for key in ("placed", "staged", "idle")}
            succeed(servers, "PUT", f"{uploads['staged']}&partNumber=1", b"replaced", at=at)
            targets = ["/one/put", *(f"{upload}&partNumber=1" for upload in uploads.values())]
            with contextlib.ExitStack() as stack:
                before = last_seq(servers, at)
                *busy, idle = [stack.enter_context(begun(servers, at, target, data, MIB)) for target in targets]
                until(lambda at=at, before=before: last_seq(servers, at) >= before + 4 * MIB // CHUNK, "the first chunks")
                statuses = [pool.submit(finish) for finish in busy]
                until(lambda at=at, before=before: last_seq(servers, at) > before + 4 * MIB // CHUNK, "more chunks")
                if isinstance(fault, str):
                    move_leader(servers, leader + 2)
                else:
                    servers[leader].signal(fault)
                    servers[leader].process.wait(HANG_S)
                assert [*(status.result() for status in statuses), idle()] == [200] * 4, fault
            for upload in uploads.values():
                succeed(servers, "POST", upload, completion({1: etag(data)}), at=at)
            for key in "put", *uploads:
                assert succeed(servers, "GET", f"/one/{key}", at=at).body == data, (fault, key)
            if fault in (signal.SIGTERM, signal.SIGUSR2):
                servers[leader].start()
                servers.until_ready()


@test(servers=(3,))
def only_the_chunks_of_a_dead_server_are_removed(context):
    """The server that dies leads the bucket "one", and not the bucket "two"."""
    data, buckets = os.urandom(3 * MIB), ("one", "two")
    with context.start(s3='stall_timeout: "10m"') as servers, contextlib.ExitStack() as stack:
        make_bucket(servers, "one", max_bytes=5 * MIB)
        dying = make_bucket(servers, "two")
        move_leader(servers, dying)
        servers.members = [servers[dying + step] for step in (1, 2, 0)]
        slow = [stack.enter_context(begun(servers, 0, f"/{bucket}/slow", data[: MIB + 1], MIB)) for bucket in buckets]
        for bucket in buckets:
            with servers.wire() as wire:
                store(wire, f"$O.{bucket}.C.{'N' * 22}", b"of a NATS client")
            stack.enter_context(begun(servers, 2, f"/{bucket}/key", data, 2 * MIB))
            until_chunks(servers, bucket, 1, 8, 16)
        servers[2].kill()
        servers.leader("one")
        succeed(servers, "PUT", "/one/key", data)
        until_chunks(servers, "one", 1, 8, 24)
        until_chunks(servers, "two", 1, 8)
        assert [finish() for finish in slow] == [200, 200]


@test(servers=(3,))
def a_new_leader_frees_deleted_and_replaced_objects_before_it_refuses_a_part(context):
    data = os.urandom(MIB)
    with context.start() as servers:
        at = make_bucket(servers, "one", max_bytes=3 * MIB)
        for key in "deleted", "replaced":
            upload = begin_upload(servers, key, at)
            succeed(servers, "PUT", f"{upload}&partNumber=1", data)
            succeed(servers, "POST", upload, completion({1: etag(data)}))
        move_leader(servers, at)
        succeed(servers, "DELETE", "/one/deleted")
        succeed(servers, "PUT", "/one/replaced", b"small")
        move_leader(servers, at + 1)
        succeed(servers, "PUT", f"{begin_upload(servers, 'next', at)}&partNumber=1", data * 2)
        until_chunks(servers, "one", 1, 16)


@test(servers=(1,))
def the_model_rejects_a_write_that_appears_after_its_answer(context):
    for is_answered in False, True:
        register, content = Register("key"), Content.of(("late", 4))
        write = register.begin(content)
        if is_answered:
            write.answer()
        assert write in register.possible(now())
        register.saw_absent(now())
        assert (write in register.possible(now())) != is_answered
