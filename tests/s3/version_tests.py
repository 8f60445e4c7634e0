"""Versions: by S3 and by NATS clients, and across the events of a cluster's life."""

import base64
import json
import os
import subprocess
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lib.cluster.rig import Cluster
from lib.cluster.stored_keys import until_level
from lib.s3.deployments import ACCOUNTS, MIB, PASSWORD, USER, Context, error_of
from lib.s3.manual import run_script, script_of, text_of
from lib.s3.objects import CHUNK, make_bucket, read, until_chunks
from lib.s3.programs import Programs
from lib.s3.versions import KEY, ONE, history, listed, meta_subject, plain_bucket, put, set_setting, set_versioning, update, versioned_bucket
from lib.server import HANG_S, until
from run import test

VERSIONED = 19131


@test()
def versions_are_kept_read_tagged_copied_and_deleted(context):
    with context.start() as servers:
        s3 = plain_bucket(servers)
        assert put(s3, b"before") is None and "Status" not in s3.get_bucket_versioning(**ONE)
        s3.delete_object(**KEY, VersionId="1" * 16)
        set_versioning(s3)
        assert s3.get_bucket_versioning(**ONE)["Status"] == "Enabled"
        assert s3.head_object(**KEY)["VersionId"] == "null"
        large = os.urandom(MIB + 1)
        first, second = put(s3, large, Metadata={"n": "1"}), put(s3, b"second")
        deleted = s3.delete_object(**KEY)
        marker = deleted["VersionId"]
        assert deleted["DeleteMarker"] and history(s3) == [None, b"second", large, b"before"]
        assert "Contents" not in s3.list_objects_v2(**ONE) and error_of(s3.delete_bucket, **ONE) == "BucketNotEmpty"

        for query, code in ("", "NoSuchKey"), (f"?versionId={marker}", "MethodNotAllowed"):
            got = servers.patient_request("GET", "/one/k" + query)
            assert (got.code, got.headers["x-amz-delete-marker"], got.headers["x-amz-version-id"]) == (code, "true", marker)
        assert error_of(s3.get_object, **KEY, VersionId="1" * 16) == "NoSuchVersion"
        assert error_of(s3.get_object, **ONE, Key="none", VersionId="null") == "NoSuchVersion"
        assert error_of(s3.copy_object, **KEY, CopySource=KEY | {"VersionId": marker}) == "InvalidRequest"
        assert error_of(s3.delete_object, **KEY, IfMatch="*") == "PreconditionFailed"

        tags = [{"Key": "a", "Value": "b"}]
        assert s3.put_object_tagging(**KEY, VersionId=first, Tagging={"TagSet": tags})["VersionId"] == first
        assert [s3.get_object_tagging(**KEY, VersionId=one)["TagSet"] for one in (first, second)] == [tags, []]
        attributes = s3.get_object_attributes(**KEY, VersionId=first, ObjectAttributes=["ObjectSize"])
        assert (attributes["VersionId"], attributes["ObjectSize"]) == (first, len(large))
        assert s3.delete_object(**KEY, VersionId=marker)["DeleteMarker"] and read(s3, "one", "k") == b"second"
        assert "DeleteMarker" not in s3.delete_object(**KEY, VersionId=second)
        head = s3.head_object(**KEY)
        assert (head["VersionId"], head["Metadata"], head["TagCount"]) == (first, {"n": "1"}, 1)

        shared = s3.copy_object(**KEY, CopySource=KEY, MetadataDirective="REPLACE")
        restored = s3.copy_object(**KEY, CopySource=KEY | {"VersionId": "null"})
        upload = KEY | {"UploadId": s3.create_multipart_upload(**KEY)["UploadId"]}
        part = s3.upload_part_copy(**upload, PartNumber=1, CopySource=KEY | {"VersionId": "null"})
        parts = {"Parts": [{"PartNumber": 1, "ETag": part["CopyPartResult"]["ETag"]}]}
        completed = [s3.complete_multipart_upload(**upload, MultipartUpload=parts)["VersionId"] for _ in range(2)]
        assert [one["CopySourceVersionId"] for one in (shared, restored, part)] == [first, "null", "null"]
        assert [one[1] for one in listed(s3)] == [*set(completed), restored["VersionId"], shared["VersionId"], first, "null"]
        for version in first, "null":
            s3.delete_object(**KEY, VersionId=version)
        until_chunks(servers, "one", 1, 1, MIB // CHUNK + 1)
        assert history(s3) == [b"before", b"before", large]

        added = s3.delete_objects(**ONE, Delete={"Objects": [{"Key": "never"}]})["Deleted"][0]
        assert listed(s3)[-1] == ("never", added["DeleteMarkerVersionId"], added["DeleteMarker"])
        s3.delete_objects(**ONE, Delete={"Objects": [{"Key": key, "VersionId": one} for key, one, _ in listed(s3)]})
        until_chunks(servers, "one")
        s3.delete_bucket(**ONE)


@test(servers=(1,))
def suspension_replaces_the_null_version_wherever_it_is(context):
    with context.start() as servers:
        s3 = plain_bucket(servers)
        put(s3, b"old null")
        set_versioning(s3)
        first = put(s3, b"first")
        set_versioning(s3, "Suspended")
        assert [put(s3, body) for body in (b"a", b"b")] == [None, None] and history(s3) == [b"b", b"first"]
        assert s3.delete_object(**KEY)["VersionId"] == "null" and history(s3) == [None, b"first"]
        put(s3, b"null", IfNoneMatch="*")
        set_versioning(s3)
        last = put(s3, b"last")
        assert [one[1] for one in listed(s3)] == [last, "null", first] and history(s3)[1] == b"null"
        assert listed(s3, KeyMarker="k", VersionIdMarker="null") == [("k", first, False)]
        until_chunks(servers, "one", 1, 1, 1)
        for version, rest in (last, [b"null", b"first"]), ("null", [b"first"]), ("null", [b"first"]), (first, []):
            s3.delete_object(**KEY, VersionId=version)
            assert history(s3) == rest


@test(servers=(1,))
def listings_of_versions_go_on_while_their_pages_are_deleted(context):
    with context.start() as servers:
        s3 = versioned_bucket(servers)
        keys = ["a", "a\x01", "a/1", "a/2", "ab", "gone/x", "é"]
        want = [entry for key in keys for entry in reversed([(key, put(s3, b"", key), False) for _ in range(3)])]
        want.insert(15, ("gone/x", s3.delete_object(**ONE, Key="gone/x")["VersionId"], True))
        servers[0].stop()  # then they come from the disk
        servers[0].start()
        assert [one["VersionId"] for one in s3.list_object_versions(**ONE)["Versions"]] == [one[1] for one in want if not one[2]]
        assert listed(s3) == want and listed(s3, Prefix="a/") == want[6:12] and listed(s3, KeyMarker="ab") == want[15:]
        assert listed(s3, Delimiter="/") == [*want[:6], ("a/", None, False), *want[12:15], ("gone/", None, False), *want[19:]]
        assert listed(s3, Prefix="a", Delimiter="e") == want[:15]
        assert error_of(s3.list_object_versions, **ONE, KeyMarker="a", VersionIdMarker="x") == "InvalidArgument"
        for page in s3.get_paginator("list_object_versions").paginate(**ONE, PaginationConfig={"PageSize": 2}):
            for entry in page.get("Versions", []) + page.get("DeleteMarkers", []):
                s3.delete_object(**ONE, Key=entry["Key"], VersionId=entry["VersionId"])
        s3.delete_bucket(**ONE)


@test()
async def puts_and_deletes_of_NATS_clients_become_versions(context):
    with context.start() as servers, Programs(servers) as programs:
        s3 = versioned_bucket(servers)
        large = os.urandom(3 * CHUNK)
        (programs.folder / "k").write_bytes(large)
        async with servers.jetstream(1) as js:
            store = await js.object_store("one")
            await store.put("k", b"python")
            programs.run("nats", "object", "put", "one", "k", "--force", "--no-progress")
            assert (await store.get("k")).data == large and len(await store.list()) == 1
            programs.run("nats", "object", "rm", "one", "k", "--force")
            await store.put("k", b"")
            await store.delete("k")
            assert history(s3) == [None, b"", None, large, b"python"]
            assert [one.deleted for one in await store.list()] == [True]
            for _, version, _ in listed(s3)[:3]:
                s3.delete_object(**KEY, VersionId=version)
            assert (await store.get("k")).data == large

        with servers.wire(2) as wire:

            def publish(subject, info, **headers):
                return json.loads(wire.request(subject, json.dumps(info), headers={"Nats-Rollup": "sub"} | headers).data)

            # A rename by the JavaScript client, which keeps hw_s3 and writes Latin-1.
            stored = wire.api("STREAM.MSG.GET.OBJ_one", {"last_by_subj": meta_subject("k")})["message"]
            info, latin1 = json.loads(base64.b64decode(stored["data"])) | {"name": "é"}, meta_subject("é", "latin-1")
            put(s3, b"by S3", "é")
            assert publish(latin1, info, **{"Nats-Expected-Last-Subject-Sequence": "1"})["error"]["err_code"] == 10071
            assert publish(latin1, info, **{"Nats-Msg-Id": "x"})["seq"] == publish(latin1, info, **{"Nats-Msg-Id": "x"})["seq"]
            assert [wire.api("STREAM.PURGE.OBJ_one", {"filter": meta_subject("k")})["purged"] for _ in range(2)] == [1, 0]
            assert "error" in publish(latin1, info | {"nuid": "missing"})
            assert (history(s3), history(s3, "é")) == ([None, large, b"python"], [large, b"by S3"])

            wire.request("$O.one.C.unfinished", b"x")
            for nuid in info["nuid"], "unfinished":
                assert wire.api("STREAM.PURGE.OBJ_one", {"filter": f"$O.one.C.{nuid}"})["purged"] == 0
            until_chunks(servers, "one", 1, 1, 3)


@test()
def nothing_else_removes_versions(context):
    with context.start() as servers, servers.wire() as wire:
        s3 = versioned_bucket(servers, allow_atomic=True)
        put(s3, b"old"), put(s3, b"new")
        subject, info = meta_subject("k"), json.dumps({"name": "k", "nuid": "n"})
        batch = {"Nats-Batch-Id": "b", "Nats-Batch-Sequence": "1", "Nats-Batch-Commit": "1"}
        publishes = (subject, info, {"Nats-Rollup": "all"}), (subject, "{", None), (subject, info, batch), (subject + "x", info, None)
        for answer in (
            *(wire.api("STREAM.PURGE.OBJ_one", body) for body in (None, {"filter": "$O.one.C.*"}, {"filter": subject, "keep": 1})),
            wire.api("STREAM.MSG.DELETE.OBJ_one", {"seq": 1}),
            wire.api("HW.TXN", {"ops": [{"op": "put", "stream": "OBJ_one", "subject": subject}]}),
            json.loads(wire.request("$O.one.C.x", b"", headers={"Nats-Rollup": "all"}).data),
            *(json.loads(wire.request(to, body, headers=headers).data) for to, body, headers in publishes),
        ):
            assert answer["error"]["err_code"] == VERSIONED, answer
        for change in {"max_age": 10**12}, {"discard": "old", "max_msgs": 1}, {"max_msgs_per_subject": 1}, {"allow_msg_ttl": True}:
            assert "Lifecycle rules" in update(servers, **change)["error"]["description"]
        for value in "", "enabled":
            assert "Enabled or Suspended" in set_setting(servers, "versioning", value)["error"]["description"]
        assert "error" not in update(servers, metadata={})
        for config, code in ({}, "IllegalVersioningConfigurationException"), ({"Status": "Disabled"}, "MalformedXML"):
            assert error_of(s3.put_bucket_versioning, **ONE, VersioningConfiguration=config) == code
        assert history(s3) == [b"new", b"old"]
        make_bucket(servers, "ttl", max_age=10**12)
        assert error_of(s3.put_bucket_versioning, Bucket="ttl", VersioningConfiguration={"Status": "Enabled"}) == "InvalidRequest"


@test(servers=(1,))
def a_policy_for_objects_gives_no_right_to_their_versions(context):
    with context.start() as servers:
        s3 = versioned_bucket(servers)
        old, _ = put(s3, b"secret"), put(s3, b"public")
        actions = ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"]
        for more, statuses in ([], [403] * 3), (["s3:GetObjectVersion", "s3:DeleteObjectVersion"], [200, 200, 204]):
            allowed = {"Effect": "Allow", "Principal": "*", "Action": actions + more, "Resource": "arn:aws:s3:::one/*"}
            s3.put_bucket_policy(**ONE, Policy=json.dumps({"Version": "2012-10-17", "Statement": [allowed]}))
            target = f"/one/k?versionId={old}"
            requests = ("GET", target), ("PUT", "/one/copy", b"", {"x-amz-copy-source": target}), ("DELETE", target)
            assert [servers.request(*request, key=None).status for request in requests] == statuses


@test()
def versions_can_be_deleted_from_a_full_bucket_or_account(context):
    with context.start() as servers:
        s3 = versioned_bucket(servers)
        bodies = [os.urandom(2 * CHUNK) for _ in range(3)]
        ids = [put(s3, body) for body in bodies]
        marker = s3.delete_object(**KEY)["VersionId"]
        assert "error" not in update(servers, max_bytes=servers.stream_info("one")["state"]["bytes"])
        assert error_of(s3.delete_object, **KEY) == error_of(s3.put_object, **KEY) == "InsufficientStorage"
        s3.delete_object(**KEY, VersionId=marker)
        s3.delete_object(**KEY, VersionId=ids[0])
        put(s3, bodies[0][1000:])  # it waits for the sweep
        assert history(s3) == [bodies[0][1000:], bodies[2], bodies[1]]

        assert "error" not in update(servers, max_bytes=-1)
        for member in servers:
            member.stop()
            member.more = member.more.replace("jetstream: enabled", "jetstream: {max_file: 1000}")
        for member in servers:
            member.start()
        servers.until_ready()
        assert s3.delete_object(**KEY)["DeleteMarker"]
        assert error_of(s3.delete_object, **KEY) == "InsufficientStorage"
        for _, version, _ in listed(s3):
            s3.delete_object(**KEY, VersionId=version)
        until_chunks(servers, "one")


@test()
def the_newest_version_can_be_deleted_above_the_limits(context):
    with context.start() as servers:
        s3 = versioned_bucket(servers)
        for limit, value in ("max_bytes", 1000), ("max_msgs", 1):
            bodies = [os.urandom(2000) for _ in range(3)]
            ids = [put(s3, body) for body in bodies] + [s3.delete_object(**KEY)["VersionId"]]
            assert "error" not in update(servers, **{limit: value})
            assert error_of(s3.delete_object, **KEY) == error_of(s3.put_object, **KEY) == "InsufficientStorage"
            while ids:
                s3.delete_object(**KEY, VersionId=ids.pop())
                assert history(s3) == bodies[: len(ids)][::-1]
            until_chunks(servers, "one")
            assert "error" not in update(servers, **{limit: -1})


@test(servers=(3,))
def each_write_is_one_version_over_a_kill_scaling_and_a_restore(context):
    with context.start() as servers, Programs(servers) as programs, ThreadPoolExecutor(4) as pool:
        versioned_bucket(servers)
        leader = servers.leader("one")
        s3, ids = servers.client(leader + 1), {}
        repeated = ("DELETE", "/one/k", b"", {"Idempotency-Key": str(uuid.uuid4())})
        marker = servers.patient_request(*repeated).headers["x-amz-version-id"]
        upload = KEY | {"UploadId": s3.create_multipart_upload(**KEY)["UploadId"]}
        parts = {"Parts": [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}]}

        def write(n):
            if n == 8:
                servers[leader].kill()
                ids[s3.complete_multipart_upload(**upload, MultipartUpload=parts)["VersionId"]] = b"part"
            ids[put(s3, b"%d" % n)] = b"%d" % n

        list(pool.map(write, range(16)))
        assert servers.patient_request(*repeated, at=leader + 2).headers["x-amz-version-id"] == marker
        for version in max(ids), min(ids):
            s3.delete_object(**KEY, VersionId=version)
            del ids[version]
        want = [*(ids[version] for version in sorted(ids, reverse=True)), None]
        assert history(s3) == want and len(want) == 16
        servers[leader].start()
        for replicas in 1, 3:
            servers.until_ready()
            assert "error" not in update(servers, num_replicas=replicas)
            until(lambda n=replicas: sum(one["current"] for one in servers.stream_info("one")["cluster"].get("replicas", [])) == n - 1, "the replicas")
        with servers.wire() as wire:
            until(lambda: wire.api("STREAM.LEADER.STEPDOWN.OBJ_one").get("success"), "a new leader")
        assert history(s3) == want
        programs.run("nats", "stream", "backup", "OBJ_one", "backup", "--no-progress")
        programs.run("nats", "stream", "rm", "OBJ_one", "--force")
        programs.run("nats", "stream", "restore", "backup", "--no-progress")
        servers.until_ready()
        undo = f"-m awscli s3api delete-object --bucket one --key k --version-id {marker}"
        assert json.loads(programs.run(sys.executable, *undo.split()))["DeleteMarker"]
        put(s3, b"restored")
        assert history(s3) == [b"restored", *want[:-1]]


