"""Mirrors of buckets: what they serve after an absence, and after their promotion."""

from lib.s3.deployments import error_of
from lib.s3.objects import END, A, B, Upload, chunks_of, read, state, subjects, until_messages
from lib.server import until
from run import test


def configure(servers, verb, bucket, **config):
    config = {"name": f"OBJ_{bucket}", "num_replicas": len(servers), "allow_rollup_hdrs": True, **config}
    with servers.wire() as wire:
        until(lambda: "created" in (wire.api(f"STREAM.{verb}.OBJ_{bucket}", config, timeout=6) or {}), f"{verb} of {bucket}")


def mirror(servers, verb, **config):
    configure(servers, verb, "copy", mirror={"name": "OBJ_b12"}, **config)


def until_copied(servers, origin="b12", copy="copy"):
    until(lambda: state(servers, bucket=copy)["last_seq"] == state(servers, bucket=origin)["last_seq"], "the mirror")


def stall(servers):
    """The mirror is full, and stores nothing more."""
    mirror(servers, "UPDATE", discard="new", max_msgs=state(servers, bucket="copy")["messages"])


def disconnect(servers):
    """The mirror notices after seconds."""
    with servers.wire() as wire:
        for member in servers:
            for account in member.get("/jsz?direct-consumers=true&consumers=true").get("account_details", []):
                for stream in account.get("stream_detail", []):
                    for consumer in stream.get("direct_consumer_detail", []):
                        wire.api(f"CONSUMER.DELETE.OBJ_b12.{consumer['name']}")


@test()
def a_mirror_that_was_away_learns_of_a_delete(context):
    with context.start(jetstream='max_mem: 100MB, max_file: 4GB, upload_timeout: "2s"') as servers:
        s3 = servers.client()
        s3.create_bucket(Bucket="b12")
        mirror(servers, "CREATE")
        s3.put_object(Bucket="b12", Key="k", Body=b"data")
        until_copied(servers)
        stall(servers)
        s3.delete_object(Bucket="b12", Key="k")
        with servers.wire() as wire:  # the sweep that removes this chunk has seen the older marker
            wire.request("$O.b12.C.ABCDEFGHIJKLMNOPQRSTUV", b"of no object")
        until(lambda: not any(".C." in name for name in servers.stream_info("b12", subjects_filter=">")["state"].get("subjects", {})), "a sweep")
        assert len(subjects(servers)) == 1
        mirror(servers, "UPDATE")
        until(lambda: servers.request("GET", "/copy/k").status == 404, "the delete")
        until(lambda: servers.request("DELETE", "/copy").status in (204, 404), "the end of the mirror")
        until_messages(servers, 0)


@test()
def a_mirror_that_was_away_serves_an_upload_with_an_interrupted_part(context):
    with context.start() as servers:
        s3 = servers.client()
        s3.create_bucket(Bucket="b12")
        mirror(servers, "CREATE")
        upload = Upload(s3, "k")
        upload.send(1, A)
        with upload.half_sent(servers, 2, B):
            until_copied(servers)
        until_messages(servers, 2 + chunks_of(A))
        upload.send(2, END)
        until_copied(servers)
        disconnect(servers)
        upload.complete({1: A, 2: END})
        until_copied(servers)
        assert read(s3, "copy", "k") == A + END


@test()
def a_promoted_mirror_serves_its_objects_until_they_are_back_under_their_name(context):
    with context.start() as servers:
        s3 = servers.client()
        s3.create_bucket(Bucket="b12")
        mirror(servers, "CREATE")
        upload = Upload(s3, "parts")
        upload.send(1, END)
        upload.complete({1: END})
        s3.put_object(Bucket="b12", Key="k", Body=b"data")
        until_copied(servers)
        with servers.wire() as wire:
            until(lambda: wire.api("STREAM.DELETE.OBJ_b12").get("error", {}).get("err_code") == 10059, "the end of the origin")
        configure(servers, "UPDATE", "copy", subjects=["$O.copy.C.>", "$O.copy.M.>"])

        assert [one["Key"] for one in s3.list_objects_v2(Bucket="copy").get("Contents", [])] == ["k", "parts"]
        assert (read(s3, "copy", "k"), read(s3, "copy", "parts")) == (b"data", END)
        assert error_of(s3.delete_bucket, Bucket="copy") == "BucketNotEmpty"
        refusal = servers.patient_request("PUT", "/copy/new", b"x")
        assert refusal.status == 403 and "another bucket" in refusal.message, refusal.message

        configure(servers, "CREATE", "b12", mirror={"name": "OBJ_copy"})
        until_copied(servers, "copy", "b12")
        configure(servers, "UPDATE", "b12", subjects=["$O.b12.C.>", "$O.b12.M.>"])
        s3.put_object(Bucket="b12", Key="new", Body=b"x")
        assert [read(s3, "b12", key) for key in ("k", "parts", "new")] == [b"data", END, b"x"]
