"""Bucket policies. The grammar has its tests in bucket_policy_test.c."""

import base64
import json

from botocore import UNSIGNED
from lib.cluster.stored_keys import key
from lib.identity import Key
from lib.s3.access import DENIED, POLICY_KEY, PUBLIC, allow, ask, fill, outcome, policy, post
from lib.s3.deployments import ACCOUNTS, PASSWORD, USER, error_of
from lib.s3.port import reload
from lib.s3.programs import Programs
from lib.s3.versions import set_setting
from lib.server import until
from run import test

NOTHING = 'password: word, permissions { publish { deny: ">" } }'
USERS = ACCOUNTS.replace("users: [", f"users: [{{user: ann, {NOTHING}}}, {{user: bob, {NOTHING}}}, ", 1)
TWO_ACCOUNTS = USERS.replace("  SYS", "  B { jetstream: enabled, users: [{user: other, password: word}] }\n  SYS", 1)


def everywhere(servers, target):
    return {ask(servers, target, at=at) for at, member in enumerate(servers) if member in servers.cluster.running()}


def change_stream(servers, verb, config, at=0):
    with servers.wire(at) as wire:

        def answer():
            got = wire.api(f"STREAM.{verb}.{config['name']}", config, timeout=6)
            return isinstance(got, dict) and got.get("error", {}).get("err_code") != 10008 and got

        return until(answer, f"the answer to {verb}")


@test()
def a_public_prefix_gives_its_objects_and_nothing_else(context):
    with context.start(conf=USERS) as servers:
        s3 = fill(servers, "b12")
        assert everywhere(servers, "/b12/pub/a") == {DENIED}
        s3.put_bucket_policy(Bucket="b12", Policy=PUBLIC)
        assert everywhere(servers, "/b12/pub/a") == {200}
        assert s3.get_bucket_policy(Bucket="b12")["Policy"] == PUBLIC
        assert s3.get_bucket_policy_status(Bucket="b12")["PolicyStatus"] == {"IsPublic": True}
        until(lambda: all("bucket is public" in member.log_text() for member in servers), "the log")

        s3.put_object(Bucket="b12", Key="pub/a", Body=b"image", Tagging="owner=ann")
        got = servers.patient_request("GET", "/b12/pub/a", headers={"Host": "files.test", "Range": "bytes=1-"}, key=None)
        assert (got.body, got.headers["x-amz-tagging-count"]) == (b"mage", None)
        assert ask(servers, "/b12/pub/a", "HEAD") == ask(servers, "/b12/pub/a", key="ann") == 200
        of_bucket = ("", "?prefix=pub/", "?versions", "?uploads", "?policy", "?policyStatus", "?cors", "?location")
        of_objects = ("/secret", "/pub/absent", "/pub/../secret", "/pub/a?tagging", "/pub/a?acl", "/pub/a?versionId=null")
        for rest in of_bucket + of_objects:
            assert ask(servers, f"/b12{rest}") == DENIED, rest
        for target in "/b12", "/b12?policy", "/b12/pub/a", "/b12/pub/a?tagging":
            assert ask(servers, target, "PUT") == ask(servers, target, "DELETE") == DENIED, target
        assert ask(servers, "/") == ask(servers, "/absent/pub/a") == DENIED
        assert outcome(post(servers, {"key": "pub/a"}, b"x")) == DENIED
        assert ask(servers, "/b12/pub/a?response-content-type=text/html") == "InvalidRequest"

        assert ask(servers, "/b12/pub/a", key=USER) == "SignatureDoesNotMatch"
        assert ask(servers, "/b12/pub/a", key="nobody") == "InvalidAccessKeyId"
        assert ask(servers, "/b12/pub/a?Signature=x") == DENIED
        assert ask(servers, "/b12/pub/a?Signature=x&X-Amz-Signature=x") == "InvalidArgument"

        s3.delete_bucket_policy(Bucket="b12")
        assert everywhere(servers, "/b12/pub/a") == {DENIED}
        assert error_of(s3.get_bucket_policy, Bucket="b12") == "NoSuchBucketPolicy"


@test(servers=(1,))
def the_policy_of_mc_anonymous_set_public_on_a_prefix_works(context):
    document = policy(
        allow("GetBucketLocation ListBucketMultipartUploads", "b12"),
        allow("ListBucket", "b12", Condition={"StringEquals": {"s3:prefix": ["pub/"]}}),
        allow("AbortMultipartUpload DeleteObject GetObject ListMultipartUploadParts PutObject", "b12/pub/*", Sid=""),
    )
    with context.start() as servers:
        fill(servers, "b12").put_bucket_policy(Bucket="b12", Policy=document)
        assert [ask(servers, "/b12/pub/new", method) for method in ("PUT", "GET", "DELETE")] == [200, 200, 204]
        assert [ask(servers, f"/b12{rest}") for rest in ("?prefix=pub/", "", "/secret")] == [200, DENIED, DENIED]


