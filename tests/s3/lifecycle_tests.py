"""Lifecycle rules. The cluster simulation covers those that wait for days."""

import email.utils
import json
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

from lib.s3.deployments import error_of
from lib.s3.objects import make_bucket, until_chunks, until_level_11
from lib.s3.programs import Programs
from lib.s3.versions import ONE, PAST, history, keys, listed, plain_bucket, put, put_rules, rule, set_setting, update, versioned_bucket
from lib.server import until
from run import test

DAY = {"Days": 1}
TAG = {"Key": "k", "Value": "v"}
ABORT = {"AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 2}}


def count_versions(s3):
    page = s3.list_object_versions(**ONE)
    return len(page.get("Versions", [])), len(page.get("DeleteMarkers", []))


@test(servers=(1,))
def rules_come_back_as_sent_and_invalid_ones_change_nothing(context):
    with context.start() as servers:
        s3 = servers.client(make_bucket(servers, "one"), parameter_validation=False)
        put_rules(s3, [{"Status": "Enabled", "Prefix": f"logs/{n}/", "Expiration": DAY} for n in range(1000)])
        assert len({one["ID"] for one in s3.get_bucket_lifecycle_configuration(**ONE)["Rules"]}) == 1000
        rules = [
            rule("<é>", {"And": {"Prefix": " a", "Tags": [TAG], "ObjectSizeGreaterThan": 0, "ObjectSizeLessThan": 9}}, Expiration=DAY),
            rule("2", {"Prefix": ""}, Expiration={"ExpiredObjectDeleteMarker": False}, **ABORT),
            rule("3", {"Tag": TAG}, NoncurrentVersionExpiration={"NoncurrentDays": 3, "NewerNoncurrentVersions": 2}),
            rule("4", Expiration={"Days": 2**31 - 1}),
            {"ID": "5", "Status": "Disabled", "Prefix": "", "Expiration": PAST},
        ]
        minimum = {"TransitionDefaultMinimumObjectSize": "varies_by_storage_class"}
        assert put_rules(s3, rules, **minimum).items() >= minimum.items()
        for code, *wrong in (
            ("MalformedXML",),
            ("MalformedXML", rule(Status="enabled", Expiration=DAY)),
            ("MalformedXML", rule(Prefix="a", Expiration=DAY)),
            ("MalformedXML", rule(where={"Prefix": "a", "Tag": TAG}, Expiration=DAY)),
            ("MalformedXML", rule(Expiration=DAY | PAST)),
            ("MalformedXML", rule(Expiration={})),
            ("MalformedXML", *(rule(str(n), Expiration=DAY) for n in range(1001))),
            ("InvalidArgument", rule(Expiration={"Days": 0})),
            ("InvalidArgument", rule(Expiration={"Date": datetime(2030, 1, 1, 12, tzinfo=UTC)})),
            ("InvalidArgument", rule("x" * 256, Expiration=DAY)),
            ("InvalidArgument", rule(Expiration=DAY), rule(Expiration=DAY)),
            ("InvalidRequest", rule()),
            ("InvalidRequest", rule(where={"Tag": TAG}, **ABORT)),
            ("InvalidRequest", rule(where={"And": {"Tags": [TAG, TAG]}}, Expiration=DAY)),
            ("MaxMessageLengthExceeded", *(rule(str(n), {"Prefix": "p" * 1000}, Expiration=DAY) for n in range(130))),
            ("NotImplemented", rule(Transitions=[{"Days": 30, "StorageClass": "GLACIER"}])),
        ):
            assert error_of(put_rules, s3=s3, rules=wrong) == code, wrong[:2]
        for where in "<Prefx>a</Prefx>", "a/", "<Prefix><a/></Prefix>":
            body = f"<Rule><Status>Enabled</Status><Filter>{where}</Filter><Expiration><Days>1</Days></Expiration></Rule>"
            assert servers.request("PUT", "/one?lifecycle", f"<LifecycleConfiguration>{body}</LifecycleConfiguration>".encode()).code == "MalformedXML"
        assert "error" in set_setting(servers, "lifecycle", '{"rules":[{"id":"a","days":1,"prefx":"a"}]}')
        assert s3.get_bucket_lifecycle_configuration(**ONE).items() >= (minimum | {"Rules": rules}).items()
        s3.delete_bucket_lifecycle(**ONE)
        assert error_of(s3.get_bucket_lifecycle_configuration, **ONE) == "NoSuchLifecycleConfiguration"


@test(servers=(3,))
def responses_tell_the_earliest_expiry(context):
    with context.start() as servers:
        s3 = plain_bucket(servers)
        put_rules(s3, [rule("late", {"Prefix": "a"}, Expiration={"Days": 9}, **ABORT), rule('a "b"', {"Tag": TAG}, Expiration=DAY)])
        key = ONE | {"Key": "a"}
        for tags, days, name in ("k=v", 1, "a%20%22b%22"), ("k=other", 9, "late"):
            written, head = s3.put_object(**key, Tagging=tags), s3.head_object(**key)
            due = head["LastModified"].replace(hour=0, minute=0, second=0, tzinfo=UTC) + timedelta(days + 1)
            assert written["Expiration"] == head["Expiration"] == f'expiry-date="{email.utils.format_datetime(due, True)}", rule-id="{name}"'
        assert "Expiration" not in s3.copy_object(**ONE, Key="b", CopySource=key)
        assert "late" in s3.copy_object(**key, CopySource="one/b")["Expiration"]
        created = s3.create_multipart_upload(**key)
        upload = key | {"UploadId": created["UploadId"]}
        assert created["AbortRuleId"] == s3.list_parts(**upload)["AbortRuleId"] == "late"
        parts = {"Parts": [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1)["ETag"]}]}
        assert "late" in s3.complete_multipart_upload(**upload, MultipartUpload=parts)["Expiration"]


