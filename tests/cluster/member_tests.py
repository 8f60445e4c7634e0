"""Who is there: servers find each other, leave and come back, and clients hear of it."""

import asyncio
import contextlib
import json
import random
import select
import signal
import socket

from lib.cluster.gateways import HASH_OF_RIGHT
from lib.cluster.rig import Cluster
from lib.patient import nats
from lib.server import free_port, until
from run import Skip, test


def next_info(wire):
    """What a server tells of itself unasked."""
    while True:
        op = wire.next()
        if isinstance(op, str) and op.startswith("INFO "):
            return json.loads(op[5:])


def info_with(wire, urls):
    while set((info := next_info(wire)).get("connect_urls", [])) != set(urls):
        pass
    return info


@test()
def one_route_is_enough_to_find_all(context):
    with Cluster(context.binary) as cluster:
        cluster.until_whole()
        for member in cluster:
            with member.wire() as wire:
                assert wire.info["cluster"] == "C1"
                assert set(wire.info["connect_urls"]) == {m.client_url for m in cluster}
            route = member.get("/routez")["routes"][0]
            assert route["remote_id"].startswith("N") and route["ip"] == "127.0.0.1"
            assert member.get("/healthz") == {"status": "ok"}
            page = member.get("/varz")
            assert page["remotes"] == 2 and page["routes"] == member.get("/routez")["num_routes"]
            assert page["cluster"]["name"] == "C1"
            assert page["cluster"]["cluster_port"] == member.cluster_port


@test()
def clients_hear_who_is_killed_and_who_returns(context):
    with Cluster(context.binary) as cluster:
        cluster.until_whole()
        urls = {m.client_url for m in cluster}
        with cluster["n2"].wire() as wire:
            wire.flush()
            cluster["n3"].kill()
            info_with(wire, urls - {cluster["n3"].client_url})
            cluster["n3"].start()
            info_with(wire, urls)
        cluster.until_whole()


@test()
def the_seed_comes_back(context):
    with Cluster(context.binary) as cluster:
        cluster.until_whole()
        cluster["n1"].kill()
        cluster.until_whole()
        cluster["n1"].start()
        cluster.until_whole()


@test()
async def a_client_goes_to_another_server(context):
    with Cluster(context.binary) as cluster:
        cluster.until_whole()
        is_back = asyncio.Event()

        async def ignore(error):
            pass

        async def note():
            is_back.set()

        client = await nats.connect(
            cluster["n1"].url, reconnect_time_wait=0.01, error_cb=ignore, reconnected_cb=note
        )
        cluster["n1"].kill()
        await is_back.wait()
        assert client.connected_url.port in {m.client_port for m in cluster.running()}
        await client.close()


@test()
def a_lame_duck_is_told_of(context):
    with Cluster(context.binary) as cluster:
        cluster.until_whole()
        others = {m.client_url for m in cluster} - {cluster["n3"].client_url}
        with cluster["n2"].wire() as elsewhere, cluster["n3"].wire() as here:
            elsewhere.flush()
            here.flush()
            cluster["n3"].signal(signal.SIGUSR2)
            info_with(elsewhere, others)
            while not (info := next_info(here)).get("ldm"):
                pass
            assert set(info["connect_urls"]) == others


@test()
def news_of_servers_waits_for_the_first_pong(context):
    with Cluster(context.binary, 2) as cluster:
        cluster.until_whole()
        with cluster["n1"].wire() as connecting, cluster["n1"].wire() as connected:
            connected.flush()
            cluster["n2"].stop()
            info_with(connected, {cluster["n1"].client_url})
            assert connecting.flush() == []
            assert next_info(connecting)["connect_urls"] == [cluster["n1"].client_url]


@test()
def who_has_another_password_stays_outside(context):
    block = "authorization { user: route, password: right }"
    with Cluster(context.binary, 2, block=block, credentials="route:right@") as cluster:
        cluster.until_whole()
        whole = cluster.running()
        seed = cluster["n1"]
        bad = cluster.add("n9", routes=[seed.route.replace("right", "wrong")]).start()
        bad.until_logged("Authorization Violation")
        seed.until_logged('authentication error - User "route"')
        until(lambda: bad.knows() == set())  # nats-server lists a route until it is refused
        cluster.until_whole(whole)


@test()
def a_cluster_gets_a_password_server_by_server(context):
    with Cluster(context.binary, 2, credentials="route:right@") as cluster:
        cluster.until_whole()
        second = cluster["n2"]
        second.stop()
        second.block = "authorization { user: route, password: right }"
        second.start()
        cluster.until_whole()
        if context.is_ours:
            second.until_logged('Server "n1" asks for no cluster password')


