"""Buckets: their life, their settings, the features that they lack, and CORS."""

import datetime
import json
from concurrent.futures import ThreadPoolExecutor

from botocore.exceptions import ClientError
from lib.s3.deployments import PASSWORD, USER, error_of, running
from lib.server import until
from lib.wire import Msg
from run import test

ACCOUNTS = f"""accounts {{
  A {{ jetstream: enabled, users: [
    {{user: {USER}, password: {PASSWORD}}}
    {{user: reader, password: r, permissions: {{publish: "$JS.API.DIRECT.GET.OBJ_shared"}}}}
  ] }}
  B {{ jetstream: {{max_streams: 1}}, users: [{{user: other, password: o}}] }}
  SIZED {{ jetstream: {{max_bytes_required: true}}, users: [{{user: sized, password: s}}] }}
  PLAIN {{ users: [{{user: plain, password: p}}] }}
  SYS {{ users: [{{user: sys, password: sys}}] }}
}}
system_account: SYS
"""
APP, SHOP = "https://app.example.com", "https://shop.example.org"
RULES = [
    {
        "ID": "uploads",
        "AllowedOrigins": ["https://*.example.com"],
        "AllowedMethods": ["PUT", "GET"],
        "AllowedHeaders": ["x-amz-*", "authorization"],
        "ExposeHeaders": ["ETag"],
        "MaxAgeSeconds": 600,
    },
    {"AllowedOrigins": ["*"], "AllowedMethods": ["HEAD"]},
]
TAGS = [{"Key": "cost", "Value": ""}, {"Key": "team", "Value": "é ü"}]


def content(response):
    return {name: value for name, value in response.items() if name != "ResponseMetadata"}


def bucket_names(response):
    return [bucket["Name"] for bucket in response["Buckets"]]


@test()
async def buckets_are_those_of_nats_clients(context):
    with context.start() as servers:
        s3 = servers.client(1)
        assert s3.list_buckets()["Buckets"] == []
        assert s3.create_bucket(Bucket="a.example.com")["Location"] == "/a.example.com"
        for at in range(len(servers)):
            assert servers.client(at).head_bucket(Bucket="a_example_com")["BucketRegion"] == "us-east-1"
        async with servers.jetstream(2) as js:
            await js.create_object_store("My_Files", replicas=len(servers))
            theirs = servers.stream_info("My_Files")["config"]
            ours = servers.stream_info("a_example_com")["config"]
            assert json.dumps(ours) == json.dumps(theirs).replace("My_Files", "a_example_com")
            await js.add_stream(name="OBJECTS")
            await js.add_stream(name="KV_values")

        s3.create_bucket(Bucket="a.example.com")
        s3.create_bucket(Bucket="My_Files")
        europe = {"Bucket": "a-europe", "CreateBucketConfiguration": {"LocationConstraint": "eu-west-3"}}
        s3.create_bucket(**europe)
        assert error_of(s3.create_bucket, **europe) == "BucketAlreadyOwnedByYou"
        assert s3.get_bucket_location(Bucket="a-europe")["LocationConstraint"] == "eu-west-3"
        assert s3.get_bucket_location(Bucket="My_Files")["LocationConstraint"] is None
        for name in ("ab", "a" * 64, "Upper", "a_b", "-ab", "ab-", "a..b", "a.-b", "192.168.5.4"):
            assert servers.request("PUT", f"/{name}").code == "InvalidBucketName", name
        for lacking in (
            {"GrantRead": "id=other"},
            {"ObjectLockEnabledForBucket": True},
            {"ObjectOwnership": "ObjectWriter"},
        ):
            assert error_of(s3.create_bucket, Bucket="refused", **lacking) == "NotImplemented"
        assert servers.request("PUT", "/refused", b"<Other/>").code == "MalformedXML"

        listed = s3.list_buckets()
        assert bucket_names(listed) == ["My_Files", "a-europe", "a.example.com"]
        created = datetime.datetime.fromisoformat(servers.stream_info("a-europe")["created"])
        assert listed["Buckets"][1]["CreationDate"] == created.replace(microsecond=0)
        assert bucket_names(s3.list_buckets(Prefix="a.")) == ["a.example.com"]
        assert bucket_names(s3.list_buckets(BucketRegion="eu-west-3")) == ["a-europe"]