@test(servers=(3,))
async def rules_expire_objects_of_any_client_in_a_full_bucket_and_under_a_new_leader(context):
    with context.start() as servers, Programs(servers) as programs:
        s3 = plain_bucket(servers)
        for key, size, tags in ("off/a", 1, ""), ("s/2", 2, ""), ("s/3", 3, ""), ("s/4", 4, ""), ("t/1", 1, "k=v"), ("t/2", 1, "k=w"):
            put(s3, b"x" * size, key, Tagging=tags)
        async with servers.jetstream() as js:
            await (await js.object_store("one")).put("tmp/nats", b"data")
        assert "error" not in update(servers, max_bytes=servers.stream_info("one")["state"]["bytes"])
        rules = [
            rule("prefix", {"Prefix": "tmp/"}, Expiration=PAST),
            rule("tag", {"And": {"Prefix": "t", "Tags": [TAG]}}, Expiration=PAST),
            rule("size", {"And": {"Prefix": "s/", "ObjectSizeGreaterThan": 2, "ObjectSizeLessThan": 4}}, Expiration=PAST),
            rule("off", {"Prefix": "off/"}, Expiration=PAST, Status="Disabled"),
            rule("young", {"Prefix": "o"}, Expiration=DAY),
        ]
        command = "-m awscli s3api put-bucket-lifecycle-configuration --bucket one --lifecycle-configuration"
        programs.run(sys.executable, *command.split(), json.dumps({"Rules": rules}, default=str))
        until_chunks(servers, "one", 1, 1, 1, 1)
        kept = ["off/a", "s/2", "s/4", "t/2"]
        assert keys(s3) == kept
        assert "error" not in update(servers, max_bytes=-1)
        put(s3, b"x", "tmp/later")
        leader = servers.leader("one")
        servers[leader].kill()
        s3 = servers.client(leader + 1)
        until(lambda: keys(s3) == kept, "the new leader's pass")


@test(servers=(1,))
def rules_prune_versions_and_lone_markers(context):
    with context.start(jetstream='max_file: 1GB, upload_timeout: "6s"') as servers, ThreadPoolExecutor(4) as pool:
        s3 = versioned_bucket(servers)
        list(pool.map(lambda _: servers.request("PUT", "/one/k", b"old"), range(140)))  # over a page
        for key, body in ("k", b"1"), ("k", b"2"), ("k", b"3"), ("tmp", b"kept"), ("deleted", b"kept"):
            put(s3, body, key)
        for key in "deleted", "lone":
            s3.delete_object(**ONE, Key=key)
        few = rule(NoncurrentVersionExpiration={"NewerNoncurrentVersions": 2}, Expiration={"ExpiredObjectDeleteMarker": True})
        put_rules(s3, [few, rule("tmp", {"Prefix": "tmp"}, Expiration=PAST, NoncurrentVersionExpiration={"NoncurrentDays": 1})])
        until(lambda: count_versions(s3) == (5, 2), lambda: listed(s3))
        until_chunks(servers, "one", *[1] * 5)
        assert [history(s3, key) for key in ("k", "tmp", "deleted", "lone")] == [[b"3", b"2", b"1"], [None, b"kept"], [None, b"kept"], []]
        put(s3, b"4")
        until(lambda: count_versions(s3) == (5, 2), "the next pass")