@test(only_ours=True)
def a_server_takes_no_name_from_a_cluster_that_refuses_it(context):
    with Cluster(context.binary, 1) as cluster:
        block = "authorization { user: route, password: right }"
        other = cluster.add("n9", cluster_name="C9", block=block, routes=[]).start()
        nameless = cluster.add("n2", cluster_name="", routes=[other.route]).start()
        nameless.until_logged("Authorization Violation")
        assert nameless.get("/varz")["cluster"]["name"] != "C9"
        nameless.reload(routes=[cluster["n1"].route])
        cluster.until_whole([cluster["n1"], nameless])


@test()
def another_cluster_name_is_refused(context):
    with Cluster(context.binary, 2) as cluster:
        cluster.until_whole()
        whole = cluster.running()
        other = cluster.add("n9", cluster_name="C9").start()
        text = 'Rejecting connection, cluster name "C9" does not match "C1"'
        other.until_logged(text)
        cluster["n1"].until_logged(text)
        cluster.until_whole(whole)


@test()
def a_name_that_is_taken_is_refused(context):
    with Cluster(context.binary, 2) as cluster:
        cluster.until_whole()
        whole = cluster.running()
        second = cluster.add("n2", "again").start()
        until(lambda: any('Remote server has a duplicate name: "n2"' in m.log_text() for m in cluster), "named")
        second.kill()
        cluster.until_whole(whole)


@test()
def a_name_that_was_made_up_gives_way(context):
    with Cluster(context.binary, 2) as cluster:
        cluster.until_whole()
        third = cluster.add("n3", cluster_name="").start()
        cluster.until_whole()
        until(lambda: third.get("/varz")["cluster"]["name"] == "C1", "the name is taken over")
        third.until_logged("Cluster name updated to C1")


@test()
def each_may_name_all_and_itself(context):
    with Cluster(context.binary, 0) as cluster:
        members = [cluster.add(f"n{at}", routes=[]) for at in range(1, 5)]
        for member in members:
            member.routes = [other.route for other in members]
            member.start()
        cluster.until_whole()
        if context.is_ours:
            assert not any("[ERR]" in m.log_text().replace("refused", "") for m in members[-1:])


@test()
def a_reload_changes_the_routes(context):
    with Cluster(context.binary, 0) as cluster:
        one, two = cluster.add("n1").start(), cluster.add("n2", routes=[]).start()
        assert one.knows() == two.knows() == set()
        two.reload(routes=[one.route])
        cluster.until_whole()
        two.reload(routes=[])
        until(lambda: one.knows() == two.knows() == set(), "they part")


@test()
def passwords_may_be_hashes(context):
    with Cluster(context.binary, 0) as cluster:
        block = f"authorization {{ user: route, password: '{HASH_OF_RIGHT}' }}"
        cluster.block, cluster.credentials = block, "route:right@"
        one, two = cluster.add("n1").start(), cluster.add("n2").start()
        cluster.until_whole()
        assert one.knows() == {"n2"} and two.knows() == {"n1"}


@test()
def a_server_that_hangs_is_missed(context):
    with Cluster(context.binary, block='ping_interval: "200ms", ping_max: 2') as cluster:
        cluster.until_whole()
        hung = cluster["n3"]
        hung.signal(signal.SIGSTOP)
        try:
            others = [cluster["n1"], cluster["n2"]]
            until(lambda: all("n3" not in m.knows() for m in others), "it is missed")
        finally:
            hung.signal(signal.SIGCONT)
        cluster.until_whole()


@test(only_ours=True)
def others_at_the_cluster_port_are_told_so(context):
    """Each line that comes, in its own protocol, and the log says who came."""
    cases = {
        b'CONNECT {"verbose":false,"lang":"python3"}\r\n': "attempted to connect to route port",
        b'CONNECT {"verbose":false,"name":"NABC","cluster":"C1"}\r\n': "nats-server by leafnodes",
        b'INFO {"server_id":"NABC"}\r\n': "nats-server by leafnodes",
        b"GET / HTTP/1.1\r\n": "speaks their protocol only",
        b"\x16\x03\x01\x02\x00": "speaks their protocol only",
    }
    with Cluster(context.binary, 1) as cluster:
        for line, answer in cases.items():
            with socket.create_connection(("127.0.0.1", cluster["n1"].cluster_port)) as peer:
                peer.sendall(line)
                said = b"".join(iter(lambda: peer.recv(4096), b"")).decode()
                assert said.startswith("INFO {") and f"{answer}'\r\n" in said, said
        log = cluster["n1"].log_text()
        assert log.count("[ERR]") == len(cases), log


@test(only_ours=True)
def a_wrong_port_is_named(context):
    with Cluster(context.binary, 1) as cluster:
        one = cluster["n1"]
        other = cluster.add("n2", routes=[f"nats://127.0.0.1:{one.client_port}"]).start()
        other.until_logged("no cluster port, but one for clients")


