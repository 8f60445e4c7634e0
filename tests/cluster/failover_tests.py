"""holdwater failover, and regions that return. FAILOVER_STREAMS=100 gives the first test its full size."""

import contextlib
import itertools
import json
import os
import re
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from lib.cluster import replicated
from lib.cluster.failover import EAST, IN_WEST, WEST, command, fail_over, interrupt_at, until_copied, until_unreachable
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import administer, configure, create_filled, messages_of, until_on, wipe
from lib.cluster.rig import ask, store
from lib.cluster.stored_keys import add_s3_port
from lib.cluster.streams import PROGRAMS, running
from lib.server import HANG_S, until
from run import test

STREAMS = int(os.environ.get("FAILOVER_STREAMS", "3"))
CORS = [{"AllowedMethods": ["GET"], "AllowedOrigins": ["https://example.com"]}]
RULES = [{"ID": "tmp", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 7}}]
ALLOW = {"Effect": "Allow", "Principal": {"AWS": "a"}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*"}
POLICY = {"Version": "2012-10-17", "Statement": [ALLOW]}


def s3_client(server, retries=10):
    config = Config(read_timeout=HANG_S, connect_timeout=HANG_S, retries={"max_attempts": retries})
    login = {"aws_access_key_id": "a", "aws_secret_access_key": "a"}
    return boto3.client("s3", endpoint_url=f"http://127.0.0.1:{server.s3_port}", region_name="us-east-1", config=config, **login)


def furnish_bucket(s3, photo):
    s3.put_bucket_cors(Bucket="photos", CORSConfiguration={"CORSRules": CORS})
    s3.put_bucket_policy(Bucket="photos", Policy=json.dumps(POLICY))
    s3.put_bucket_lifecycle_configuration(Bucket="photos", LifecycleConfiguration={"Rules": RULES})
    s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
    for body in b"draft", photo:
        s3.put_object(Bucket="photos", Key="old", Body=body)


def check_bucket(s3, photo):
    assert s3.get_bucket_cors(Bucket="photos")["CORSRules"] == CORS
    assert json.loads(s3.get_bucket_policy(Bucket="photos")["Policy"]) == POLICY
    assert s3.get_bucket_lifecycle_configuration(Bucket="photos")["Rules"] == RULES
    ids = [one["VersionId"] for one in s3.list_object_versions(Bucket="photos", Prefix="old")["Versions"]]
    assert [s3.get_object(Bucket="photos", Key="old", VersionId=one)["Body"].read() for one in ids] == [photo, b"draft"]


class S3Load:
    """Puts objects and reads each back. After a failure it turns to the next server."""

    def __init__(self, stack, servers):
        self.acknowledged, self.reads, self.stop = [], 0, threading.Event()
        clients = itertools.cycle([s3_client(server, retries=0) for server in servers])
        self.job = stack.enter_context(ThreadPoolExecutor(1)).submit(self.run, clients)
        stack.callback(self.job.result)
        stack.callback(self.stop.set)

    @staticmethod
    def read(s3, key):
        assert s3.get_object(Bucket="photos", Key=key)["Body"].read() == key.encode() * 1000, key

    def run(self, clients):
        s3, numbers = next(clients), itertools.count()
        while not self.stop.wait(0.2):
            key = f"load/{next(numbers)}"
            try:
                s3.put_object(Bucket="photos", Key=key, Body=key.encode() * 1000)
                self.acknowledged.append(key)
                self.read(s3, key)
                self.reads += 1
            except (BotoCoreError, ClientError) as error:
                if isinstance(error, ClientError) and error.response["ResponseMetadata"]["HTTPStatusCode"] < 500:
                    raise
                s3 = next(clients)

    def until_written(self):
        before = self.reads
        until(lambda: self.job.result() if self.job.done() else self.reads > before + 1, "S3 puts and gets")

    def check(self, s3, copied, in_east):
        """Of the first `in_east` objects a prefix is left, of at least `copied`. All later ones are there."""
        pages = s3.get_paginator("list_objects_v2").paginate(Bucket="photos", Prefix="load/")
        stored = {one["Key"] for page in pages for one in page["Contents"]}
        lost = [at for at, key in enumerate(self.acknowledged) if key not in stored]
        assert lost and lost[0] >= copied and lost == list(range(lost[0], in_east)), (lost, copied, in_east)
        for key in stored:
            self.read(s3, key)


class Load:
    """A writer in each language and one for S3 that begin in the east, and a watcher of the bucket B in the west."""

    def __init__(self, stack, regions, buckets):
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        subprocess.run(["go", "build", "-o", folder, "./..."], cwd=PROGRAMS, check=True)
        self.buckets, self.writers, self.watchers = buckets, [], []
        self.writing = stack.enter_context(contextlib.ExitStack())
        watchers = [f"{folder}/watchers"], ["node", PROGRAMS / "watch.mjs"], [sys.executable, PROGRAMS / "watch.py"]
        writers = [f"{folder}/put"], ["node", PROGRAMS / "put/put.mjs"], [sys.executable, PROGRAMS / "put/put.py"]
        for watcher, writer, east, west in zip(watchers, writers, regions["east"], regions["west"], strict=True):
            self.watchers.append(stack.enter_context(running([*watcher, f"nats://{west.client_url}"])))
            urls = f"nats://{east.client_url},nats://{west.client_url}"
            self.writers.append(self.writing.enter_context(running([*writer, urls, *buckets])))
        until(lambda: all("ready" in lines for lines in self.watchers), "the watchers")
        self.s3 = S3Load(self.writing, [regions["east"][0], regions["west"][0]])

    def until_all_are_written(self):
        self.s3.until_written()
        for lines, before in [(lines, len(lines)) for lines in self.writers]:
            until(lambda lines=lines, before=before: {line.split()[0] for line in lines[before + 1 :]} == set(self.buckets), "puts")

    def acknowledged(self):
        return {(bucket, int(seq), key) for lines in self.writers for bucket, seq, key in map(str.split, lines.copy())}

    def stored(self, wire):
        return {
            (bucket, int(re.search(r"Nats-Sequence: (\d+)", headers)[1]), data.decode())
            for bucket in self.buckets
            for headers, data in replicated.messages_of(wire, f"KV_{bucket}")
        }

    def check_watchers(self, last, jump):
        revisions = [*range(1, jump["last_seq"] + 1), *range(jump["next_seq"], last + 1)]
        for lines in self.watchers:
            until(lambda lines=lines: f"all {last}" in lines, lambda: [lines[-2:] for lines in self.watchers])
            assert [int(line.split()[1]) for line in lines if line.startswith("all")] == revisions, lines


@test(only_ours=True)
def region_is_killed_under_load_fails_over_and_comes_back(context):
    regions = SuperCluster(context, {"east": 3, "west": 3}, jetstream=True, rtt_s=0.08)
    for server in regions:
        add_s3_port(server)
    e1, w1 = regions["east"][0], regions["west"][0]
    buckets, photo = ["B", *(f"B{i}" for i in range(1, STREAMS))], os.urandom(300_000)
    with regions, contextlib.ExitStack() as stack, w1.wire() as west:
        regions.until_healthy()
        with e1.wire() as east:
            usual = {"allow_rollup_hdrs": True, "allow_direct": True, "discard": "new", "metadata": IN_WEST}
            for name in buckets:
                configure(east, "CREATE", f"KV_{name}", 3, subjects=[f"$KV.{name}.>"], max_msgs_per_subject=1, **usual)
            configure(east, "CREATE", "OBJ_photos", 3, subjects=["$O.photos.C.>", "$O.photos.M.>"], **usual)
            furnish_bucket(s3_client(e1), photo)
            for name in ("OBJ_photos", *(f"KV_{name}" for name in buckets)):
                until_copied(east, name, "west")
        load = Load(stack, regions, buckets)
        load.until_all_are_written()
        objects_copied = len(load.s3.acknowledged)
        with e1.wire() as east:
            until_copied(east, "OBJ_photos", "west")
        regions.cut("east")
        load.until_all_are_written()  # so each bucket loses something
        for server in regions["east"]:
            server.kill()

        until_unreachable(w1, "east")
        plan = fail_over(w1, "east", "west", "--dry-run")
        shown = {name: int(seq) for name, seq in re.findall(r"KV_(\w+): continues from west-\d, at sequence (\d+)", plan)}
        before, began = load.acknowledged(), time.monotonic()
        objects_in_east = len(load.s3.acknowledged)
        interrupt_at(f"writable: {STREAMS + 1};|Done", command(w1, "east", "west", "--force"))
        print(f"{STREAMS + 1} streams take writes {time.monotonic() - began:.1f} s after the command")
        assert f"Done: {STREAMS + 1} of {STREAMS + 1}" in fail_over(w1, "east", "west")
        load.until_all_are_written()
        s3 = s3_client(regions["west"][1])
        check_bucket(s3, photo)
        s3.put_object(Bucket="photos", Key="new", Body=photo)
        until_on(west, "OBJ_photos", WEST)
        until(lambda: w1.health("?js-settled=true")[0] == 200, lambda: w1.health("?js-settled=true"))

        regions.heal()
        for server in regions["east"]:
            server.start()
        regions.until_healthy()
        for name in buckets:
            archived = f"archived before it was discarded account=A stream=KV_{name} "
            until(lambda archived=archived: any(archived in server.log_text() for server in regions["east"]), archived)
            until_copied(west, f"KV_{name}", "east", is_idle=False)
        assert "without a loss" in fail_over(w1, "west", "east")
        load.s3.until_written()
        load.writing.close()

        with e1.wire() as east:
            until_on(east, "KV_B", EAST)
            load.check_watchers(store(east, "$KV.B.end", "end")["seq"], ask(east, "STREAM.INFO.KV_B")["hw_jump"])
            stored = load.stored(east)
        lost = load.acknowledged() - stored
        assert lost <= before, lost - before
        assert len({(bucket, seq) for bucket, seq, _ in lost | stored}) == len(lost | stored)
        for name in buckets:
            kept = [seq for bucket, seq, _ in before & stored if bucket == name]
            assert min(seq for bucket, seq, _ in lost if bucket == name) > max([shown[name], *kept]), name
        load.s3.check(s3_client(e1), objects_copied, objects_in_east)
        check_bucket(s3_client(e1), photo)
        assert s3_client(e1).get_object(Bucket="photos", Key="new")["Body"].read() == photo


def next_job(wire):
    wire.pub("$JS.API.CONSUMER.MSG.NEXT.JOBS.C", "1", wire.new_inbox())
    return wire.take(lambda op: getattr(op, "subject", None) == "JOBS")


@test(only_ours=True)
def failover_asks_and_keeps_consumers_ttls_and_leases(context):
    with SuperCluster(context, {"east": 1, "west": 1}, jetstream=True, rtt_s=0) as regions:
        e1, w1 = regions
        with e1.wire() as east, w1.wire() as west:
            regions.until_healthy()
            bare = create_filled(east, "BARE", 1)
            jobs = create_filled(east, "JOBS", 1, metadata=IN_WEST, retention="workqueue", placement={"cluster": "east"})
            keys = {"subjects": ["KEYS.>"], "max_msgs_per_subject": 1, "allow_msg_ttl": True, "metadata": IN_WEST}
            configure(east, "CREATE", "KEYS", 1, **keys)
            ask(east, "CONSUMER.CREATE.JOBS.C", {"stream_name": "JOBS", "config": {"durable_name": "C", "ack_policy": "explicit"}})
            east.request(next_job(east).reply, "+ACK")
            ask(east, "HW.TXN", {"ops": [{"stream": name, "subject": name, "text": "both"} for name in ("BARE", "JOBS")]})
            store(east, "KEYS.held", "held", {"HW-Lease": "1h"})
            store(east, "KEYS.ends", "ends", {"HW-Lease": "5s"})
            store(east, "KEYS.expires", "expires", {"Nats-TTL": "5s"})
            for name in ("JOBS", "KEYS"):
                until_copied(east, name, "west")
            assert 'no cluster "East"; the clusters are' in fail_over(w1, "East", "west", code=2)
            assert "two different" in fail_over(w1, "west", "west", code=2)
            assert "not in the system account" in fail_over(w1, "east", "west", code=2, user="a")

            regions.cut("east")
            store(east, "JOBS", "only in the east")
            until_unreachable(w1, "east")
            assert 'reaches no server of cluster "west"' in fail_over(e1, "east", "west", code=2)
            for answer in ("", "no\n"):
                said = fail_over(w1, "east", "west", answer=answer, code=2)
                assert "nothing was changed" in said and "A > BARE: NO REPLICA" in said, said
                assert "A > JOBS: continues from west-1, at sequence 11 of 2" in said, said
            said = fail_over(w1, "east", "west", answer=" Yes\r\n", code=1)
            assert "Done: 2 of 3" in said and re.search("A > JOBS has its part .* BARE is offline", said), said
            assert "Reset the clients that keep one:\n  A > KEYS\nRestart" in said, said

            assert next_job(west).data.decode() == jobs[1]
            assert ask(west, "STREAM.INFO.JOBS")["config"]["placement"]["cluster"] == "west"
            configure(west, "CREATE", "KEYS", 1, **keys)  # as an application does at its start
            assert json.loads(west.request("KEYS.held", "other", {"HW-Lease": "1h"}).data)["error"]["err_code"] == 10071
            for key in ("ends", "expires"):
                ask(west, "STREAM.MSG.GET.KEYS", {"last_by_subj": f"KEYS.{key}"}, lambda got: not got.get("message", {}).get("data"))
            assert west.api("STREAM.INFO.BARE")["error"]["err_code"] == 10118
            store(east, "BARE", "cut off")

            regions.heal()
            e1.until_logged("archived before it was discarded account=A stream=JOBS")
            assert list(Path(e1.dir).glob("store/*/bad/stream-A-JOBS-*-12-*"))
            regions.until_healthy()
            assert messages_of(west, "BARE") == [*bare, "both", "cut off"]
            jump = ask(east, "STREAM.INFO.JOBS")["hw_jump"]
            assert jump["last_seq"] == 11 and store(east, "JOBS", "new")["seq"] == jump["next_seq"] > 12


@test(only_ours=True)
def failover_says_what_to_do_while_servers_are_missing(context):
    with SuperCluster(context, {"east": 2, "west": 3}, jetstream=True) as regions:
        e1, e2 = regions["east"]
        regions.until_healthy()
        with e1.wire() as east:
            create_filled(east, "S", 2, metadata=IN_WEST)
            reader = regions.server(until_copied(east, "S", "west")["cluster"]["read_replicas"][0]["name"])
        other = next(server for server in regions["west"] if server is not reader)

        def until_planned(text):
            return until(lambda: text in (said := fail_over(other, "east", "west", "--dry-run")) and said, text)

        e2.kill()
        assert "stop the rest of east" in until_planned("Only 1 of the 2 servers of east")
        e1.kill()
        reader.kill()
        assert "NO REPLICA" not in until_planned(f"its replica on {reader.name} is offline")
        reader.start()
        until_planned(f"continues from {reader.name}")
        assert "Done: 1 of 1" in fail_over(other, "east", "west", "--force")

        e1.start()
        until(lambda: e1.health()[0] == 200, "the return of east-1")
        interrupt_at("No progress.*S: takes writes, to be moved .east cannot take", command(e1, "west", "east"))
        e2.start()
        assert "Done: 1 of 1" in fail_over(e1, "west", "east")
        with other.wire() as west:
            until_on(west, "S", "east-1 east-2")


@test(only_ours=True)
def stream_that_was_lost_after_its_move_does_not_block_the_way_back(context):
    with SuperCluster(context, {"east": 1, "west": 1}, jetstream=True) as regions, regions["west"][0].wire() as west:
        e1, w1 = regions
        regions.until_healthy()
        create_filled(west, "BARE", 1)
        create_filled(west, "S", 1, metadata=IN_WEST)
        fail_over(w1, "west", "east")
        until_copied(west, "S", "west")
        wipe(e1)
        until_unreachable(w1, "east")
        fail_over(w1, "east", "west", "--force", code=1)
        e1.start()
        until_copied(west, "S", "east")
        said = fail_over(w1, "west", "east", code=1)
        assert "Done: 1 of 2" in said and "BARE: STAYS OFFLINE (its replica on east-1 is lost)" in said, said


@test(only_ours=True)
def planned_failover_moves_more_than_a_page_of_streams(context):
    with SuperCluster(context, {"east": 1, "west": 1}, jetstream=True) as regions, regions["east"][0].wire() as wire:
        regions.until_healthy()
        for i in range(520):
            configure(wire, "CREATE", f"S{i}", 1)
        messages = create_filled(wire, "LAST", 1, storage="memory")
        assert "Done: 521 of 521" in fail_over(regions["east"][0], "east", "west")
        assert ask(wire, "STREAM.INFO.LAST")["cluster"]["name"] == "west"
        assert messages_of(wire, "LAST") == messages


@test(only_ours=True)
def two_regions_that_fail_over_from_each_other_stay_apart(context):
    with SuperCluster(context, {"east": 1, "west": 1}, jetstream=True, rtt_s=0) as regions:
        e1, w1 = regions
        with e1.wire() as east, w1.wire() as west:
            regions.until_healthy()
            messages = create_filled(east, "S", 1, metadata=IN_WEST)
            until_copied(east, "S", "west")
            regions.cut("east")
            for server, other in ((e1, "west"), (w1, "east")):
                until_unreachable(server, other)
                fail_over(server, other, server.region, "--force")
            regions.heal()
            for server in regions:
                until(lambda server=server: "JetStream was split" in str(server.health()), server.health)
            until(lambda: not e1.far_servers() and not w1.far_servers(), "no link for messages")
            for wire, own in ((east, "east"), (west, "west")):
                store(wire, "S", own)
            for wire, own in ((east, "east"), (west, "west")):
                assert messages_of(wire, "S") == [*messages, own]


@test(only_ours=True)
def failover_needs_level_10_and_a_removed_server_is_not_ready(context):
    with SuperCluster(context, {"east": 1, "west": 1}, jetstream=True, room="max_cluster_level: 9") as regions:
        e1, w1 = regions
        regions.until_healthy()
        assert "needs cluster level 10" in fail_over(w1, "east", "west", code=2)
        administer(w1, "SERVER.REMOVE", {"peer": "east-1"})
        until(lambda: "was removed" in str(e1.health("?js-server-only=true")), "a probe that fails")
        assert e1.health("?js-enabled-only=true")[0] == 200


@test(only_ours=True)
def source_waits_for_an_origin_that_returns_as_a_mirror(context):
    with SuperCluster(context, {"east": 1, "west": 1}, jetstream=True) as regions, regions["west"][0].wire() as wire:

        def until_count(name, count):
            ask(wire, f"STREAM.INFO.{name}", wanted=lambda info: info.get("state", {}).get("messages", 0) >= count)

        messages = create_filled(wire, "S", 1)
        configure(wire, "CREATE", "COPY", 1, mirror={"name": "S"})
        configure(wire, "CREATE", "ALL", 1, sources=[{"name": "S"}])
        for name in ("COPY", "ALL"):
            until_count(name, len(messages))
        configure(wire, "UPDATE", "COPY", 1)
        ask(wire, "STREAM.DELETE.S")
        configure(wire, "CREATE", "S", 1, mirror={"name": "LATE"})
        ask(wire, "STREAM.INFO.ALL", wanted=lambda info: "the origin ends before" in str(info))
        configure(wire, "CREATE", "LATE", 1, mirror={"name": "COPY"})
        until_count("S", len(messages))
        configure(wire, "UPDATE", "S", 1, subjects=["S"])
        store(wire, "S", "new")
        until_count("ALL", len(messages) + 1)
        assert messages_of(wire, "ALL") == [*messages, "new"]
