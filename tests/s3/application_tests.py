"""What applications send that were made for MinIO or S3."""

import socket
import time

from lib.s3.access import DENIED, ask, fill, post, signed_form
from lib.s3.deployments import MIB, PASSWORD, USER, error_of, running
from lib.s3.port import Raw, head
from lib.s3.programs import Programs
from lib.server import until
from run import test

ENCRYPTED, STORE_KEY = {"x-amz-server-side-encryption": "AES256"}, 'max_file: 1GB, key: "0123456789abcdef0123456789abcdef"'


@test(servers=(1,))
def options_that_ask_for_no_protection_are_accepted(context):
    with context.start() as servers, Programs(servers) as programs:
        s3, key = servers.client(), {"Bucket": "b12", "Key": "k"}
        s3.create_bucket(Bucket="b12", ACL="public-read-write")
        assert post(servers, signed_form(acl="public-read"), b"x").status == 204
        s3.create_multipart_upload(**key, ACL="authenticated-read")
        s3.put_object(**key, Body=b"data", ACL="public-read", StorageClass="REDUCED_REDUNDANCY", Tagging="foo=bar&bar")
        assert ask(servers, "/b12/k") == ask(servers, "/b12") == DENIED
        assert [grant["Grantee"]["ID"] for grant in s3.get_object_acl(**key)["Grants"]] == ["A"]
        servers[0].until_logged("ACLs grant nothing")
        assert servers[0].log_text().count("ACLs grant nothing") == 1
        assert s3.list_objects_v2(Bucket="b12")["Contents"][0]["StorageClass"] == "STANDARD"
        assert [tag["Key"] for tag in s3.get_object_tagging(**key)["TagSet"]] == ["bar", "foo"]

        notify = s3.put_bucket_notification_configuration
        notify(Bucket="b12", NotificationConfiguration={})
        assert error_of(notify, Bucket="absent", NotificationConfiguration={}) == "NoSuchBucket"
        assert error_of(notify, Bucket="b12", NotificationConfiguration={"EventBridgeConfiguration": {}}) == "NotImplemented"

        curl = ["curl", "--silent", "--aws-sigv4", "aws:amz:us-east-1:s3", f"{programs.url}/b12/k", "--user"]
        assert programs.run(*curl, f"{USER}:{PASSWORD}") == "data"
        assert "SignatureDoesNotMatch" in programs.run(*curl, f"{USER}:wrong")
        headers = servers.signed_headers("PUT", "/b12/k")
        del headers["X-Amz-Content-SHA256"]
        assert servers.request("PUT", "/b12/k", b"unsigned", headers, key=None).code == "InvalidRequest"


@test(servers=(3,))
def minios_health_checks_are_answered_and_its_other_calls_refused(context):
    with context.start() as servers:
        s3 = fill(servers, "minio")
        for method, target, advice in (
            ("PUT", "/minio/admin/v3/set-user-status?accessKey=ann&status=disabled", "holdwater key"),
            ("GET", "/minio/?events=s3%3AObjectRemoved%3A%2A&events=s3%3AObjectCreated%3A%2A", "nats object watch"),
        ):
            refused = servers.request(method, target)
            assert refused.status == 501 and advice in refused.message, refused
        assert s3.list_objects_v2(Bucket="minio")["KeyCount"] == 2
        s3.put_object(Bucket="minio", Key="health/live", Body=b"private")
        assert s3.get_object(Bucket="minio", Key="health/live")["Body"].read() == b"private"

        def statuses(method="GET"):
            paths = "live", "ready", "cluster", "cluster?maintenance=true"
            responses = [servers.request(method, f"/minio/health/{path}", key=None) for path in paths]
            assert not any(response.body for response in responses)
            return [response.status for response in responses]

        until(lambda: statuses() == statuses("HEAD") == [200] * 4, "health")
        servers[1].kill()
        servers[2].kill()
        until(lambda: servers[0].health()[0] == 503, "the loss of the majority")
        assert statuses() == [200, 200, 503, 412]


