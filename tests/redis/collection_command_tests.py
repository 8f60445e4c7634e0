"""Where the commands for collections differ from Valkey's on purpose. oracle_tests.py compares the rest."""

from lib.resp.wire import Error
from run import test


@test(servers=(1,))
def counts_that_nothing_bounds_get_errors(context):
    with context.start() as servers, servers.client() as client:
        large = "x" * 100_000
        assert client.pipeline(
            [["SADD", "set", large], ["HSET", "hash", "a", 1], ["ZADD", "zset", 1, "a"]]
        ) == [1, 1, 1]
        for name, key in ("SRANDMEMBER", "set"), ("HRANDFIELD", "hash"), ("ZRANDMEMBER", "zset"):
            assert client.call(name, key, -(10**9)) == Error(
                "ERR value is out of range, count must be at least -1000000"
            )
        assert client.call("SRANDMEMBER", "set", -(10**6)) == Error(
            "ERR the reply would exceed 32 MiB"
        )
        assert client.call("SUNION", *["set"] * 10_001) == Error(
            "ERR a command may combine at most 10000 keys"
        )
        assert client.call("XREAD", "STREAMS", *["s"] * 10_001, *[0] * 10_001) == Error(
            "ERR XREAD may name at most 10000 streams"
        )
        assert client.call("SINTER", *["set"] * 10_000) == [large.encode()]


@test(servers=(1,))
def approximate_trims_take_the_oldest_entries_in_hundreds(context):
    with context.start() as servers, servers.client() as client:
        client.pipeline(
            ["XADD", "s", "MAXLEN", "~", 600, number, "a", "b"] for number in range(1, 751)
        )
        assert client.call("XLEN", "s") == 650
        assert client.call("XTRIM", "s", "MAXLEN", "~", 551) == 0
        assert client.call("XTRIM", "s", "MAXLEN", "~", 10, "LIMIT", 50) == 50
        assert client.call("XTRIM", "s", "MINID", "~", 550) == 300
        assert client.call("XRANGE", "s", "-", "+", "COUNT", 1) == [[b"451-0", [b"a", b"b"]]]
        assert client.call("XTRIM", "s", "MAXLEN", "~", 0, "LIMIT", 0) == 300
        assert client.pipeline([["XLEN", "s"], ["XADD", "s", "750-*", "a", "b"]]) == [0, b"750-1"]


@test(servers=(1,))
def an_entry_gets_its_id_from_the_clock(context):
    with context.start() as servers, servers.client() as client:
        commands = [
            ["MULTI"],
            ["TIME"],
            ["XADD", "s", "*", "a", 1],
            ["XADD", "s", "*", "a", 2],
            ["EXEC"],
        ]
        (seconds, microseconds), *ids = client.pipeline(commands)[-1]
        ms = int(seconds) * 1000 + int(microseconds) // 1000
        assert ids == [b"%d-0" % ms, b"%d-1" % ms]


@test(servers=(1,))
def random_picks_reach_every_element(context):
    """Chance fails this less than once in 10**15 runs."""
    with context.start() as servers, servers.client() as client:
        members = {b"%d" % number * 1000 for number in range(8)}
        assert client.call("SADD", "set", *members) == len(members)
        assert set(client.call("SRANDMEMBER", "set", -400)) == members
        assert {
            member
            for picks in client.pipeline([["SRANDMEMBER", "set", 3]] * 100)
            for member in picks
        } == members
        assert (
            set(client.pipeline([["SPOP", "set"], ["SADD", "set", *members]] * 300)[::2]) == members
        )


@test(servers=(1,))
def the_commands_of_a_round_see_what_was_kept_and_nothing_that_was_dropped(context):
    dropped = """redis.call('lset', KEYS[1], 0, 'dropped') redis.call('rpush', KEYS[1], 'dropped')
                 redis.call('set', 'k', string.rep('x', 1100000))"""
    with context.start() as servers, servers.client() as client:
        for count in 3, 3000:
            key, rest = f"list{count}", [b"%d" % number for number in range(1, count)]
            replies = client.pipeline(
                [
                    ["RPUSH", key, "first", *rest],
                    ["LSET", key, 0, "kept"],
                    ["EVAL", dropped, 1, key],
                    ["LRANGE", key, 0, -1],
                    ["RENAME", key, "other"],
                    ["LSET", "other", 0, "renamed"],
                    ["RENAME", "other", key],
                    ["LINDEX", key, 0],
                    ["LSET", key, -1, "last"],
                ]
            )
            assert "max_payload" in replies[2].text
            assert replies[3:] == [[b"kept", *rest], "OK", "OK", "OK", b"renamed", "OK"]
            assert client.call("LRANGE", key, 0, -1) == [b"renamed", *rest[:-1], b"last"]
