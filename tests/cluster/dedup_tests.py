"""Each server stores the equal payloads of an account's replicated streams once."""

import os

from lib.cluster.disks import blobs_of, until_blobs
from lib.cluster.erasing import back_up, restore
from lib.cluster.replicas import configure, until_on
from lib.cluster.replicated import lead, three
from lib.cluster.rig import healthy_cluster
from lib.patient import nats
from run import test

CHUNK = 128 * 1024


async def read_from_each(cluster, objects):
    for member in cluster:
        lead(member, "OBJ_o")
        client = await nats.connect(f"nats://{member.client_url}")
        bucket = await client.jetstream().object_store("o")
        for name, data in objects.items():
            assert (await bucket.get(name)).data == data, f"{name} on {member.name}"
        await client.close()


@test(only_ours=True)
async def equal_objects_are_stored_once_in_encrypted_stores_and_their_backups(context):
    data = os.urandom(4 * CHUNK)
    objects = {"a": data, "b": data, "c": data, "unique": os.urandom(2 * CHUNK)}
    with three(context, 'segment_bytes: 1MB, key: "a key"') as cluster:
        client = await nats.connect(f"nats://{cluster['n1'].client_url}")
        bucket = await client.jetstream().create_object_store("o", replicas=3)
        for name, content in objects.items():
            await bucket.put(name, content)
        until_blobs(cluster, 12, 4)
        await bucket.delete("a")  # it has brought the blobs
        del objects["a"]
        until_blobs(cluster, 8, 4)
        await client.close()
        await read_from_each(cluster, objects)
        for member in cluster:
            back_up(context, member)
        for member in cluster:
            restore(context, member)
        for member in cluster:
            member.start()
        await read_from_each(cluster, objects)
        until_blobs(cluster, 8, 4)


def accounts(names):
    """Account C does not deduplicate."""
    limits = {"A": "enabled", "B": "enabled", "C": "{dedup: off}"}
    rows = (f"{name} {{ jetstream: {limits[name]}, users: [{{user: {name}, password: p}}] }}" for name in names)
    return "accounts {\n" + "\n".join(rows) + "\n}\n"


def put(member, account, payload):
    with member.wire(**{"user": account, "pass": "p"}) as wire:
        configure(wire, "CREATE", "S", 3)
        assert b'"seq"' in wire.request("S", payload).data
        until_on(wire, "S", 3)


@test(only_ours=True)
def accounts_share_no_payload(context):
    payload = os.urandom(CHUNK)
    with healthy_cluster(context.binary) as cluster:
        for member in cluster:
            member.stop()
            member.more = accounts("ABC")
        for member in cluster:
            member.start()
        cluster.until_healthy()
        first, lacking = cluster["n1"], cluster["n3"]
        for account in "ABCC":
            put(first, account, payload)
        lacking.stop()
        lacking.more = accounts("C")  # it keeps the streams of A and B in one place
        lacking.start()
        for account in "AB":
            put(first, account, payload)
        until_blobs([first, cluster["n2"]], 4, 2)
        lacking.until_at_rest()
        assert blobs_of(lacking) == (0, 0)
        lacking.reload(more=accounts("ABC"))
        until_blobs(cluster, 4, 2)