@test(servers=(1,))
def each_operation_needs_its_action(context):
    tags = b"<Tagging><TagSet/></Tagging>"
    with context.start(conf=USERS) as servers:
        s3 = fill(servers, "b12")
        upload = "/big?uploadId=" + s3.create_multipart_upload(Bucket="b12", Key="big")["UploadId"]
        needs = {
            "GetObject": ["GET /secret", "HEAD /secret", "GET /secret?attributes"],
            "GetObjectVersion": ["GET /secret?versionId=null", "GET /secret?attributes&versionId=null"],
            "GetObjectTagging": ["GET /secret?tagging"],
            "GetObjectVersionTagging": ["GET /secret?tagging&versionId=null"],
            "PutObject": ["PUT /new", "POST /new?uploads", f"PUT {upload}&partNumber=1"],
            "PutObjectTagging": ["PUT /secret?tagging"],
            "PutObjectVersionTagging": ["PUT /secret?tagging&versionId=null"],
            "DeleteObjectTagging": ["DELETE /secret?tagging"],
            "DeleteObjectVersionTagging": ["DELETE /secret?tagging&versionId=null"],
            "DeleteObject": ["DELETE /new"],
            "DeleteObjectVersion": ["DELETE /new?versionId=null"],
            "ListBucket": ["GET ", "GET ?list-type=2", "HEAD "],
            "ListBucketVersions": ["GET ?versions"],
            "ListBucketMultipartUploads": ["GET ?uploads"],
            "GetBucketLocation": ["GET ?location"],
            "ListMultipartUploadParts": [f"GET {upload}"],
            "AbortMultipartUpload": [f"DELETE {upload}"],
        }

        def status(request, user="ann"):
            method, rest = request.split(" ")
            body, headers = tags * (method == "PUT"), {"x-amz-object-attributes": "ETag"}
            return servers.request(method, f"/b12{rest}", body, headers, key=user, secret="word").status

        for action, requests in needs.items():
            s3.put_bucket_policy(Bucket="b12", Policy=policy(allow(" ".join(set(needs) - {action}), "b12", "b12/*", to="ann")))
            assert {status(request) for request in requests} == {403}, action
            s3.put_bucket_policy(Bucket="b12", Policy=policy(allow(action, "b12", "b12/*", to="ann")))
            assert {status(request, user) for request in requests for user in ("bob", None)} == {403}, action
            assert {status(request) for request in requests} <= {200, 204}, action
        assert s3.get_bucket_policy_status(Bucket="b12")["PolicyStatus"] == {"IsPublic": False}

        s3.put_bucket_policy(Bucket="b12", Policy=policy(allow("*", "b12", "b12/*")))
        for request in "DELETE ", "PUT ", "PUT ?policy", "DELETE ?policy", "GET ?policy", "PUT ?cors", "PUT ?versioning", "PUT ?lifecycle", "PUT /secret?acl":
            assert status(request) == status(request, None) == 403, request
        assert post(servers, {"key": "form"}, b"x").status == 204


