"""`holdwater bucket list` explains the size of an object bucket."""

import json

from lib.bucket_data import bucket
from lib.s3.deployments import PASSWORD, USER
from lib.s3.versions import ONE, put, versioned_bucket
from run import test


@test(servers=(1,))
def the_list_of_buckets_tells_objects_from_old_versions_uploads_and_markers(context):
    with context.start() as servers:
        s3 = versioned_bucket(servers)
        for name, size in ("k", 3000), ("k", 200), ("gone", 50000):
            put(s3, bytes(size), name)
        s3.delete_object(**ONE, Key="gone")
        for name, numbers in ("open", (1, 2)), ("done", (1,)):
            upload = ONE | {"Key": name, "UploadId": s3.create_multipart_upload(**ONE, Key=name)["UploadId"]}
            parts = [{"PartNumber": n, "ETag": s3.upload_part(**upload, PartNumber=n, Body=bytes(400000))["ETag"]} for n in numbers]
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})

        said = bucket(servers[0], "list", "one", "--json", login={"NATS_USER": USER, "NATS_PASSWORD": PASSWORD})
        (found,) = json.loads(said.stdout)["buckets"]
        assert (found["kind"], found["current"]) == ("object", {"count": 2, "bytes": 400200})
        assert found["old_versions"] == {"count": 2, "bytes": 53000} and found["open_uploads"] == {"count": 1, "bytes": 800000}
        assert (found["markers"]["count"], found["unknown"]["count"]) == (1, 0)
        assert 0 < found["other_bytes"] == found["bytes"] - 1253200 - found["markers"]["bytes"] < 10000