@test(servers=(1,))
def many_buckets_are_listed_in_pages(context):
    # The order of the streams differs from that of the buckets: "_" is behind the digits, "." before them.
    names = sorted(f"b{separator}{number}x" for separator in (".", "-", "") for number in range(200))
    with context.start() as servers, servers.wire() as wire:
        for stream in (f"OBJ_{name.replace('.', '_')}" for name in names):
            wire.pub(f"$JS.API.STREAM.CREATE.{stream}", json.dumps({"name": stream, "storage": "memory"}), "unread")
        assert wire.api("STREAM.NAMES")["total"] == len(names)
        s3 = servers.client()
        assert bucket_names(s3.list_buckets()) == names
        pages = list(s3.get_paginator("list_buckets").paginate(PaginationConfig={"PageSize": 200}))
        assert [bucket_names(page) for page in pages] == [names[:200], names[200:400], names[400:]]
        assert servers.request("GET", "/?max-buckets=0").code == "InvalidArgument"
        assert error_of(s3.list_buckets, ContinuationToken="nonsense") == "InvalidArgument"


@test()
async def only_an_empty_bucket_is_deleted(context):
    with context.start() as servers:
        s3 = servers.client(1)
        assert error_of(s3.delete_bucket, Bucket="files") == "NoSuchBucket"
        s3.create_bucket(Bucket="files")
        async with servers.jetstream() as js:
            store = await js.object_store("files")
            await store.put("kept", b"x")
            assert error_of(s3.delete_bucket, Bucket="files") == "BucketNotEmpty"
            s3.put_object(Bucket="files", Key="after", Body=b"x")
            s3.delete_object(Bucket="files", Key="after")
            await store.delete("kept")
            await js.publish("$O.files.M.not*base64", json.dumps({"name": "odd", "nuid": "n"}).encode())
            assert error_of(s3.delete_bucket, Bucket="files") == "BucketNotEmpty"
            await js.purge_stream("OBJ_files", subject="$O.files.M.not*base64")
        upload = {"Bucket": "files", "Key": "open"}
        upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
        s3.upload_part(**upload, PartNumber=1, Body=b"x")
        s3.delete_bucket(Bucket="files")
        for at in range(len(servers)):
            assert servers.request("HEAD", "/files", at=at).status == 404
        lines = "".join(member.log_text() for member in servers.members).splitlines()
        assert any("stream deleted" in line and " user=" in line for line in lines)

        with ThreadPoolExecutor(2) as pool:
            for round_ in range(10):
                bucket = f"race-{round_}"
                s3.create_bucket(Bucket=bucket)
                put = pool.submit(servers.request, "PUT", f"/{bucket}/key", b"x", at=round_)
                delete = pool.submit(servers.request, "DELETE", f"/{bucket}", at=round_ + 1)
                assert (put.result().status, delete.result().status) in ((200, 409), (404, 204))


@test(servers=(3,))
def the_replicas_of_a_new_bucket_follow_the_option_or_the_cluster(context):
    servers = context.prepare()
    servers[0].more = servers[0].more.replace("s3 {", "s3 {\n replicas: 1")
    with running(servers):
        servers.client(0).create_bucket(Bucket="single")
        assert servers.stream_info("single")["config"]["num_replicas"] == 1
        down = next(at for at in range(3) if servers[at].name != servers[0].get("/jsz")["meta_cluster"]["leader"] and at)
        servers[down].kill()
        s3 = servers.client(3 - down, retries={"total_max_attempts": 10})
        s3.create_bucket(Bucket="triple")
        assert s3.list_objects_v2(Bucket="triple")["KeyCount"] == 0
        assert servers.stream_info("triple")["config"]["num_replicas"] == 3