@test(servers=(3,))
def sources_links_prefixes_and_keys_are_judged_by_themselves(context):
    limited = "keys: [{id: LIMITED, secret: word, user: ann, buckets {elsewhere: r}}]"
    with context.start(conf=USERS, s3=limited) as servers:
        s3, ann = fill(servers, "b12", "far"), servers.client(1, "ann", "word")
        own = allow("GetObject PutObject DeleteObject", "b12/pub/*", to="ann web")
        listing = allow("ListBucket", "b12", to="ann", Condition={"StringLike": {"s3:prefix": "pub/*"}})
        s3.put_bucket_policy(Bucket="b12", Policy=policy(own, listing))
        assert [one["Key"] for one in ann.list_objects_v2(Bucket="b12", Prefix="pub/")["Contents"]] == ["pub/a"]
        assert error_of(ann.get_object, Bucket="b12", Key="pub/absent") == "NoSuchKey"
        to = {"Bucket": "b12", "Key": "pub/copy"}
        upload = to | {"UploadId": ann.create_multipart_upload(**to)["UploadId"]}
        part = ann.upload_part_copy(**upload, PartNumber=1, CopySource="b12/pub/a")["CopyPartResult"]
        assert not any("Violation" in member.log_text() for member in servers)
        assert error_of(ann.list_objects_v2, Bucket="b12", Prefix="pu") == DENIED

        for source in "b12/secret", "far/pub/a":
            bucket, name = source.split("/", 1)
            link = {"name": "pub/link", "bucket": "b12", "nuid": "n", "options": {"link": {"bucket": bucket, "name": name}}}
            with servers.wire() as wire:
                subject = "$O.b12.M." + base64.urlsafe_b64encode(b"pub/link").decode()
                assert b"error" not in wire.request(subject, json.dumps(link)).data
            assert error_of(ann.get_object, Bucket="b12", Key="pub/link") == DENIED
            assert ann.list_objects_v2(Bucket="b12", Prefix="pub/link")["Contents"][0]["Size"] == 0
            assert error_of(ann.copy_object, **to, CopySource=source) == DENIED
            assert error_of(ann.upload_part_copy, **upload, PartNumber=2, CopySource=source) == DENIED
        ann.complete_multipart_upload(**upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part["ETag"]}]})
        s3.put_bucket_policy(Bucket="far", Policy=policy(allow("GetObject", "far/pub/*", to="ann LIMITED")))
        assert ann.get_object(Bucket="b12", Key="pub/link")["Body"].read() == b"pub/a"
        ann.copy_object(**to, CopySource="far/pub/a")
        assert error_of(ann.copy_object, **to, CopySource="far/pub/absent") == DENIED
        s3.put_object(Bucket="far", Key="pub/tagged", Tagging="a=b")
        assert error_of(ann.copy_object, **to, CopySource="far/pub/tagged") == DENIED
        assert error_of(ann.put_object, **to, Tagging="a=b") == DENIED

        result = ann.delete_objects(Bucket="b12", Delete={"Objects": [{"Key": "secret"}, {"Key": "pub/copy"}]})
        assert (result["Deleted"], result["Errors"][0]["Code"]) == ([{"Key": "pub/copy"}], DENIED)

        assert [ask(servers, f"/{bucket}/pub/a", key="LIMITED") for bucket in ("b12", "far")] == [DENIED, 200]
        web = key(servers[0], "create web --bucket elsewhere:r")
        login = {"key": web["access_key"], "secret": web["secret_key"]}
        assert [ask(servers, f"/b12/{name}", **login) for name in ("pub/a", "secret")] == [200, DENIED]
        namesake = key(servers[0], "create ann --bucket elsewhere:r")
        assert ["the name of a user" in str(one["warnings"]) for one in (web, namesake)] == [False, True] and not namesake.get("login")
        assert ask(servers, "/b12/pub/a", key=namesake["access_key"], secret=namesake["secret_key"]) == DENIED


@test(servers=(1,))
def visitors_learn_nothing_of_old_versions(context):
    with context.start() as servers:
        s3 = fill(servers, "b12")
        s3.put_bucket_versioning(Bucket="b12", VersioningConfiguration={"Status": "Enabled"})
        s3.put_bucket_policy(Bucket="b12", Policy=policy(allow("GetObject PutObject DeleteObject", "b12/*")))
        old = s3.put_object(Bucket="b12", Key="pub/a", Body=b"old")["VersionId"]
        assert ask(servers, "/b12/pub/a", "DELETE") == 204
        gone = servers.request("GET", "/b12/pub/a", key=None)
        assert (gone.code, gone.headers["x-amz-delete-marker"], gone.headers["x-amz-version-id"]) == (DENIED, None, None)
        upload = s3.create_multipart_upload(Bucket="b12", Key="copy")["UploadId"]
        for source in f"/b12/pub/a?versionId={old}", "/b12/pub/a?versionId=null":
            assert ask(servers, source) == ask(servers, source, "DELETE") == DENIED
            for target in "/b12/pub/a", f"/b12/copy?uploadId={upload}&partNumber=1":
                assert ask(servers, target, "PUT", headers={"x-amz-copy-source": source}) == DENIED
        visitor = servers.client(signature_version=UNSIGNED)
        result = visitor.delete_objects(Bucket="b12", Delete={"Objects": [{"Key": "pub/a", "VersionId": old}]})
        assert result["Errors"][0]["Code"] == DENIED

        s3.put_bucket_policy(Bucket="b12", Policy=policy(allow("GetObjectVersion", "b12/*")))
        assert visitor.get_object(Bucket="b12", Key="pub/a", VersionId=old)["Body"].read() == b"old"


