"""A server under ulimit -d or ulimit -v, which also count memory that is never touched."""

import json
import os

from lib.server import Server
from lib.wire import Wire
from run import test

LIMIT = 512 << 20


class LimitedServer(Server):
    def __init__(self, binary, limit, conf):
        super().__init__(binary, conf)
        self.prefix = ["prlimit", f"--{limit}={LIMIT}", f"--stack={8 << 20}"]

    def launch(self, words, expected=(), env=None):
        super().launch([*self.prefix, *words], expected, env)


@test(heavy=True)
def idle_threads_leave_half_of_a_small_memory_limit(context):
    for limit, field in (("data", "VmData"), ("as", "VmSize")):
        with LimitedServer(context.binary, limit, "workers: 40") as server:
            with Wire(server.port) as wire:
                assert b'"streams":0' in wire.request("$JS.API.INFO", "").data
            with open(f"/proc/{server.process.pid}/status") as file:
                status = dict(line.split(":", 1) for line in file)
            assert int(status["Threads"]) >= 40
            assert int(status[field].split()[0]) * 1024 < LIMIT // 2, limit


def get(wire, stream, seq):
    return wire.request(f"$JS.API.DIRECT.GET.{stream}", json.dumps({"seq": seq})).data


@test(heavy=True)
def the_caches_of_many_workers_fit_into_a_small_memory_limit(context):
    streams, messages, payload = 16, 80, os.urandom(512 << 10)
    with LimitedServer(context.binary, "data", f"workers: {streams}") as server:
        with Wire(server.port) as wire:
            for name in (f"S{number}" for number in range(streams)):
                config = json.dumps({"name": name, "allow_direct": True})
                wire.request(f"$JS.API.STREAM.CREATE.{name}", config)
                for seq in range(1, messages + 1):
                    answer = wire.request(name, f"{name} {seq}".encode() + payload)
                    assert json.loads(answer.data)["seq"] == seq
                    assert get(wire, name, seq) == f"{name} {seq}".encode() + payload
                for seq in range(1, messages + 1):
                    assert get(wire, name, seq) == f"{name} {seq}".encode() + payload
