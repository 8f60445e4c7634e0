"""A bucket's events, as a durable consumer gets them."""

from lib.s3.programs import Programs
from lib.s3.versions import ONE, meta_subject, plain_bucket, put
from lib.server import until
from run import test


@test()
def a_consumer_that_was_away_learns_of_a_delete(context):
    with context.start(jetstream='max_file: 1GB, upload_timeout: "2s"') as servers, Programs(servers) as programs:

        def subjects():
            return servers.stream_info("one", subjects_filter=">")["state"].get("subjects", {})

        s3 = plain_bucket(servers)
        programs.run("nats", "consumer", "add", "OBJ_one", "indexer", "--filter", meta_subject("awaited"), "--pull", "--defaults")
        for key in "awaited", "other":
            put(s3, b"", key)
            s3.delete_object(**ONE, Key=key)
        until(lambda: meta_subject("other") not in subjects(), "the sweep")
        assert meta_subject("awaited") in subjects()
        assert '"deleted":true' in programs.run("nats", "consumer", "next", "OBJ_one", "indexer", "--raw")
        until(lambda: not subjects(), "the sweep after the ack")