@test(servers=(1,))
def a_backup_has_versions_and_rules_and_a_copy_of_it_no_rules(context):
    with context.start() as servers, Programs(servers) as programs:
        s3, rules = versioned_bucket(servers), [rule(Expiration=DAY)]
        put(s3, b"old")
        marker = s3.delete_object(**ONE, Key="k")["VersionId"]
        put_rules(s3, rules)
        servers[0].stop()
        programs.run(context.binary, "backup", f"{servers[0].dir}/store", "backup")
        servers[0].start()
        servers.until_ready()
        programs.run("nats", "stream", "rm", "--force", "OBJ_one")
        restore = context.binary, "restore", "backup", "--to", programs.env["NATS_URL"], "--stream", "OBJ_one"
        programs.run(*restore)
        assert history(s3) == [None, b"old"] and s3.get_bucket_lifecycle_configuration(**ONE)["Rules"] == rules
        assert "without its lifecycle rules" in programs.run(*restore, "--as", "copy")
        assert error_of(s3.get_bucket_lifecycle_configuration, Bucket="copy") == "NoSuchLifecycleConfiguration"
        s3.delete_object(Bucket="copy", Key="k", VersionId=marker)
        assert s3.get_object(Bucket="copy", Key="k")["Body"].read() == b"old"


@test(servers=(3,))
def rules_expire_the_objects_of_a_full_versioned_bucket(context):
    with context.start() as servers:
        until_level_11(servers)
        s3 = versioned_bucket(servers)
        for key in "abc":
            put(s3, b"x", key)
        assert "error" not in update(servers, max_bytes=100)
        put_rules(s3, [rule(Expiration=PAST)])
        until(lambda: count_versions(s3) == (3, 3), lambda: listed(s3))


@test()
async def the_next_leader_frees_the_chunks_of_young_versions_that_a_rule_has_removed(context):
    def restart_leader():
        leader = servers[servers.leader("one")]
        leader.kill()
        leader.start()
        servers.until_ready()

    with context.start() as servers:
        s3 = versioned_bucket(servers)
        async with servers.jetstream() as js:
            for body in b"1", b"2", b"3", b"4":
                await (await js.object_store("one")).put("k", body)
        restart_leader()  # a new leader does not sweep for some seconds
        put_rules(s3, [rule(NoncurrentVersionExpiration={"NewerNoncurrentVersions": 1})])
        until(lambda: count_versions(s3) == (2, 0), lambda: listed(s3))
        restart_leader()
        until_chunks(servers, "one", 1, 1)
        assert history(s3) == [b"4", b"3"]


@test(servers=(1,))
def a_rule_without_a_filter_applies_to_all_objects(context):
    with context.start() as servers:
        s3 = plain_bucket(servers)
        put(s3, b"x")
        put_rules(s3, [{"Status": "Enabled", "Expiration": PAST}])
        until(lambda: keys(s3) == [], "the expiry")


@test(servers=(1,))
def a_restore_keeps_rules_from_removing_objects_again(context):
    with context.start() as servers, Programs(servers) as programs:
        s3, store = plain_bucket(servers), f"{servers[0].dir}/store"
        put(s3, b"precious")
        put_rules(s3, [rule(Expiration=PAST)])
        until(lambda: not keys(s3))
        with servers.wire() as wire:
            removed = datetime.fromisoformat(wire.api("STREAM.INFO.OBJ_one")["state"]["last_ts"])
        point = "--at", (removed - timedelta(milliseconds=100)).isoformat()
        programs.run(context.binary, "backup", store, "backup")
        servers[0].stop(), shutil.rmtree(store)
        assert 'change them:\n  "A" > "OBJ_one"' in programs.run(context.binary, "restore", "backup", store, *point)
        servers[0].start(), servers.until_ready()
        s3.create_bucket(Bucket="new"), s3.put_object(Bucket="new", Key="k")
        s3.put_bucket_lifecycle_configuration(Bucket="new", LifecycleConfiguration={"Rules": [rule(Expiration=PAST)]})
        until(lambda: not s3.list_objects_v2(Bucket="new")["KeyCount"], "a later pass")
        assert keys(s3) == ["k"]
        put_rules(s3, [rule("changed", Expiration=PAST)])
        until(lambda: not keys(s3))

        programs.run("nats", "stream", "rm", "--force", "OBJ_one")
        programs.run(context.binary, "restore", "backup", "--to", programs.env["NATS_URL"], "--stream", "OBJ_one", *point)
        assert s3.get_bucket_lifecycle_configuration(**ONE)["Rules"][0]["Status"] == "Disabled" and keys(s3) == ["k"]
