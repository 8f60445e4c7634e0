"""`holdwater copy-redis` and the settings of its bucket."""

import json
import re

from lib.cluster.rig import ask, store
from lib.s3.deployments import PASSWORD, USER
from lib.s3.programs import Programs
from lib.s3.redis_copies import BUCKET, command, ends_with, in_background, stop, until_said, value_of
from lib.s3.redis_server import Redis
from lib.server import until
from run import test


def lifetime_of(wire, key):
    """The seconds of its lease, or else of its TTL."""
    headers = wire.request(f"$JS.API.DIRECT.GET.KV_cache.$KV.cache.{key}", headers={"HW-Linearizable": "1", "HW-Max-Wait": "60s"}).headers
    return int((re.search(r"HW-Lease: (\d+)s", headers) or re.search(r"Nats-TTL: (\d+)", headers))[1])


@test()
def copy_redis_gives_the_bucket_a_TTL_and_each_key_its_own(context):
    with context.start() as servers, servers.wire() as wire, Redis() as old:
        words = command(context, old.url, servers)
        for wrong in ("0", "", "-5s", "1500ms", "soon", "99999999999999d"):
            assert "--ttl takes" in ends_with(2, [*words, "--ttl", wrong])
        old.client.set("forever", "x")
        assert "has no TTL" not in ends_with(0, words)
        old.client.set("hour", "x", ex=3600)
        old.client.set("years", "x", ex=10**8)
        assert ends_with(0, words).count("the bucket has no TTL") == 1
        assert "differs from --ttl" in ends_with(1, [*words, "--verify", "--ttl", "1s"])

        assert "has other keys too" in ends_with(2, [*words, "--ttl", "1s", "--match", "hour"])
        store(wire, "$KV.cache.own", b"x")
        said = ends_with(2, [*words, "--ttl", "1s"])
        assert "has other keys too" in said and 'copied without expiry "years"' in said, said
        assert ask(wire, "STREAM.INFO.KV_cache")["config"]["max_age"] == 0
        store(wire, "$KV.cache.own", b"", {"KV-Operation": "DEL"})
        assert "a plain put expires after 1 s" in ends_with(0, [*words, "--ttl", "1s"])

        old.client.set("later", "x")
        old.client.set("brief", "x", ex=3)
        ends_with(0, words)
        store(wire, "$KV.cache.session", b"after the switch")
        until(lambda: value_of(wire, "session") is None and value_of(wire, "brief") is None, "the expiries")
        assert "4 equal, 0 differ" in ends_with(0, [*words, "--verify", "--ttl", "1"])
        assert 3000 < lifetime_of(wire, "hour") <= 3600
        assert "0 written" in ends_with(0, [*words, "--ttl", "14d"])
        assert ask(wire, "STREAM.INFO.KV_cache")["config"]["max_age"] == 14 * 86400 * 10**9


@test(servers=(1,))
def copy_redis_takes_the_operators_folder_and_a_bucket_that_exists(context):
    with context.start() as servers, servers.wire() as wire, Redis() as old, Programs(servers) as programs:
        old.client.set("key", "x")
        cluster = {"servers": [servers[0].url], "app": {"account": "A", "user": USER, "password": PASSWORD}}
        (programs.folder / "cluster.json").write_text(json.dumps(cluster))
        words = [context.binary, "copy-redis", "--from", old.url, "--bucket", "cache"]
        ask(wire, "STREAM.CREATE.KV_cache", BUCKET | {"max_msgs_per_subject": 5})
        assert "without history" in ends_with(2, [*words, "--ttl", "1h", "--operator-dir", programs.folder])
        ask(wire, "STREAM.UPDATE.KV_cache", BUCKET)
        ends_with(0, words, HOLDWATER_OPERATOR_DIR=str(programs.folder))

        words = command(context, old.url, servers)
        with in_background([*words, "--follow"]) as copy:
            until_said(copy, "following changes")
            ask(wire, "STREAM.UPDATE.KV_cache", BUCKET | {"allow_msg_ttl": True, "max_age": 3600 * 10**9})
            assert "the bucket's TTL ends it early" in ends_with(1, [*words, "--verify"])
            assert stop(copy) == 0
        ends_with(0, [*words, "--verify"])