@test(servers=(3,))
def no_bucket_is_created_while_a_server_is_replaced(context):
    with context.start() as servers:
        servers[2].stop()
        with servers[0].wire(**{"user": "sys", "pass": "sys"}) as system:

            def is_removed():
                system.api("SERVER.REMOVE", {"peer": servers[2].name}, timeout=1)
                return servers[0].get("/jsz")["meta_cluster"]["cluster_size"] == 2

            until(is_removed, "the removal")

        def names_the_remedy():
            response = servers.request("PUT", "/files")
            assert response.status >= 500, response
            return response.code == "SlowDown" and b"option replicas" in response.body

        until(names_the_remedy, "the refusal")


@test(servers=(3,))
def buckets_change_at_level_9(context):
    with context.start(jetstream="max_file: 1GB, max_cluster_level: 9") as servers:
        servers.client(0).create_bucket(Bucket="files")
        servers.client(1).put_bucket_tagging(Bucket="files", Tagging={"TagSet": TAGS})
        assert servers.client(2).get_bucket_tagging(Bucket="files")["TagSet"] == TAGS
        servers.client(2).delete_bucket(Bucket="files")
        assert servers.request("HEAD", "/files").status == 404


@test(servers=(1,))
def sealed_buckets_and_mirrors_are_deleted(context):
    with context.start() as servers, servers.wire() as wire:
        servers.client().create_bucket(Bucket="sealed")
        assert "error" not in wire.api("STREAM.UPDATE.OBJ_sealed", servers.stream_info("sealed")["config"] | {"sealed": True})
        assert "error" not in wire.api("STREAM.CREATE.OBJ_mirror", {"name": "OBJ_mirror", "mirror": {"name": "OBJ_sealed"}})
        for bucket in ("mirror", "sealed"):
            servers.client().put_bucket_tagging(Bucket=bucket, Tagging={"TagSet": TAGS})
            assert [servers.request(method, f"/{bucket}").status for method in ("DELETE", "HEAD")] == [204, 404]


@test(servers=(1,))
def a_copied_config_closes_no_bucket(context):
    with context.start() as servers, servers.wire() as wire:
        config = {"name": "OBJ_files", "subjects": ["$O.files.>"], "allow_rollup_hdrs": True}
        for verb in ("CREATE", "UPDATE"):
            answer = wire.api(f"STREAM.{verb}.OBJ_files", config | {"metadata": {"_holdwater.s3.deleting": "7"}})
            assert "_holdwater.s3.deleting" not in answer["config"]["metadata"]
            assert servers.request("PUT", "/files/key", b"x").status == 200


