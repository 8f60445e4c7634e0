"""`holdwater bucket list`, `export`, `import` and `history` on one server."""

import base64
import contextlib
import gzip
import json
import re
import resource
import select
import subprocess
import time
from datetime import UTC, datetime
from pathlib import Path

from lib import archive
from lib.bucket_data import as_lines, bucket, environment, exported, keys_of, kv_config
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import test

DAY_NS = 24 * 3600 * 10**9
TTLS = {"allow_msg_ttl": True}
GOOD = b'{"key":"a","value":"1"}\n'


@contextlib.contextmanager
def serving(context, conf="", **buckets):
    with Server(context.binary, conf) as server, Wire(server.port, timeout=HANG_S) as wire:
        for name, more in buckets.items():
            assert "error" not in wire.api(f"STREAM.CREATE.KV_{name}", kv_config(name, **more))
        yield server, wire


def put(wire, path, value=b"", headers=None):
    ack = json.loads(wire.request(f"$KV.{path}", value, headers).data)
    assert "error" not in ack, ack


def state(wire, name):
    return wire.api(f"STREAM.INFO.KV_{name}")["state"]


def entries(wire, name):
    """By the server's own account."""
    found, page = {}, {"more": True, "last": ""}
    while page["more"]:
        page = wire.api(f"HW.KEYS.KV_{name}", {"values": True, "expiry": True, "after": page["last"]})
        found |= {entry["key"].split(".", 2)[2]: entry for entry in page["keys"]}
    return found


def seconds(text):
    return datetime.fromisoformat(text).timestamp()


def in_days(days):
    return datetime.fromtimestamp(time.time() + days * 24 * 3600, UTC).isoformat()


def file_with(server, data):
    path = Path(server.dir, "lines.jsonl")
    path.write_bytes(data)
    return path


@test()
def an_export_and_its_import_keep_each_byte_and_header(context):
    values = {"text": 'Grüße "\\\n\t\u2028\ufffd😀'.encode(), "empty": b"", "flags.bytes": bytes(range(256)), "flags.zero": b"a\0b",
              "flags.large": b"\xff" * 2**20, "flagship": b"1", "odd:näme": b"2"}
    with serving(context, old={}, new={}, part={}) as (server, wire):
        for key, value in values.items():
            put(wire, f"old.{key}", value)
        put(wire, "old.typed", b"{}", "NATS/1.0\r\nTag: a\r\nTag: b\r\nNats-Expected-Last-Subject-Sequence: 0\r\nNats-Msg-Id: x\r\n\r\n")
        put(wire, "old.gone", b"", {"KV-Operation": "DEL"})
        path = Path(server.dir, "old.jsonl")
        assert "Exported 8 keys of old" in bucket(server, "export", "old", path).stderr and path.stat().st_mode & 0o077 == 0
        lines = keys_of(path.read_text())
        assert lines["text"] == {"value": values["text"].decode()} and lines["flags.zero"] == {"base64": "YQBi"}
        assert lines["typed"] == {"value": "{}", "headers": ["Tag: a", "Tag: b"]}

        for _ in range(2):
            said = bucket(server, "import", "new", path).stdout
            assert "Imported 8 keys into new" in said and re.search("Keys that NATS clients refuse.*: 1, first in line 7", said), said
            assert {key: base64.b64decode(entry["value"]) for key, entry in entries(wire, "new").items()} == values | {"typed": b"{}"}
        assert exported(server, "new") == lines

        flags = {"flags.bytes", "flags.zero", "flags.large"}
        assert set(exported(server, "old", "--prefix", "flags.")) == flags and not exported(server, "old", "--prefix", "none")
        assert "lack the prefix: 4" in bucket(server, "import", "part", path, "--prefix", "flags").stdout
        assert set(entries(wire, "part")) == flags | {"flagship"}
        assert "without wildcards" in bucket(server, "export", "old", "--prefix", "flags.>", code=2).stderr
        assert "nats kv add none" in bucket(server, "import", "none", path, code=2).stderr
        wire.api("STREAM.CREATE.OBJ_files", {"name": "OBJ_files", "subjects": ["$O.files.>"]})
        said = bucket(server, "import", "files", path, code=2).stderr
        assert "files is an object bucket" in said and "kv add" not in said, said