@test(only_ours=True)
def nats_server_is_told_of_leafnodes(context):
    if "genuine" not in context.binaries:
        raise Skip("--genuine")
    with Cluster(context.binaries["genuine"], 1) as theirs, Cluster(context.binary, 0) as ours:
        one = ours.add("n2", routes=[theirs["n1"].route]).start()
        one.until_logged("connect it by leafnodes")
        last = theirs.add("n3", routes=[one.route]).start()
        last.until_logged("connect nats-server by leafnodes")


@test(only_ours=True)
def who_takes_nothing_loses_messages_and_is_served_again(context):
    """The outbox of a lane has a limit; the lane ends there, and begins anew."""
    with Cluster(context.binary, 2, conf="max_pending: 2MB\n") as cluster:
        cluster.until_whole()
        here, there = cluster["n1"], cluster["n2"]
        with here.wire() as sender, there.wire() as receiver:
            receiver.send("SUB big 1\r\nSUB small 2\r\n")
            receiver.flush()
            until(lambda: sum(r["subscriptions"] for r in here.get("/routez")["routes"]) >= 2, "interest")
            there.signal(signal.SIGSTOP)
            payload = "x" * 1_000_000
            try:
                while "Slow Consumer Detected" not in here.log_text():
                    sender.send(f"PUB big {len(payload)}\r\n{payload}\r\n")
                    sender.flush()
            finally:
                there.signal(signal.SIGCONT)
            assert here.get("/varz")["slow_consumer_stats"]["routes"] >= 1

            def arrives():
                sender.send("PUB small 2\r\nhi\r\n")
                sender.flush()
                return any(getattr(op, "subject", "") == "small" for op in receiver.flush())

            until(arrives, "messages cross again")


@test()
def a_reload_changes_what_may_cross(context):
    with Cluster(context.binary, 2) as cluster:
        cluster.until_whole()
        with cluster["n1"].wire() as sender, cluster["n2"].wire() as receiver:
            receiver.send("SUB secret.1 1\r\nSUB end 2\r\n")
            receiver.flush()

            def crosses(subject):
                sender.send(f"PUB {subject} 0\r\n\r\nPUB end 0\r\n\r\n")
                sender.flush()
                got = {getattr(op, "subject", "") for op in receiver.flush()}
                return subject in got if "end" in got else None

            until(lambda: crosses("secret.1"), "all crosses")
            cluster["n2"].reload(block='permissions { import: { deny: "secret.>" } }')
            until(lambda: crosses("secret.1") is False, "it stays")


@test(only_ours=True)
def two_that_lost_each_other_meet_again(context):
    """A third one that has a link to both tells them."""
    with Cluster(context.binary) as cluster:
        cluster.until_whole()
        first = {route["rid"] for route in cluster["n2"].get("/routez")["routes"]}
        cluster["n2"].reload(routes=[])
        cluster["n2"].until_logged("Route Removed")
        cluster.until_whole()
        assert {route["rid"] for route in cluster["n2"].get("/routez")["routes"]} != first


@test(only_ours=True)
def websockets_are_told_of_websockets(context):
    conf = 'websocket { listen: "127.0.0.1:-1", no_tls: true }\n'
    with Cluster(context.binary, 2, conf=conf) as cluster:
        cluster.until_whole()
        ports = {member.ports["websocket"][0].removeprefix("ws://") for member in cluster}
        for member in cluster:
            until(lambda m=member: set(m.get("/varz").get("ws_connect_urls", [])) == ports, "known")


@test()
def clients_may_be_told_of_nobody(context):
    with Cluster(context.binary, 2, block="no_advertise: true") as cluster:
        until(lambda: all(member.knows() for member in cluster), "linked")
        with cluster["n1"].wire() as wire:
            assert "connect_urls" not in wire.info
            assert wire.info["cluster"] == "C1"


@test(only_ours=True)
def nonsense_at_the_cluster_port_does_no_harm(context):
    rand = random.Random(1)
    words = ["INFO ", "CONNECT ", "-ERR ", "\r\n", "{", "}", '"link":1', '"link":99', ",", '"lane":',
             '"is_lane":true', '"server_id":"N"', '"server_name":"x"', '"cluster":"C1"', "-1", "[]",
             "\x00", "é", '"' * 9, " "]
    with Cluster(context.binary, 1) as cluster:
        one = cluster["n1"]
        for _ in range(300):
            with socket.create_connection(("127.0.0.1", one.cluster_port)) as peer:
                peer.sendall("".join(rand.choices(words, k=rand.randrange(30))).encode())
        hello = {"link": 1, "server_id": "N1", "server_name": "x", "cluster": "C1"}
        for more in ({"is_lane": True}, {"is_lane": True, "lane": 99}, {"is_lane": True, "lane": -1},
                     {"server_id": ""}, {"server_name": ""}, {"link": 2}, {"cluster": ""}):
            with socket.create_connection(("127.0.0.1", one.cluster_port)) as peer:
                peer.sendall(f"CONNECT {json.dumps({**hello, **more})}\r\n".encode())
                said = b"".join(iter(lambda: peer.recv(4096), b"")).decode()  # noqa: B023
                assert "-ERR" in said, said
        assert one.knows() == set() and one.remotes() == 0


