"""Details of S3's API that applications depend on, across the operations."""

import functools
import json
import re
import urllib.parse

from botocore.exceptions import ClientError
from lib.s3.deployments import error_of
from run import test

LONG_AGO = "Sun, 06 Nov 1994 08:49:37 GMT"
ODD_KEYS = [
    *(" ", "a b", "a+b", "a%2Fb", "%", "//", "../x", "*", "a?versionId=1", "<&>", "\r\n", "\x01"),
    *("é", "Ã©", "e\u0301", "\ufeff", "\uffff", "😀" * 256),
]


def bucket_and_follower(servers):
    servers.client().create_bucket(Bucket="box")
    at = servers.leader("box") + 1
    return servers.client(at), functools.partial(servers.request, at=at)


def error_details(call, **arguments):
    try:
        call(**arguments)
    except ClientError as error:
        return error.response["Error"]
    raise AssertionError(f"{call.__name__} has succeeded")


def check_conditions_are_not_ignored(s3, ask):
    upload = s3.create_multipart_upload(Bucket="box", Key="key")["UploadId"]
    unmodified, match = {"If-Unmodified-Since": LONG_AGO}, {"If-Match": '"other"'}
    for method, target, headers in (
        ("PUT", "/box/key", unmodified),
        ("PUT", "/box/key", unmodified | {"x-amz-copy-source": "box/key"}),
        ("POST", f"/box/key?uploadId={upload}", unmodified),
        ("DELETE", "/box/key", unmodified),
        ("DELETE", "/box/key?tagging", match),
        ("POST", "/box?delete", match),
        ("POST", "/box", {"If-None-Match": "*"}),
    ):
        response = ask(method, target, headers=headers)
        assert response.status == 501 and next(iter(headers)).lower().encode() in response.body, response
    # Some clients send an upload's headers with each of its requests.
    assert ask("POST", "/box/key?uploads", headers={"If-None-Match": "*"}).status == 200


def check_parameters_of_other_operations(ask):
    for method, target in (
        ("GET", "/?max-keys=1&delimiter=/"),
        ("HEAD", "/box?max-keys=0"),
        ("GET", "/box?fetch-owner=true"),
        ("GET", "/box/key?prefix=a&marker=b"),
        ("PUT", "/box/other?response-content-type=a"),
    ):
        assert ask(method, target).status == 200, target
    for method, target in (
        ("PUT", "/box/key?partNumber=2"),
        ("PUT", "/box/key?versionId=null"),
        ("GET", "/box?continuation-token=1-YQ"),
        ("GET", "/box?list-type=2&marker=a"),
        ("GET", "/box?versions&start-after=a"),
    ):
        assert ask(method, target).code == "InvalidArgument", target


def check_errors_name_the_source(s3):
    upload = s3.create_multipart_upload(Bucket="box", Key="to")["UploadId"]
    for copy in s3.copy_object, functools.partial(s3.upload_part_copy, UploadId=upload, PartNumber=1):
        assert error_details(copy, Bucket="box", Key="to", CopySource="box/absent")["Key"] == "absent"
        assert error_details(copy, Bucket="box", Key="to", CopySource="no.box/key")["BucketName"] == "no.box"
        assert error_details(copy, Bucket="nowhere", Key="to", CopySource="box/key")["BucketName"] == "nowhere"


@test()
def options_are_obeyed_refused_or_ignored_as_in_s3(context):
    with context.start() as servers:
        s3, ask = bucket_and_follower(servers)
        s3.put_object(Bucket="box", Key="key", Body=b"old", Tagging="a=b")
        check_conditions_are_not_ignored(s3, ask)
        check_parameters_of_other_operations(ask)
        check_errors_name_the_source(s3)
        kept = s3.get_object(Bucket="box", Key="key")
        assert (kept["Body"].read(), kept["TagCount"]) == (b"old", 1)

        for get in s3.get_object_retention, s3.get_object_legal_hold:
            assert error_of(get, Bucket="box", Key="key", VersionId="null") == "InvalidRequest"
            assert error_of(get, Bucket="nowhere", Key="key") == "NoSuchBucket"
        for bucket in "box", "nowhere":
            refused = ask("HEAD", f"/{bucket}", key=None)
            assert (refused.status, refused.headers.get_all("x-amz-bucket-region")) == (403, ["us-east-1"])