@test()
def expiries_move_with_their_keys_and_leases_stay_with_their_holders(context):
    lasting = TTLS | {"max_age": 10 * DAY_NS}
    with serving(context, old=lasting, new=lasting, plain={}, short=TTLS | {"max_age": DAY_NS // 2}) as (server, wire):
        put(wire, "old.usual", b"1")
        put(wire, "old.own", b"2", {"Nats-TTL": "24h"})
        put(wire, "old.touched", b"3", {"Nats-TTL": "1h"})
        put(wire, "old.kept", b"4")
        put(wire, "old.lock", b"5", {"HW-Lease": "1h"})
        put(wire, "old.copied", b"6", {"Nats-TTL": "never", "HW-Lease": "1h", "HW-Copied-Expiry": "4102444800000"})
        for key, ttl in ("touched", "48h"), ("kept", "never"):
            assert wire.api("HW.TOUCH.KV_old", {"subject": f"$KV.old.{key}", "ttl": ttl})["success"]
        text = bucket(server, "export", "old").stdout
        lines, before = keys_of(text), entries(wire, "old")
        assert lines["lock"] == {"value": "5", "lease": True} and lines["kept"]["expires"] == "never"
        assert lines["copied"] == {"value": "6", "expires": "2100-01-01T00:00:00Z"}
        path = file_with(server, text.encode() + as_lines([{"key": "past", "value": "7", "expires": "2020-01-01T01:00:00+01:00"}]))

        began = time.time()
        said = bucket(server, "import", "new", path).stdout
        took, after = time.time() - began, entries(wire, "new")
        assert "have expired: 1" in said and re.search("are leases.*: 1,", said), said
        assert set(after) == {"usual", "own", "touched", "kept", "copied"} and "expires" not in after["kept"]
        for key in "usual", "own", "touched":
            assert lines[key]["expires"] == before[key]["expires"]
            assert 0 <= seconds(after[key]["expires"]) - seconds(before[key]["expires"]) + 0.1 <= took + 1.2, (before, after)

        assert re.search("expire earlier.*: 4,", bucket(server, "import", "short", path).stdout)
        refused = bucket(server, "import", "plain", path, code=2).stderr
        assert "line 2 of" in refused and "--ignore-expiry" in refused and state(wire, "plain")["messages"] == 0
        bucket(server, "import", "plain", path, "--ignore-expiry")
        assert {key: line.get("expires") for key, line in exported(server, "plain").items()} == dict.fromkeys([*after, "past"])


@test()
def a_repeated_import_leaves_the_history_of_a_key_alone(context):
    with serving(context, b=TTLS | {"max_msgs_per_subject": 64}) as (server, wire):
        def run(lines):
            """If the server stalls, the import sends its puts again. A later put is stored behind them."""
            said = bucket(server, "import", "b", stdin=as_lines(lines)).stdout
            put(wire, "b.later")
            return said

        def values(key):
            return [each["value"] for each in json.loads(bucket(server, "history", "b", key, "--json").stdout)["history"]]

        keys = [f"{name}{end}" for name in "zyxwvuts" for end in ("-a", ".a", "")]
        run([{"key": key, "value": "before"} for key in keys + [f"v.{number}" for number in range(100)]])
        lines = [{"key": "z", "value": "replaced below"}] + [{"key": key, "value": "after", "headers": ["A: 1", "B: 2"]} for key in keys]
        run(lines)
        last_seq, history = state(wire, "b")["last_seq"], values("z")
        assert list(dict.fromkeys(history)) == ["before", "after"]
        assert "no new revision: 24" in run(lines) and state(wire, "b")["last_seq"] == last_seq + 1

        run([{"key": "z", "value": "after"}, lines[-1] | {"expires": in_days(1)}])
        assert len(values("z")) > len(history) and values("s") == ["after"]


@test()
def an_import_names_a_bad_line_and_takes_files_as_people_save_them(context):
    with serving(context, b={}, small={"max_bytes": 60}, cache={"max_bytes": 60, "discard": "old"}) as (server, wire):
        for line, cause in {
            b'{"key":"b","value":"1"': "not valid JSON",
            b'{"key":"b","value":"1"},': "text follows",
            b'{"key":"b","value":"1"}\r{"key":"c","value":"1"}': "CR alone",
            b'[{"key":"b","value":"1"}]': "jq -c",
            b'b,1': "no JSON object",
            b'{"key":"b","vaule":"1"}': 'did you mean "value"',
            b'{"key":"b","value":"1","value":"2"}': "twice",
            b'{"key":"b","value":null}': "needs either",
            b'{"key":"b","value":{"n":1}}': "text in quotes: convert the file with jq -c 'if has",
            b'{"key":"b","value":"\xe4"}': "not UTF-8",
            b'{"key":"b","value":"\\ud800"}': "surrogate",
            b'{"key":"b","base64":"!"}': "not valid base64",
            b'{"value":"1"}': 'no "key"',
            b'{"key":"b c","value":"1"}': "blank",
            b'{"key":"b.>","value":"1"}': "wildcard",
            b'{"key":"user:1","value":"1"}': 'add --redis-keys or write it as "user.1"',
            '{"key":"zoë@example.org","value":"1"}'.encode(): '"zo=C3=AB=40example=2Eorg"',
            b'{"key":"b","key_base64":"Yg==","value":"1"}': "needs either",
            b'{"key":"b","value":"{\\"tea\\":3}","headers":["HW-Type: hash"]}': "HW-Type is hash",
            b'{"key":"b","value":"[]","headers":["HW-Type: list"]}': "HW-Type is list",
            b'{"key":"b","value":"[\\"a\\"]","headers":["HW-Type: queue"]}': "HW-Type must be",
            b'{"key":"b","value":"1","expires":"2100-01-01 00:00"}': "with its zone",
            b'{"key":"b","value":"1","headers":["Nats-Rollup: all"]}': "the server's",
            b'{"key":"b","value":"1","headers":["A: 1\\r\\nB: 2"]}': "one line",
            b'{"key":"%s","value":"1"}' % (b"k" * 5000): "key is longer",
            b'{"key":"b","value":"%s"}' % (b"v" * (2**20 + 1)): "at most",
            b"x" * 2**23: "longer than any",
        }.items():
            said = bucket(server, "import", "b", file_with(server, GOOD + line + b"\n" + GOOD), code=2).stderr
            assert "line 2 of " in said and cause in said and "Nothing was imported" in said, said
        for data, cause in (GOOD.decode().encode("utf-16"), "UTF-16"), (gzip.compress(GOOD, mtime=0), "zcat"), (b"\n", "is empty"):
            assert cause in bucket(server, "import", "b", file_with(server, data), code=2).stderr
        assert state(wire, "b")["messages"] == 0

        assert "Only the 1 key before" in bucket(server, "import", "b", stdin=GOOD + b"oops\n", code=2).stderr
        saved = b'\xef\xbb\xbf{"key":"b","value":"2"}\r\n\r\n { "value" : "\\u00e4\\ud83d\\ude00", "key" : "c", "expires" : null }'
        bucket(server, "import", "b", file_with(server, saved))
        assert exported(server, "b") == {"a": {"value": "1"}, "b": {"value": "2"}, "c": {"value": "ä😀"}}

        two = GOOD + GOOD.replace(b'"a"', b'"b"')
        assert re.search("b of line 2 was not stored: .*maximum bytes", bucket(server, "import", "small", stdin=two, code=2).stderr)
        assert "has evicted" in bucket(server, "import", "cache", stdin=two, code=1).stdout


@test()
def an_import_takes_the_names_of_Redis_when_it_is_told(context):
    with serving(context, b={}) as (server, wire):
        lines = as_lines({"key": key, "value": "v"} for key in ("user:1", "a b.c", "", "zoë"))
        assert "Imported 4 keys into b.\n" == bucket(server, "import", "b", "--redis-keys", file_with(server, lines)).stdout
        assert set(entries(wire, "b")) == {"user.1", "a=20b=2Ec", "=", "zo=C3=AB"}
        export = bucket(server, "export", "b").stdout.encode()
        assert "leave out --redis-keys" in bucket(server, "import", "b", "--redis-keys", stdin=export, code=2).stderr


@test()
def keys_that_are_not_UTF_8_are_listed_exported_and_imported(context):
    keys = sorted([b"n\xe4me", b"n\xf6me", b"n\xff.a", b"n\xff.b", "näme".encode(), "n\ufffdE4me".encode(), b"z"])
    with serving(context, old=TTLS, new={"max_msgs_per_subject": 5}) as (server, wire):
        for number, key in enumerate(keys):
            wire.send(b"PUB $KV.old.%b 1\r\n%d\r\n" % (key, number))
        until(lambda: state(wire, "old")["messages"] == len(keys))

        names = [""]
        for _ in keys:
            page = wire.api("HW.KEYS.KV_old", {"limit": 1, "after": names[-1]})
            names += page["keys"]
            assert page.get("last", names[-1]) == names[-1]
        assert len(set(names[1:])) == len(keys) and not page["more"] and names[2] == "$KV.old.n\ufffdE4me", names
        folder = wire.api("HW.KEYS.KV_old", {"prefix": "$KV.old.", "folders": True})["keys"][-2]
        for request in {"prefix": folder}, {"filter": folder + "*"}, {"from": folder, "to": names[-1]}:
            assert wire.api("HW.KEYS.KV_old", request)["keys"] == names[-3:-1]

        export = bucket(server, "export", "old").stdout
        lines = [json.loads(line) for line in export.splitlines()[1:-1]]
        assert [line["key"].encode() if "key" in line else base64.b64decode(line["key_base64"]) for line in lines] == keys
        assert "Redis clients do not find" in bucket(server, "import", "new", stdin=export.encode()).stdout
        assert f"no new revision: {len(keys)}" in bucket(server, "import", "new", stdin=export.encode()).stdout
        assert bucket(server, "export", "new").stdout.splitlines()[1:] == export.splitlines()[1:]

        assert "error" not in wire.api("HW.TOUCH.KV_old", {"subject": names[-2], "ttl": "1h"})
        delete = {"op": "delete", "bucket": "old", "key": names[2].removeprefix("$KV.old.")}
        assert "error" not in wire.api("HW.TXN", {"ops": [delete]})
        assert wire.api("HW.KEYS.KV_old")["keys"] == [names[1], *names[3:]]


@test()
def an_export_that_broke_off_is_not_taken_for_whole(context):
    with serving(context, old={}, new={}) as (server, wire):
        bucket(server, "import", "old", stdin=as_lines({"key": f"k{number}", "value": "v" * 100} for number in range(100)))
        whole = bucket(server, "export", "old").stdout.encode()
        at_line = whole[:whole.rindex(b'{"export"')]
        for cut in at_line, at_line[:-20], whole[:-3], at_line + whole:
            assert "is not whole" in bucket(server, "import", "new", file_with(server, cut), code=2).stderr
        assert state(wire, "new")["messages"] == 0
        assert "is not whole" in bucket(server, "import", "new", stdin=at_line, code=2).stderr

        path = file_with(server, b"an earlier export")
        failed = bucket(server, "export", "old", path, code=2, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (5000, 5000)))
        assert "cannot write" in failed.stderr and "no key-value bucket" in bucket(server, "export", "none", path, code=2).stderr
        assert path.read_bytes() == b"an earlier export" and list(path.parent.glob("lines.*")) == [path]


@test()
def entries_of_an_unknown_kind_are_reported(context):
    with serving(context, new={}) as (server, wire):
        config = kv_config("old", subjects=["$KV.old.>", "pages.>"])
        of_a_later_release = (1, time.time_ns(), "$KV.old.queue", b"NATS/1.0\r\nHW-Type: graph\r\n\r\n", b"[]")
        assert "error" not in archive.restore(wire, "KV_old", archive.v1("KV_old", config, [[of_a_later_release]]), config)
        put(wire, "old.plain", b"1")
        put(wire, "old.merged", b"2", {"KV-Operation": "MERGE"})
        wire.request("pages.1", b"3")

        done = bucket(server, "export", "old", code=1)
        assert set(keys_of(done.stdout)) == {"plain"}
        for text in "queue: this version does not know its kind, graph", "MERGE", "pages.1", "left out: 3":
            assert text in done.stderr, done.stderr
        assert "had left out: 3" in bucket(server, "import", "new", stdin=done.stdout.encode(), code=1).stdout
        assert "does not know: 3 (" in bucket(server, "list", "old").stdout
        assert "of the unknown kind graph" in bucket(server, "history", "old", "queue").stdout


@test()
def the_list_of_buckets_tells_keys_from_old_values_and_markers(context):
    with serving(context, b={"max_msgs_per_subject": 5, "max_bytes": 2**20}, a={"storage": "memory"}) as (server, wire):
        assert "error" not in wire.api("STREAM.CREATE.ORDERS", {"name": "ORDERS"})
        sizes = [0]
        for key, value, headers in ("x", b"o" * 2000, None), ("y", b"o", None), ("x", b"new", None), ("y", b"", {"KV-Operation": "DEL"}):
            put(wire, f"b.{key}", value, headers)
            sizes.append(state(wire, "b")["bytes"])
        put(wire, "a.x", b"1")
        a, b = json.loads(bucket(server, "list", "--json").stdout)["buckets"]
        nothing = {"count": 0, "bytes": 0}
        assert b == {"name": "b", "kind": "key-value", "bytes": sizes[4], "max_bytes": 2**20, "other_bytes": 0, "unknown": nothing,
                     "current": {"count": 1, "bytes": sizes[3] - sizes[2]}, "old_versions": {"count": 2, "bytes": sizes[2]},
                     "open_uploads": nothing, "pages": nothing, "markers": {"count": 1, "bytes": sizes[4] - sizes[3]}}
        assert a["current"] == {"count": 1, "bytes": state(wire, "a")["bytes"]}
        assert [re.split("  +", line) for line in bucket(server, "list", "b").stdout.splitlines()] == [
            ["BUCKET", "KIND", "SIZE", "LIMIT", "CURRENT", "OLD VERSIONS", "OPEN UPLOADS", "MARKERS", "OTHER"],
            ["b", "key-value", "2.1 KiB", "1.0 MiB", "1 (40 B)", "2 (2.0 KiB)", "0", "1 (72 B)", "0 B"]]
        assert "no bucket ORDERS" in json.loads(bucket(server, "list", "ORDERS", "--json", code=2).stdout)["error"]


@test()
def a_history_has_whole_values_and_only_proven_authors(context):
    users = "authorization { users: [{user: ada, password: a}] }\nno_auth_user: ada"
    with serving(context, users, b={"max_msgs_per_subject": 9}) as (server, wire):
        long = "word " * 2000
        put(wire, "b.k", b"first\nline \x1b[2J", {"HW-Author": "boss"})
        assert "stores no authors" in bucket(server, "history", "b", "k").stdout
        bucket(server, "set", "b", "--authors", "on")
        put(wire, "b.k", long)
        put(wire, "b.other", b"no")
        put(wire, "b.k", b"\xff\0")
        put(wire, "b.k", b"", {"KV-Operation": "DEL"})
        history = json.loads(bucket(server, "history", "b", "k", "--json").stdout)["history"]
        times = [each.pop("time") for each in history]
        assert times == [wire.api("STREAM.MSG.GET.KV_b", {"seq": seq})["message"]["time"] for seq in (1, 2, 4, 5)]
        assert history == [{"revision": 1, "operation": "put", "unverified_author": "boss", "value": "first\nline \x1b[2J"},
                           {"revision": 2, "operation": "put", "author": "ada", "value": long},
                           {"revision": 4, "operation": "put", "author": "ada", "base64": "/wA="},
                           {"revision": 5, "operation": "delete", "author": "ada"}]
        assert all(time.endswith("Z") for time in times) and bucket(server, "history", "b", "k").stdout == (
            f"Revision 1, put at {times[0]} by boss (unverified):\n    first\n    line \\x1b[2J\n"
            f"Revision 2, put at {times[1]} by ada:\n    {long}\n"
            f"Revision 4, put at {times[2]} by ada, in base64:\n    /wA=\n"
            f"Revision 5, delete at {times[3]} by ada\n")
        assert "no value or marker of the key none" in bucket(server, "history", "b", "none", code=2).stderr
        assert "without wildcards" in bucket(server, "history", "b", ">", code=2).stderr


@test()
def a_long_import_shows_its_progress_and_notices_a_deleted_bucket(context):
    with serving(context, b={}) as (server, wire):
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE)
        with subprocess.Popen([server.binary, "bucket", "import", "b"], env=environment(server.url), bufsize=0, **pipes) as process:
            until(lambda: process.stdin.write(GOOD) and select.select([process.stderr], [], [], 0.1)[0], "progress")
            assert re.match(rb"Imported \d+ keys so far", process.stderr.readline())
            assert wire.api("STREAM.DELETE.KV_b")["success"]
            assert b"has been deleted" in process.communicate(timeout=HANG_S)[1] and process.returncode == 2