@test(servers=(3,))
def move_carries_versions_over_and_refuses_nats_server(context):
    genuine = Cluster(str(Path(sys.executable).with_name("nats-server")), 0, conf=ACCOUNTS, jetstream=True)
    with Context(context.binary, 1).start() as old, context.start() as new:
        genuine.members["n1"] = type(old[0])(genuine, "n1")

        def move(to):
            source, target = (f"nats://{USER}:{PASSWORD}@{server.client_url}" for server in (old[0], to))
            words = [context.binary, "move", "--from", source, "--to", target, "--replicas", "3", "OBJ_one"]
            return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=HANG_S)

        s3 = versioned_bucket(old)
        put(s3, b"old")
        with genuine:
            refused = move(genuine["n1"])
        assert refused.returncode and "S3 versioning" in refused.stdout, refused
        s3.delete_object(**KEY)
        assert move(new[0]).returncode == 0 and listed(new.client()) == listed(s3)
        put(new.client(), b"new")
        assert history(new.client()) == [b"new", None, b"old"]


@test(servers=(3,))
def a_cluster_below_level_10_refuses_versioning_and_rules(context):
    with context.start(jetstream="max_file: 1GB, max_cluster_level: 9") as servers:
        s3 = servers.client(make_bucket(servers, "one"))
        rules = {"Rules": [{"Status": "Enabled", "Prefix": "", "Expiration": {"Days": 1}}]}
        assert error_of(set_versioning, s3=s3) == "NotImplemented"
        assert error_of(s3.put_bucket_lifecycle_configuration, **ONE, LifecycleConfiguration=rules) == "NotImplemented"
        assert "level" in set_setting(servers, "versioning", "Enabled")["error"]["description"]


@test(servers=(3,))
def the_guide_runs_as_printed(context):
    with context.start() as servers, Programs(servers) as programs:
        until_level(servers[1])
        blocks = script_of(text_of("guide/files.md", "Versions and expiry"))
        assert "\nfirst\n" in run_script(context, programs, blocks)