@test(servers=(1,))
def an_object_that_limits_have_ended_stays_absent(context):
    with context.start() as servers, servers.wire() as wire:
        s3 = servers.client()
        cases = {"aged": {"max_age": 3600 * 10**9}, "trimmed": {"discard": "old", "max_msgs": 3}}
        for bucket, limits in cases.items():
            s3.create_bucket(Bucket=bucket)
            config = servers.stream_info(bucket)["config"]
            assert "error" not in wire.api(f"STREAM.UPDATE.OBJ_{bucket}", config | limits)
            for key in ("ended", "kept"):
                s3.put_object(Bucket=bucket, Key=key, Body=b"x")
            wire.api(f"STREAM.PURGE.OBJ_{bucket}", {"seq": 2})  # as max_age would
            assert "error" not in wire.api(f"STREAM.UPDATE.OBJ_{bucket}", config)
        servers[0].kill()
        servers[0].start()
        servers.until_ready()
        s3 = servers.client()
        for bucket in cases:
            assert [entry["Key"] for entry in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["kept"]
            assert [servers.request(method, f"/{bucket}/ended").status for method in ("GET", "HEAD")] == [404, 404]
            s3.put_object(Bucket=bucket, Key="ended", Body=b"y", IfNoneMatch="*")
            with servers.wire() as other:
                other.api(f"STREAM.PURGE.OBJ_{bucket}", {"filter": f"$O.{bucket}.C.>"})
            assert servers.request("GET", f"/{bucket}/ended").status == 500, "no limit explains this loss"


@test(servers=(1,))
def permissions_and_limits_apply_to_buckets(context):
    with context.start(conf=ACCOUNTS) as servers:
        for bucket in ("shared", "private"):
            servers.client().create_bucket(Bucket=bucket)
        reader = servers.client(key="reader", secret="r")
        reader.head_bucket(Bucket="shared")
        reader.list_objects_v2(Bucket="shared")
        for call, arguments in (
            (reader.list_buckets, {}),
            (reader.list_objects_v2, {"Bucket": "private"}),
            (reader.get_bucket_cors, {"Bucket": "private"}),
            (reader.get_bucket_acl, {"Bucket": "missing"}),
            (reader.create_bucket, {"Bucket": "shared"}),
            (reader.delete_bucket, {"Bucket": "shared"}),
            (reader.put_bucket_tagging, {"Bucket": "shared", "Tagging": {"TagSet": TAGS}}),
            (reader.put_bucket_acl, {"Bucket": "shared", "ACL": "private"}),
            (reader.delete_bucket_cors, {"Bucket": "shared"}),
            (reader.delete_bucket_policy, {"Bucket": "shared"}),
        ):
            assert error_of(call, **arguments) == "AccessDenied", call

        other = servers.client(key="other", secret="o")
        assert error_of(other.list_objects_v2, Bucket="shared") == "NoSuchBucket"
        other.create_bucket(Bucket="shared")
        assert error_of(other.create_bucket, Bucket="second") == "TooManyBuckets"
        assert bucket_names(other.list_buckets()) == ["shared"]
        refusal = servers.request("PUT", "/any", key="sized", secret="s")
        assert refusal.code == "InvalidRequest" and b"max_bytes_required" in refusal.body
        assert b"JetStream is not enabled" in servers.request("PUT", "/any", key="plain", secret="p").body

        with servers.wire() as wire:  # no client sees the request, so none can answer in the server's place
            wire.sub("$JS.API.>")
            wire.sub("_INBOX.>")
            wire.sub("$JS.EVENT.ADVISORY.STREAM.>")
            wire.flush()
            servers.client().create_bucket(Bucket="watched")
            seen = [wire.take(lambda op: isinstance(op, Msg)), *wire.flush()]
            assert [op.subject for op in seen if isinstance(op, Msg)] == ["$JS.EVENT.ADVISORY.STREAM.CREATED.OBJ_watched"]


@test()
async def settings_outlive_what_nats_clients_do_to_a_bucket(context):
    with context.start() as servers:
        s3, bucket = servers.client(1), {"Bucket": "files"}
        assert error_of(s3.put_bucket_tagging, **bucket, Tagging={"TagSet": TAGS}) == "NoSuchBucket"
        async with servers.jetstream() as js:
            await js.create_object_store("files", replicas=len(servers))
            config = servers.stream_info("files")["config"]
            assert error_of(s3.get_bucket_tagging, **bucket) == "NoSuchTagSet"
            assert error_of(s3.get_bucket_cors, **bucket) == "NoSuchCORSConfiguration"
            with ThreadPoolExecutor(2) as pool:
                tagging = pool.submit(s3.put_bucket_tagging, **bucket, Tagging={"TagSet": TAGS})
                servers.client(2).put_bucket_cors(**bucket, CORSConfiguration={"CORSRules": RULES})
                tagging.result()
            assert error_of(s3.put_bucket_tagging, **bucket, Tagging={"TagSet": TAGS * 2}) == "InvalidTag"
            assert servers.request("PUT", "/files?cors", b"<CORSConfiguration/>").code == "MalformedXML"

            await js.create_object_store("files", replicas=len(servers))
            await js.purge_stream("OBJ_files")
        with servers.wire() as wire:
            changed = config | {"max_age": 3600 * 10**9, "metadata": {"owner": "me"}}
            assert "error" not in wire.api("STREAM.UPDATE.OBJ_files", changed)
        assert s3.get_bucket_tagging(**bucket)["TagSet"] == TAGS
        assert s3.get_bucket_cors(**bucket)["CORSRules"] == RULES

        s3.delete_bucket_tagging(**bucket)
        assert error_of(s3.get_bucket_tagging, **bucket) == "NoSuchTagSet"
        assert s3.get_bucket_cors(**bucket)["CORSRules"] == RULES
        s3.delete_bucket_cors(**bucket)
        left = servers.stream_info("files")["config"]
        assert left["max_age"] == changed["max_age"]
        assert [key for key in left["metadata"] if not key.startswith("_nats.")] == ["owner"]

        s3.create_bucket(Bucket="tagged", CreateBucketConfiguration={"Tags": TAGS})
        assert s3.get_bucket_tagging(Bucket="tagged")["TagSet"] == TAGS


@test(servers=(1,))
def absent_features_look_unconfigured(context):
    answers = {
        "get_bucket_versioning": {},
        "get_bucket_logging": {},
        "get_bucket_notification_configuration": {},
        "get_bucket_accelerate_configuration": {},
        "get_bucket_request_payment": {"Payer": "BucketOwner"},
        "list_bucket_metrics_configurations": {"IsTruncated": False},
        "get_bucket_policy": "NoSuchBucketPolicy",
        "get_bucket_policy_status": "NoSuchBucketPolicy",
        "get_bucket_lifecycle_configuration": "NoSuchLifecycleConfiguration",
        "get_bucket_encryption": "ServerSideEncryptionConfigurationNotFoundError",
        "get_bucket_website": "NoSuchWebsiteConfiguration",
        "get_bucket_replication": "ReplicationConfigurationNotFoundError",
        "get_object_lock_configuration": "ObjectLockConfigurationNotFoundError",
        "get_bucket_ownership_controls": "OwnershipControlsNotFoundError",
        "get_public_access_block": "NoSuchPublicAccessBlockConfiguration",
        "delete_bucket_policy": {},
        "delete_bucket_lifecycle": {},
        "delete_bucket_website": {},
        "delete_public_access_block": {},
    }
    with context.start() as servers:
        s3 = servers.client()
        s3.create_bucket(Bucket="plain", ACL="private", ObjectLockEnabledForBucket=False)
        for operation, want in answers.items():
            try:
                got = content(getattr(s3, operation)(Bucket="plain"))
            except ClientError as error:
                got = error.response["Error"]["Code"]
            assert got == want, operation
            assert error_of(getattr(s3, operation), Bucket="missing") == "NoSuchBucket", operation
        assert error_of(s3.get_bucket_metrics_configuration, Bucket="plain", Id="a") == "NoSuchConfiguration"

        acl = content(s3.get_bucket_acl(Bucket="plain"))
        assert [grant["Permission"] for grant in acl["Grants"]] == ["FULL_CONTROL"]
        s3.put_bucket_acl(Bucket="plain", AccessControlPolicy=acl)
        s3.put_bucket_acl(Bucket="plain", ACL="private")
        assert error_of(s3.put_bucket_acl, Bucket="plain", ACL="public-read") == "NotImplemented"
        versioning = {"VersioningConfiguration": {"Status": "Enabled", "MFADelete": "Enabled"}}
        assert error_of(s3.put_bucket_versioning, Bucket="plain", **versioning) == "NotImplemented"


def preflight(servers, target, origin, method, headers=None):
    asked = {"Origin": origin, "Access-Control-Request-Method": method}
    asked |= {"Access-Control-Request-Headers": headers} if headers else {}
    return servers.request("OPTIONS", target, headers=asked, at=2, key=None)


def cors_of(response):
    prefix = "access-control-"
    return {name[len(prefix) :].lower(): value for name, value in response.headers.items() if prefix in name.lower()}


@test()
def cors_rules_decide_preflights_and_headers(context):
    with context.start(conf=ACCOUNTS) as servers:
        s3, other = servers.client(), servers.client(key="other", secret="o")
        assert preflight(servers, "/web/key", APP, "PUT").status == 403
        s3.create_bucket(Bucket="web")
        assert preflight(servers, "/web/key", APP, "PUT").code == "AccessForbidden"
        s3.put_bucket_cors(Bucket="web", CORSConfiguration={"CORSRules": RULES})
        allowed = {
            "allow-origin": APP,
            "allow-credentials": "true",
            "allow-methods": "PUT, GET",
            "expose-headers": "ETag",
            "max-age": "600",
        }
        response = preflight(servers, "/web/key?uploadId=1&partNumber=1", APP, "PUT", "authorization,x-amz-date")
        assert (response.status, cors_of(response)) == (200, allowed | {"allow-headers": "authorization,x-amz-date"})
        assert cors_of(preflight(servers, "/web", SHOP, "HEAD")) == {"allow-origin": "*", "allow-methods": "HEAD"}
        for refused in ((SHOP, "PUT"), (APP, "DELETE"), (APP, "PUT", "cookie")):
            response = preflight(servers, "/web/key", *refused)
            assert (response.status, cors_of(response)) == (403, {}), refused
        assert servers.request("OPTIONS", "/web", key=None).status == 400
        assert servers.request("OPTIONS", "/web", headers={"Origin": APP}, key=None).status == 400

        for target, login, status in (
            ("/web", {}, 200),
            ("/web/missing", {}, 404),
            ("/web", {"secret": "wrong"}, 403),
            ("/web", {"key": None}, 403),
        ):
            response = servers.request("GET", target, headers={"Origin": APP}, at=1, **login)
            assert (response.status, cors_of(response)) == (status, allowed), (target, login)
        response = servers.request("GET", "/web", headers={"Origin": SHOP})
        assert (response.status, cors_of(response)) == (200, {}) and "Origin" in response.headers["Vary"]
        assert cors_of(servers.request("GET", "/web")) == {}

        other.create_bucket(Bucket="web")
        rule = {"AllowedOrigins": [SHOP], "AllowedMethods": ["GET"], "AllowedHeaders": ["*"]}
        other.put_bucket_cors(Bucket="web", CORSConfiguration={"CORSRules": [rule]})
        for client, own, foreign in ((s3, APP, SHOP), (other, SHOP, APP)):
            url = client.generate_presigned_url("list_objects_v2", {"Bucket": "web"})
            assert preflight(servers, url, own, "GET").status == 200
            assert preflight(servers, url, foreign, "GET").status == 403
            assert preflight(servers, "/web", own, "GET", "authorization").status == 200
            assert cors_of(servers.request("GET", url, headers={"Origin": own}))["allow-origin"] == own
            assert cors_of(servers.request("GET", url, headers={"Origin": foreign})) == {}


@test(servers=(1,))
def a_server_without_logins_serves_only_the_pages_that_a_rule_allows(context):
    with context.start(conf="") as servers:
        s3 = servers.client()
        s3.create_bucket(Bucket="web")
        assert servers.request("GET", "/web", headers={"Origin": APP}, key=None).status == 403
        s3.put_bucket_cors(Bucket="web", CORSConfiguration={"CORSRules": RULES})
        assert preflight(servers, "/web", APP, "GET").status == 200
        assert servers.request("GET", "/web", headers={"Origin": APP}, key=None).status == 200
        assert servers.request("GET", "/web", headers={"Origin": SHOP}, key=None).status == 403
        assert servers.request("DELETE", "/web", headers={"Origin": APP}, key=None).status == 403