@test(servers=(1,))
async def metadata_outside_ascii_survives_a_copy_through_a_client(context):
    values = {
        "=?UTF-8?B?Y2Fmw6k=?=": "café",
        "=?utf-8?q?caf=C3=a9_au?=  =?UTF-8?Q?_lait?=": "café au lait",
        "a  =?UTF-8?B?w6k=?= b": "a  é b",
        "=?UTF-8?Q?two=0D=0Alines=00?=": "two\r\nlines\0",
        "=?UTF-8?Q?_padded_?=": " padded ",
    }
    others = ("=?UTF-8?B?/w==?=", "=?UTF-8?Q?=4?=", "=?UTF-8?B?*?=", "=?KOI8-R?Q?a?=", "=?UTF-8?B?=", "=?", "")
    values |= {text: text for text in others}
    sent = {f"m{i}": text for i, text in enumerate(values)}
    meant = {name: values[text] for name, text in sent.items()}
    with context.start() as servers:
        s3, _ = bucket_and_follower(servers)
        async with servers.jetstream() as js:
            store = await js.object_store("box")
            for _ in range(2):
                s3.put_object(Bucket="box", Key="key", Metadata=sent)
                info = await js.get_last_msg("OBJ_box", "$O.box.M.a2V5")
                assert json.loads(info.data)["metadata"] == meant
                sent = s3.head_object(Bucket="box", Key="key")["Metadata"]
            assert (await store.get("key")).data == b""

        # The limit is on the decoded bytes.
        s3.put_object(Bucket="box", Key="key", Metadata={"mm": "=?UTF-8?Q?" + "=C3=A9" * 1023 + "?="})
        too_long = {"mm": "=?UTF-8?Q?" + "=C3=A9" * 1024 + "?="}
        assert error_of(s3.put_object, Bucket="box", Key="key", Metadata=too_long) == "MetadataTooLarge"


@test()
def odd_keys_are_copied_presigned_listed_and_cleaned_up(context):
    with context.start() as servers:
        s3, ask = bucket_and_follower(servers)
        for key in ODD_KEYS:
            s3.put_object(Bucket="box", Key=key, Body=key.encode())
        for key in ODD_KEYS:
            s3.copy_object(Bucket="box", Key="copy", CopySource={"Bucket": "box", "Key": key})
            link = s3.generate_presigned_url("get_object", {"Bucket": "box", "Key": key})
            assert ask("GET", "/box/copy").body == ask("GET", link).body == key.encode()
            # The Java SDK decodes the Prefix and asks for the next page with it. boto3 does not decode it.
            page = s3.list_objects(Bucket="box", Prefix=key)
            assert page["Contents"][0]["Key"] == urllib.parse.unquote_plus(page["Prefix"]) == key
            assert page["Prefix"] == key or re.search("[%+\x01\uffff]", key)

        for key in "\x01", "\uffff":  # XML cannot name them
            s3.delete_object(Bucket="box", Key=key, VersionId="null")
        s3.create_multipart_upload(Bucket="box", Key="open")
        for page in s3.get_paginator("list_object_versions").paginate(Bucket="box", MaxKeys=5):
            assert error_of(s3.delete_bucket, Bucket="box") == "BucketNotEmpty"
            objects = [{"Key": one["Key"], "VersionId": one["VersionId"]} for one in page["Versions"]]
            result = s3.delete_objects(Bucket="box", Delete={"Objects": objects}, BypassGovernanceRetention=True)
            assert result["Deleted"] == objects
        s3.delete_bucket(Bucket="box")
        s3.create_bucket(Bucket="box")
        assert s3.list_objects_v2(Bucket="box")["KeyCount"] == 0
        assert "Uploads" not in s3.list_multipart_uploads(Bucket="box")