@test(servers=(1,))
def a_refused_policy_changes_nothing_on_either_port(context):
    everything = allow("GetObject", "b12/*")
    with context.start() as servers:
        s3 = fill(servers, "b12")
        s3.put_bucket_policy(Bucket="b12", Policy=PUBLIC)
        config = servers.stream_info("b12")["config"]
        for text, code, reason in (
            (policy(everything, allow("GetObject", "b12/secret", Effect="Deny")), "NotImplemented", "Deny"),
            (policy(everything, allow("GetObject", "other/*")), "MalformedPolicy", "other/*"),
            (policy(*[everything] * 200), "MalformedPolicy", "20 KiB"),
            ("{", "MalformedPolicy", "JSON"),
        ):
            refused = servers.request("PUT", "/b12?policy", text.encode())
            assert refused.code == code and reason in refused.message, refused
            error = set_setting(servers, "policy", text, "b12")["error"]
            assert error["err_code"] == 10052 and reason in error["description"], error
        assert servers.request("PUT", "/b12?policy").code == "MalformedPolicy"
        copy = config | {"name": "OBJ_copy", "subjects": [], "mirror": {"name": "OBJ_b12"}, "duplicate_window": 0}
        assert POLICY_KEY in change_stream(servers, "CREATE", copy)["error"]["description"]
        assert "error" not in change_stream(servers, "UPDATE", config | {"metadata": {}})
        assert s3.get_bucket_policy(Bucket="b12")["Policy"] == PUBLIC

    with context.start(jetstream="max_cluster_level: 9") as servers:
        assert servers.request("PUT", "/b12").status == 200
        refused = servers.request("PUT", "/b12?policy", PUBLIC.encode())
        assert refused.status == 501 and "level 10" in refused.message, refused
        assert "level 10" in set_setting(servers, "policy", PUBLIC, "b12")["error"]["description"]


@test(servers=(1,))
def only_the_public_account_has_public_buckets(context):
    with context.start(conf=TWO_ACCOUNTS, s3="# options") as servers:
        s3, other = fill(servers, "b12"), fill(servers, "b12", key="other", secret="word")
        other.put_object(Bucket="b12", Key="pub/a", Body=b"of B")
        refused = servers.request("PUT", "/b12?policy", PUBLIC.encode())
        assert refused.code == DENIED and 'public_account: "A"' in refused.message
        assert "public_account" in set_setting(servers, "policy", PUBLIC, "b12")["error"]["description"]

        reload(servers[0], "# options", "no_auth_user: bob")
        s3.put_bucket_policy(Bucket="b12", Policy=PUBLIC)
        assert error_of(other.put_bucket_policy, Bucket="b12", Policy=PUBLIC) == DENIED
        assert servers.request("GET", "/b12/pub/a", key=None).body == b"pub/a"

        reload(servers[0], "no_auth_user: bob", "no_auth_user: bob, public_account: B")
        assert ask(servers, "/b12/pub/a") == ask(servers, "/b12/pub/a", key="ann") == DENIED
        other.put_bucket_policy(Bucket="b12", Policy=PUBLIC)
        assert servers.request("GET", "/b12/pub/a", key=None).body == b"of B"

        reload(servers[0], "public_account: B", 'public_account: ""')
        assert ask(servers, "/b12/pub/a") == DENIED
        assert error_of(s3.put_bucket_policy, Bucket="b12", Policy=PUBLIC) == DENIED


@test(servers=(1,))
def a_server_without_logins_gives_only_public_files_to_other_host_names(context):
    with context.start(conf="") as servers:
        fill(servers, "b12").put_bucket_policy(Bucket="b12", Policy=PUBLIC)
        foreign = {"Host": "files.test"}
        assert [ask(servers, f"/b12/{name}", headers=foreign) for name in ("pub/a", "secret")] == [200, DENIED]


@test(servers=(3,))
def a_policy_survives_a_full_bucket_scaling_and_a_killed_leader(context):
    with context.start(s3="replicas: 1") as servers:
        s3, info = fill(servers, "b12"), servers.stream_info("b12")
        full = info["config"] | {"max_bytes": info["state"]["bytes"]}
        assert "error" not in change_stream(servers, "UPDATE", full)
        assert error_of(s3.put_object, Bucket="b12", Key="more", Body=b"x") == "InsufficientStorage"
        s3.put_bucket_policy(Bucket="b12", Policy=PUBLIC)
        assert everywhere(servers, "/b12/pub/a") == {200}
        assert "error" not in change_stream(servers, "UPDATE", full | {"num_replicas": 3})
        until(lambda: all(member.health("?js-settled=true")[0] == 200 for member in servers), "three replicas")

        leader = servers.leader("b12")
        servers[leader].kill()
        assert (everywhere(servers, "/b12/pub/a"), everywhere(servers, "/b12/secret")) == ({200}, {DENIED})
        servers.client(leader + 1).delete_bucket_policy(Bucket="b12")
        servers[leader].start()
        assert ask(servers, "/b12/pub/a", at=leader) in (DENIED, "SlowDown", "ServiceUnavailable")
        servers.until_ready()
        assert everywhere(servers, "/b12/pub/a") == {DENIED}

        # Without a majority the policy is unknown, which is not the same as absent.
        servers[0].kill()
        servers[1].kill()
        assert servers.request("GET", "/b12/pub/a", at=2, key=None).code == "SlowDown"