def put_encrypted(servers, at=0):
    def answer():
        response = servers.request("PUT", "/b12/k", b"state", ENCRYPTED, at)
        return response.status not in (500, 503) and response

    return until(answer, "news of the other servers")


@test(servers=(3,))
def encryption_is_accepted_only_if_every_store_has_a_key(context):
    servers = context.prepare(jetstream=STORE_KEY)
    last, with_key = servers[2], servers[2].store
    last.more = last.more.partition("\ns3 {")[0]
    last.store = lambda: with_key().replace(STORE_KEY, "max_file: 1GB")
    with running(servers):
        s3, key = fill(servers, "b12"), {"Bucket": "b12", "Key": "k"}
        refused = put_encrypted(servers)
        assert refused.status == 501 and "jetstream { key }" in refused.message and last.name in refused.message
        last.stop()
        last.store = with_key
        last.start()
        until(lambda: put_encrypted(servers).status == 200, "the key of the last server")

        def method():
            return s3.head_object(**key).get("ServerSideEncryption")

        s3.put_object_tagging(**key, Tagging={"TagSet": [{"Key": "a", "Value": "b"}]})
        assert method() == "AES256"
        s3.put_object(**key)
        assert method() is None
        assert s3.copy_object(**key, CopySource="b12/k", ServerSideEncryption="AES256")["ServerSideEncryption"] == method()
        upload = key | {"UploadId": s3.create_multipart_upload(**key, ServerSideEncryption="AES256")["UploadId"]}
        part = {"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"x")["ETag"]}
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
        assert method() == "AES256"
        for other in {"ServerSideEncryption": "aws:kms"}, {"ServerSideEncryption": "AES256", "SSEKMSKeyId": "k"}:
            assert error_of(s3.put_object, **key, **other) == "NotImplemented"

        servers.until_ready()
        last.stop()
        servers[1].stop()
        servers[1].start()
        assert put_encrypted(servers, at=1).headers["x-amz-server-side-encryption"] == "AES256"


@test(servers=(1,))
def cors_origins_apply_to_buckets_without_rules(context):
    with context.start(s3='cors_origins: ["https://*.app.test"]') as servers:
        s3, page = fill(servers, "b12"), "https://www.app.test"
        link = s3.generate_presigned_url("put_object", {"Bucket": "b12", "Key": "k"})

        def preflight(origin, target=link):
            asked = {"Origin": origin, "Access-Control-Request-Method": "PUT", "Access-Control-Request-Headers": "x-any"}
            return servers.request("OPTIONS", target, headers=asked, key=None).status

        assert (preflight(page), preflight(page, "/absent"), preflight("https://other.test")) == (200, 200, 403)
        headers = servers.request("PUT", link, b"x", {"Origin": page}).headers
        assert (headers["Access-Control-Allow-Origin"], headers["Access-Control-Expose-Headers"]) == (page, "ETag")
        s3.put_bucket_cors(Bucket="b12", CORSConfiguration={"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}]})
        assert preflight(page) == 403


@test(servers=(1,))
def a_slow_reader_is_not_taken_for_a_stalled_one(context):
    size, step = 16 * MIB, 32 * 1024
    with context.start(s3=f'no_auth_user: {USER}, stall_timeout: "3s"') as servers:
        fill(servers, "b12").put_object(Bucket="b12", Key="k", Body=bytes(size))
        with Raw(servers[0]) as reader:
            reader.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2 * step)
            reader.ask(head("GET", "/b12/k"), has_body=False)
            began, left = time.monotonic(), size
            for _ in range(25):
                left -= len(reader.file.read(step))
                time.sleep(0.2)  # the pace of the reader
            was_steady = time.monotonic() - began < 7
            left -= len(reader.file.read(left))
        if left and not was_steady:
            raise TimeoutError("the machine has stalled the reader")
        assert left == 0
