"""The releases that can write a store first. `lives.py --release NAME=PATH` gives their servers."""

CURRENT = "current"  # the server under test
RELEASES = ("preview", "0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", CURRENT)
STOPOVER = "0.4.0"  # a rolling upgrade passes through it, if its release cannot run beside the current one
FIRST_WITH = {
    "clusters": "0.1.0",
    "tls": "0.1.0",
    "segment_bytes": "0.1.0",
    "s3": "0.2.0",
    "route compression": "0.2.0",
    "versions": "0.3.0",
    "status": "0.3.0",
    "backups": "0.3.0",
    "links to the current release": "0.3.0",
    "jumps": "0.4.0",
    "redis": "0.6.0",
}


def is_before(release, other):
    return RELEASES.index(release) < RELEASES.index(other)


def has(release, feature):
    return not is_before(release, FIRST_WITH[feature])
