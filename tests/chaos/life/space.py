"""Events that fill the volumes: "Full disk" in docs/operations/recovery.md."""

import itertools

from lib.server import until
from life.applications import DELETE, PURGE, Bucket, batches
from life.releases import CURRENT
from life.volume import MIB

VALUE = 400_000  # bytes
NO_SPACE = {10023, 10047, 10077}
# Of a volume. Among five servers, two buckets may share only one, and each majority accepts up to the
# limit without it. That server must be able to hold the kept bucket and a third of the other.
KEPT_PERCENT_MAX = 40


def new_bucket(life, name, prefix="KV_"):
    bucket = Bucket(life, f"life-{name}", keys=0, sizes=(VALUE, VALUE), writes=0, prefix=prefix)
    bucket.silence_s = 15  # a put may wait for cleaning, and sending it again adds to that
    bucket.create()
    return bucket


def values_in(life, percent):
    return life.settings.volume_mib * MIB * percent // 100 // VALUE


def usage_of_fullest(life):
    """It asks no leader: on full volumes, an earlier release may have none."""
    return life.usage(min(life.nodes, key=lambda node: node.volume.free_bytes()))


def remove_stream(life, bucket):
    life.nats("stream", "rm", bucket.stream, "--force", or_else="not")


def is_stalled_by_an_earlier_release(life):
    """Its leader does not answer puts while both followers are full. The server under test has to."""
    if any(node.release == CURRENT for node in life.nodes):
        return False
    return sum(node.volume.free_bytes() < life.settings.volume_mib * MIB // 10 for node in life.nodes) >= 2


def is_refused(life, wire, bucket, keys):
    """Puts them, until all are stored or one is refused for lack of space."""
    failed = dict.fromkeys(keys)

    def is_decided():
        nonlocal failed
        failed = bucket.publish(wire, {key: bucket.new_value() for key in failed})
        errors = set(failed.values())
        if errors == {None} and is_stalled_by_an_earlier_release(life):
            life.tell("  puts get no answer")
            return True
        return not failed or NO_SPACE & errors

    until(is_decided, lambda: f"{bucket.stream} stores or refuses a put: {bucket.last_error}")
    return bool(failed)


def large_bucket(life, percent):
    """With its values, the messages take so much of the volume. That is within the default limit."""
    bucket = new_bucket(life, "large")
    stored = max(node.get("/jsz")["storage"] for node in life.nodes)
    bucket.keys = [bucket.key(number) for number in range(values_in(life, percent) - stored // VALUE)]
    return bucket


def twice_over(life, bucket):
    return bucket.keys + life.chance.choices(bucket.keys, k=values_in(life, 70))


def store_all(life, bucket, keys):
    bucket.put(keys)
    life.settle()
    life.check_replicas(bucket)
    remove_stream(life, bucket)


def overwrite(life, percent):
    bucket = large_bucket(life, percent)
    store_all(life, bucket, twice_over(life, bucket))


def overwrite_until_refused(life):
    """For an earlier release. Returns what the next one has to do: store all, though nothing is deleted."""
    bucket = large_bucket(life, 60)
    with life.nodes[0].wire() as wire:
        for keys in batches(twice_over(life, bucket), bucket.batch):
            if is_refused(life, wire, bucket, keys):
                break
    life.tell(f"  {usage_of_fullest(life)}")
    return lambda: store_all(life, bucket, life.chance.sample(bucket.keys, len(bucket.keys) // 2))


def write_side_by_side(life, buckets, count):
    """So that each segment has values of all. Returns whether a put was refused for lack of space."""
    with life.chance.choice(life.nodes).wire() as wire:
        for bucket in itertools.islice(itertools.cycle(buckets), count // 4):
            keys = [bucket.key(len(bucket.keys) + at) for at in range(4)]
            bucket.keys += keys
            if is_refused(life, wire, bucket, keys):
                return True
    return False


def until_refused(life, buckets, before=lambda: None):
    before()
    while not write_side_by_side(life, buckets, 32):
        assert len(buckets[0].keys) < values_in(life, 100), "more is acknowledged than a volume holds"
        if len(buckets[-1].keys) >= values_in(life, KEPT_PERCENT_MAX):
            buckets = buckets[:1]
        before()
    life.tell(f"  full; {usage_of_fullest(life)}")


def fill_up(life, by, remedy):
    """Returns the function that frees the volumes."""
    # The nats tool purges a KV_ stream only at a terminal.
    buckets = new_bucket(life, "spare", "KV_" if "keys" in remedy else ""), new_bucket(life, "kept")
    (until_refused if by == "clients" else fill_by_another_program)(life, buckets)
    return lambda: free(life, buckets, remedy)


def fill_by_another_program(life, buckets):
    write_side_by_side(life, (buckets[0], *buckets), values_in(life, 60))
    group = life.nodes.group(buckets[0].stream)

    def occupy():
        for node in group:
            node.volume.occupy()

    def warns(report):
        is_only_near = report["status"] == "warning" and all(each.get("kind", "").endswith("_filling") for each in report["warnings"])
        if report["status"] == "ok" or is_only_near:  # cleaning may have made room since
            occupy()
            write_side_by_side(life, buckets[:1], 32)
        return report["status"] not in ("ok", "unknown") and not is_only_near

    until_refused(life, buckets[:1], occupy)
    life.until_status(warns, "the disks are full")


def purge(life, bucket):
    life.nats("stream", "purge", bucket.stream, "--force")
    bucket.removed(bucket.keys)


def purge_range(life, bucket):
    keys = sorted(bucket.keys, key=lambda key: bucket.model.last(key).seq)
    life.nats("stream", "purge", bucket.stream, f"--seq={bucket.model.last(keys[-5]).seq}", "--force")
    bucket.removed(keys[:-5])


def replace_stream(life, bucket):
    remove_stream(life, bucket)
    bucket.removed(bucket.keys)
    bucket.create()


REMEDIES = {
    "purge": purge,
    "purge range": purge_range,
    "remove stream": replace_stream,
    "delete keys": lambda life, bucket: bucket.delete(list(bucket.model.sure), DELETE),
    "purge keys": lambda life, bucket: bucket.delete(list(bucket.model.sure), PURGE),
}


def free(life, buckets, remedy):
    """A full store serves reads. After the remedy, a third of what was removed has to fit again."""
    spare, _ = buckets
    leader = life.nodes.group(spare.stream)[0]
    spare.model.check(found := spare.read(leader), f"{spare.stream} on {leader.name}, which is full")
    REMEDIES[remedy](life, spare)
    life.tell(f"  removed {len(found) * VALUE // MIB} MiB")
    life.work(1)
    life.tell("  writes work")
    spare.put(spare.keys[: len(found) // 3])
    for node in life.nodes:
        node.volume.vacate()
    life.settle()
    for bucket in buckets:
        life.check_replicas(bucket)
        remove_stream(life, bucket)


def fill(life, by, remedy):
    recover = fill_up(life, by, remedy)
    recover()
