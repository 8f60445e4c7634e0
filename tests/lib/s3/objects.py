"""Writes objects, whole or in parts, and looks at their chunks."""

import contextlib
import hashlib
import http.client
import random

from lib.s3.deployments import MIB
from lib.server import HANG_S, until

CHUNK = 128 * 1024
# Parts that may come before another one. None ends with a whole chunk, or a whole block of SHA-256.
A, B, C = (random.Random(seed).randbytes(5 * MIB + 1000 * seed + 1) for seed in (1, 2, 3))
END = b"the last part"


def until_level_11(servers):
    until(lambda: all(one.get("/jsz").get("meta_cluster", {}).get("hw_level", 11) >= 11 for one in servers), "level 11")


def chunks_of(*parts):
    return sum(-(-len(part) // CHUNK) for part in parts)


def listed(parts):
    return [{"PartNumber": number, "ETag": f'"{hashlib.md5(data).hexdigest()}"'} for number, data in parts.items()]


def state(servers, at=0, bucket="b12"):
    return servers.stream_info(bucket, at)["state"]


class Upload:
    """Each method takes another client as `s3`."""

    def __init__(self, s3, key, bucket="b12", **options):
        self.s3 = s3
        self.created = s3.create_multipart_upload(Bucket=bucket, Key=key, **options)
        self.id = self.created["UploadId"]
        self.name = {"Bucket": bucket, "Key": key, "UploadId": self.id}
        if self.created["ResponseMetadata"]["RetryAttempts"]:  # an attempt with a 500 may have begun another
            for other in s3.list_multipart_uploads(Bucket=bucket, Prefix=key)["Uploads"]:
                if other["Key"] == key and other["UploadId"] != self.id:
                    s3.abort_multipart_upload(**self.name | {"UploadId": other["UploadId"]})

    def send(self, number, data, s3=None, **options):
        return (s3 or self.s3).upload_part(**self.name, PartNumber=number, Body=data, **options)

    def complete(self, parts, s3=None, **options):
        """parts: their bytes by number, or the list itself."""
        parts = listed(parts) if isinstance(parts, dict) else parts
        return (s3 or self.s3).complete_multipart_upload(**self.name, MultipartUpload={"Parts": parts}, **options)

    def abort(self, s3=None):
        return (s3 or self.s3).abort_multipart_upload(**self.name)

    def parts(self, s3=None):
        found = (s3 or self.s3).list_parts(**self.name).get("Parts", [])
        return [{"PartNumber": part["PartNumber"], "ETag": part["ETag"]} for part in found]

    def target(self, number=None):
        return f"/{self.name['Bucket']}/{self.name['Key']}?{f'partNumber={number}&' if number else ''}uploadId={self.id}"

    @contextlib.contextmanager
    def half_sent(self, servers, number, data, at=0):
        """When some of the part is stored, gives a function that sends the rest and returns the status."""
        before = state(servers, at)["last_seq"]
        headers = servers.signed_headers("PUT", self.target(number), data, at=at) | {"Content-Length": len(data)}
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", servers[at].s3_port, timeout=HANG_S)) as connection:
            connection.request("PUT", self.target(number), data[: 2 * MIB], headers)
            until(lambda: state(servers, at)["last_seq"] >= before + 8, "the first chunks")

            def finish():
                connection.send(data[2 * MIB :])
                return connection.getresponse().status

            yield finish


def subjects(servers):
    return servers.stream_info("b12", subjects_filter=">")["state"]["subjects"]


def until_messages(servers, count, at=0, bucket="b12"):
    until(lambda: state(servers, at, bucket)["messages"] == count, lambda: f"{count} messages: {state(servers, at, bucket)}")


def etag(data):
    return f'"{hashlib.md5(data).hexdigest()}"'


def stream_config(name, **more):
    """As NATS clients make a bucket."""
    subjects = [f"$O.{name}.C.>", f"$O.{name}.M.>"]
    return {
        "name": f"OBJ_{name}",
        "subjects": subjects,
        "discard": "new",
        "allow_rollup_hdrs": True,
    } | more


def make_bucket(servers, name, **more):
    """Returns the index of a server that does not lead it, if there is one."""
    config = stream_config(name, num_replicas=len(servers), allow_direct=True) | more
    with servers.wire() as wire:
        until(lambda: "error" not in wire.api(f"STREAM.CREATE.OBJ_{name}", config), "the bucket")
    return servers.leader(name) + 1


def chunk_subjects(servers, bucket):
    state = servers.stream_info(bucket, subjects_filter=f"$O.{bucket}.C.>")["state"]
    return state.get("subjects") or {}


def until_chunks(servers, bucket, *counts):
    """The bucket has the chunks of so many objects, and no others."""
    until(
        lambda: sorted(chunk_subjects(servers, bucket).values()) == sorted(counts),
        f"chunks {counts}",
    )


def read(s3, bucket, key):
    return s3.get_object(Bucket=bucket, Key=key)["Body"].read()
