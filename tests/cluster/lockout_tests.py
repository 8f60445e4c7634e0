"""Findings about what applications suffer while all servers and replicas are in place."""

import resource
import signal

from lib.cluster.commands import listed, until_found, until_shown
from lib.cluster.replicas import configure
from lib.cluster.rig import ACCOUNTS, store
from lib.memory_limit import BUCKET, publish_all
from lib.server import Server, until
from lib.wire import Wire
from run import test


@test(only_ours=True)
def a_change_that_waits_for_a_restart_is_a_warning_until_it_is_taken_back(context):
    with Server(context.binary, ACCOUNTS, monitor=True) as server:
        with open(f"{server.dir}/server.conf", "r+") as file:
            before = len(file.read())
            file.write("\nwebsocket { host: 127.0.0.1, port: -1, no_tls: true }\n")
            file.flush()
            server.signal(signal.SIGHUP)
            assert "127.0.0.1" not in until_found(context, server, "restart_pending", "Websocket.Port")["text"]
            until_shown(context, server.url, "warning")
            file.truncate(before)
        server.signal(signal.SIGHUP)
        until_shown(context, server.url, "ok")


@test(only_ours=True)
def a_full_bucket_is_critical_in_the_first_line_and_its_size_has_a_unit(context):
    with Server(context.binary, ACCOUNTS, monitor=True) as server, Wire(server.port) as wire:
        configure(wire, "CREATE", "S", 1, discard="new", max_bytes=2048)
        store(wire, "S", "x" * 1500, {"Nats-Msg-Id": "1"})
        until_shown(context, server.url, "warning", "Status: warning with 1 CRITICAL finding, as", "its max_bytes of 2.0 KiB")


@test(only_ours=True)
def an_index_that_outgrows_the_memory_is_a_warning(context):
    """The limit falls, as that takes less CPU than millions of keys. Only those of file buckets count."""
    with Server(context.binary, ACCOUNTS, monitor=True) as server, Wire(server.port) as wire:
        for name, storage in ("b", "file"), ("m", "memory"):
            configure(wire, "CREATE", f"KV_{name}", 1, subjects=[f"$KV.{name}.>"], storage=storage, **BUCKET)
            assert publish_all(server.port, ((f"$KV.{name}.{at}".encode(), b"", b"v") for at in range(40_000))) == (40_000, None)
        assert "index_outgrows_memory" not in listed(server)
        resource.prlimit(server.process.pid, resource.RLIMIT_RSS, (1 << 20, resource.RLIM_INFINITY))
        until_found(context, server, "index_outgrows_memory", "of 40000 keys and subjects has outgrown the server's memory of 1.0 MiB")
        resource.prlimit(server.process.pid, resource.RLIMIT_RSS, (resource.RLIM_INFINITY,) * 2)
        until(lambda: "index_outgrows_memory" not in listed(server))


@test(only_ours=True)
def a_refused_reload_is_a_warning_until_one_succeeds(context):
    """`holdwater -t` accepts this file, as it opens no log."""
    with Server(context.binary, ACCOUNTS, monitor=True) as server:
        with open(f"{server.dir}/server.conf", "r+") as file:
            before = len(file.read())
            file.write(f'\nlog_file: "{server.dir}/server.conf/log"\n')
            file.flush()
            server.signal(signal.SIGHUP)
            until_found(context, server, "reload_failed", "the last reload was refused")
            until_shown(context, server.url, "warning")
            file.truncate(before)
        server.signal(signal.SIGHUP)
        until_shown(context, server.url, "ok")