@test(servers=(1,))
def a_policy_follows_its_bucket_but_not_a_copy(context):
    with context.start(conf=TWO_ACCOUNTS, s3="public_account: A") as old, context.start() as new, Programs(old) as programs:
        s3, of_b = fill(old, "b12"), fill(old, "team", key="other", secret="word")
        s3.put_bucket_policy(Bucket="b12", Policy=PUBLIC)
        of_b.put_bucket_policy(Bucket="team", Policy=policy(allow("GetObject", "team/*", to="ann")))
        url = programs.env["NATS_URL"]
        programs.run("nats", "stream", "backup", "OBJ_b12", "snapshot")
        old[0].stop()
        programs.run(context.binary, "backup", f"{old[0].dir}/store", "backup")
        old[0].start()
        old.until_ready()

        def restore(*words):
            return programs.run(context.binary, "restore", "backup", "--to", url, "--stream", *words)

        assert "policy" in restore("OBJ_b12", "--as", "copy") and "policy" in restore("OBJ_team", "--account", "B")
        assert ask(old, "/copy/pub/a") == ask(old, "/team/pub/a", key="ann") == DENIED
        programs.run("nats", "stream", "restore", "snapshot", NATS_URL=f"nats://other:word@{old[0].client_url}")
        assert error_of(of_b.get_bucket_policy, Bucket="b12") == "NoSuchBucketPolicy"
        old[0].until_logged("restored without its policy")

        programs.run("nats", "stream", "rm", "--force", "OBJ_b12")
        assert "policy" not in restore("OBJ_b12")
        assert ask(old, "/b12/pub/a") == 200
        assert "keeps its policy" in programs.run(context.binary, "move", "--from", url, "--to", url.replace(old[0].client_url, new[0].client_url), "OBJ_b12")
        assert (ask(new, "/b12/pub/a"), ask(new, "/b12/secret")) == (200, DENIED)


@test(servers=(1,))
def with_an_operator_accounts_and_users_go_by_their_public_keys(context):
    operator, system, account, ann = Key("O"), Key("A"), Key("A"), Key("U")
    tokens = {
        system.public: operator.account(system),
        account.public: operator.account(account, limits={"disk_storage": -1, "streams": -1, "consumer": -1}),
    }
    conf = f"operator: {operator.operator(system_account=system.public)}\nresolver: MEMORY\nresolver_preload: {json.dumps(tokens)}\n"
    keys = [
        {"id": USER, "secret": PASSWORD, "jwt": account.user(Key("U"))},
        {"id": "ann", "secret": "word", "jwt": account.user(ann, pub={"deny": [">"]})},
    ]
    with context.start(conf=conf, s3=f"keys: {json.dumps(keys)}\n# options") as servers:
        s3 = fill(servers, "b12")
        both = policy(allow("GetObject", "b12/pub/*"), allow("GetObject", "b12/*", to=ann.public))
        assert error_of(s3.put_bucket_policy, Bucket="b12", Policy=both) == ask(servers, "/b12/secret", key="ann") == DENIED
        reload(servers[0], "# options", f"public_account: {account.public}")
        s3.put_bucket_policy(Bucket="b12", Policy=both)
        servers[0].stop()
        servers[0].start()
        servers.until_ready()
        assert (ask(servers, "/b12/pub/a"), ask(servers, "/b12/secret")) == (200, DENIED)
        assert ask(servers, "/b12/secret", key="ann") == 200


@test(servers=(1,))
def a_policy_without_statements_makes_a_bucket_private(context):
    with context.start(s3="public_account: A") as servers:
        s3 = servers.client()
        s3.create_bucket(Bucket="one")
        s3.put_object(Bucket="one", Key="k")
        public = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::one/*"}
        for statements, status in ([public], 200), ([], 403):
            s3.put_bucket_policy(Bucket="one", Policy=json.dumps({"Version": "2012-10-17", "Statement": statements}))
            assert servers.request("GET", "/one/k", key=None).status == status
        assert error_of(s3.get_bucket_policy, Bucket="one") == "NoSuchBucketPolicy"
