"""The log says who has flushed a database."""

import re
from datetime import datetime

from lib.resp.wire import Error
from run import test

LINE = r'stream purged account=A stream=KV_(\w+) restore_at=(\S+) user="app" host="127.0.0.1" messages=(\d+)\n'


@test()
def each_flush_is_logged_as_a_purge_with_its_user_and_host(context):
    flush = "redis.call('flushdb') "
    dropped = flush + "while true do redis.call('rpush', 'l', ARGV[1]) end"
    cases = [
        ([("FLUSHDB",)], ["one"]),
        ([("FLUSHDB", "ASYNC"), ("FLUSHDB",)], ["one"]),
        ([("MULTI",), ("FLUSHDB",), ("EXEC",)], ["one"]),
        ([("EVAL", flush * 2, 0)], ["one"]),
        ([("EVAL", dropped, 0, "x" * 500_000)], []),
        ([("FLUSHALL",)], ["one", "two"]),
    ]
    with context.start(redis="databases: [one, two]") as servers, servers.client() as client:
        seen = set()
        for commands, buckets in cases:
            for database in 1, 0:
                client.ok("SELECT", database)
                client.ok("FLUSHDB")
                client.ok("MSET", "a", 1, "b", 2)
            seen |= lines(servers)
            with servers.client((servers.leader("one") + 1) % len(servers)) as other:
                before = datetime.now().astimezone()
                assert isinstance(other.pipeline(commands)[-1], Error) == (not buckets)
            new = sorted(lines(servers) - seen)
            assert [(bucket, count) for bucket, _, count in new] == [
                (one, "2") for one in buckets
            ], commands
            assert all(datetime.fromisoformat(time) >= before for _, time, _ in new)


def lines(servers):
    return {line for server in servers.cluster for line in re.findall(LINE, server.log_text())}