@test(only_ours=True)
def who_comes_back_need_not_wait_for_its_ghost(context):
    """Its host lost its power: nothing tells the others that the connection is dead."""
    with Cluster(context.binary, block='ping_interval: "30s"') as cluster:
        cluster.until_whole()
        ghost = cluster["n3"]
        ghost.signal(signal.SIGSTOP)
        try:
            again = cluster.add("n3", "again").start()
            cluster.until_whole([cluster["n1"], cluster["n2"], again])
        finally:
            ghost.kill()


@test(only_ours=True)
def two_routes_to_one_server_are_one_link(context):
    with Cluster(context.binary, 1) as cluster:
        route = cluster["n1"].route
        two = cluster.add("n2", routes=[route, route.replace("127.0.0.1", "localhost")]).start()
        cluster.until_whole()
        assert not any("Duplicate Route" in member.log_text() for member in cluster)
        assert all(route["is_configured"] for route in two.get("/routez")["routes"])


@test(only_ours=True)
def leafnodes_hear_the_name_that_is_taken_over(context):
    port = free_port()
    leafs = f'leafnodes {{ listen: "127.0.0.1:{port}" }}\n'
    with Cluster(context.binary, 2) as cluster:
        cluster.until_whole()
        cluster.add("n3", cluster_name="", conf=leafs).start()
        cluster.until_whole()

        def greeting():
            with socket.create_connection(("127.0.0.1", port)) as peer:
                return json.loads(peer.makefile().readline().removeprefix("INFO "))

        until(lambda: greeting()["cluster"] == "C1", greeting)


@test()
def routez_lists_what_others_want(context):
    with Cluster(context.binary, 2) as cluster:
        cluster.until_whole()

        def listed(kind, member):
            routes = cluster["n1"].get(f"/routez?subs={kind}")["routes"]
            return [sub for route in routes for sub in route.get(member, []) if "$SYS" not in str(sub)]

        with cluster["n2"].wire() as wire:
            wire.send("SUB foo.bar 1\r\nSUB jobs workers 2\r\n")
            wire.flush()
            until(lambda: {"foo.bar", "jobs"} <= set(listed(1, "subscriptions_list")), "they are told")
            detail = {sub["subject"]: sub for sub in listed("detail", "subscriptions_list_detail")}
            assert detail["jobs"]["qgroup"] == "workers"
            assert detail["jobs"]["sid"] == "R $G jobs workers"


@test(only_ours=True)
def without_the_engine_jetstream_stays_alone(context):
    """A build without Rust: it says so when it has routes, and to whoever wants to join."""
    with Cluster(context.binary, 0) as cluster:
        alone = cluster.add("n1", routes=["nats://127.0.0.1:1"])
        alone.jetstream = True
        try:
            alone.start()
            raise Skip("it was built with the engine")
        except RuntimeError as error:
            assert "built without the consensus engine" in str(error)
        alone.routes = []
        alone.start()
        other = cluster.add("n2").start()
        other.until_logged("built without the consensus engine")
        with alone.wire() as wire:
            assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S"})


@test()
def a_server_that_hangs_counts_as_a_stale_connection(context):
    with Cluster(context.binary, 2, block='ping_interval: "200ms"') as cluster:
        cluster.until_whole()
        cluster["n2"].signal(signal.SIGSTOP)
        try:
            until(lambda: cluster["n1"].get("/varz")["stale_connection_stats"]["routes"] > 0, "it is counted")
        finally:
            cluster["n2"].signal(signal.SIGCONT)


@test(only_ours=True)  # the genuine server dials several connections at once
def a_route_that_says_nothing_is_given_up_by_the_ping_settings(context):
    """The server with the shorter interval dials more often."""
    with contextlib.ExitStack() as stack, Cluster(context.binary, 0) as cluster:
        attempts = {}
        for name, interval in (("n1", "20s"), ("n2", "10ms")):
            listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
            route = f"nats://127.0.0.1:{listener.getsockname()[1]}"
            cluster.add(name, routes=[route], block=f'ping_interval: "{interval}"').start()
            attempts[listener] = 0

        def is_ahead():
            for listener in select.select(list(attempts), [], [], 0)[0]:
                stack.enter_context(listener.accept()[0])
                attempts[listener] += 1
            slow, quick = attempts.values()
            return quick >= slow + 2

        until(is_ahead, "n2 has given up more often")
