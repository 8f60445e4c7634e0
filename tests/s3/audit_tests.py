"""The authors of objects and their versions, and the log of a bucket's settings."""

import base64
import json
import re

from lib.cluster.rig import ask
from lib.cluster.stored_keys import key
from lib.s3.access import POLICY_KEY
from lib.s3.deployments import MIB, USER, error_of
from lib.s3.versions import KEY, ONE, meta_subject, plain_bucket, put, set_versioning, update
from lib.server import until
from run import test


def authors(servers):
    """Of the versions of "k", the oldest first."""
    older = servers.stream_info("one", subjects_filter="$HW.V.>")["state"].get("subjects") or {}
    found = []
    with servers.wire() as wire:
        for subject in *sorted(older), meta_subject("k"):
            message = ask(wire, "STREAM.MSG.GET.OBJ_one", {"last_by_subj": subject})["message"]
            found += re.findall("HW-Author: (.*)\r", base64.b64decode(message["hdrs"]).decode())
    return found


@test()
async def each_version_keeps_its_author(context):
    with context.start() as servers:
        app = plain_bucket(servers, metadata={"holdwater.audit": "true"})
        created = key(servers[0], "create shop --account A --bucket one:rw")
        shop = servers.client(servers.leader("one") + 1, created["access_key"], created["secret_key"])
        put(app, b"replaced")
        shop.delete_object(**KEY)
        assert authors(servers) == ["shop"]
        put(app, bytes(MIB), Metadata={"HW-Author": "boss"})
        set_versioning(app)

        upload = KEY | {"UploadId": app.create_multipart_upload(**KEY)["UploadId"]}
        part = {"PartNumber": 1, "ETag": app.upload_part(**upload, PartNumber=1, Body=b"2")["ETag"]}
        shop.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
        app.put_object_tagging(**KEY, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
        async with servers.jetstream(servers.leader("one") + 1) as js:
            await (await js.object_store("one")).put("k", bytes(MIB))
        assert shop.get_object(**KEY)["Body"].read() == bytes(MIB)
        shop.copy_object(**KEY, CopySource=KEY, MetadataDirective="REPLACE")
        marker = app.delete_object(**KEY)["VersionId"]
        assert authors(servers) == [USER, "shop", USER, "shop", USER]
        app.delete_object(**KEY, VersionId=marker)
        assert authors(servers) == [USER, "shop", USER, "shop"]
        oldest = shop.list_object_versions(Bucket="one")["Versions"][-1]["VersionId"]
        shop.delete_object(**KEY, VersionId=oldest)
        line = r'object version deleted account=A stream=OBJ_one restore_at=20\S+ user="(\w+)".* object="k" version=(\w+)'
        assert sorted(found for member in servers for found in re.findall(line, member.log_text())) == sorted([(USER, marker), ("shop", oldest)])
        assert not any("stream purged" in member.log_text() for member in servers)


@test(servers=(1,))
def a_header_from_before_the_setting_is_no_author(context):
    with context.start() as servers, servers.wire() as wire:
        s3 = plain_bucket(servers)
        empty = {"name": "k", "bucket": "one", "nuid": "n", "size": 0, "chunks": 0}
        wire.request(meta_subject("k"), json.dumps(empty), {"HW-Author": "boss"})
        metadata = {"holdwater.audit": "true", "_holdwater.audit_since": "2020-01-01T00:00:00Z"}
        for _ in range(2):
            update(servers, metadata=metadata | {"_holdwater.s3.versioning": "Enabled"})
        put(s3, b"next")
        assert authors(servers) == ["(unknown)", USER]


@test()
def a_policy_is_logged_and_a_saved_config_does_not_bring_it_back(context):
    allow = {"Effect": "Allow", "Principal": {"AWS": "ann"}, "Action": "s3:GetObject"}
    policy = {"Version": "2012-10-17", "Statement": [allow | {"Resource": "arn:aws:s3:::one/*"}]}
    rules = {"Rules": [{"Status": "Enabled", "Prefix": "", "Expiration": {"Days": 1}}]}
    with context.start() as servers:
        s3 = plain_bucket(servers)
        s3.put_bucket_policy(**ONE, Policy=json.dumps(policy))
        s3.put_bucket_lifecycle_configuration(**ONE, LifecycleConfiguration=rules)
        saved = servers.stream_info("one")["config"]
        s3.delete_bucket_policy(**ONE)
        s3.delete_bucket_lifecycle(**ONE)
        assert update(servers, **saved | {"max_bytes": MIB})["config"]["max_bytes"] == MIB
        assert error_of(s3.get_bucket_policy, **ONE) == "NoSuchBucketPolicy"
        assert error_of(s3.get_bucket_lifecycle_configuration, **ONE) == "NoSuchLifecycleConfiguration"
        until(lambda: any("they are ignored" in member.log_text() for member in servers), "a warning")
        line = f'user="{USER}" host="127.0.0.1" changed={POLICY_KEY}\n'
        until(lambda: sum(member.log_text().count(line) for member in servers) == 2, line)
