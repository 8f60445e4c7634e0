"""Links between servers by TLS."""

import pathlib
import shutil
import signal
import tempfile

from lib.certs import Certs
from lib.cluster.rig import Cluster, hold_port
from lib.server import Server, free_port, until
from lib.wire import Msg
from run import test


@test()
def links_are_encrypted_and_both_sides_show_who_they_are(context):
    folder = tempfile.mkdtemp(prefix="hw-certs-")
    try:
        certs = Certs(folder).make("server")
        strangers = Certs(folder + "/strangers").make("server")
        with Cluster(context.binary, block=f"tls {{ {certs.block()} }}") as cluster:
            cluster.until_whole()
            page = cluster["n1"].get("/varz")["cluster"]
            assert page["tls_required"] and page["tls_verify"] and page["tls_cert_not_after"]
            with cluster["n1"].wire() as one, cluster["n3"].wire() as three:
                three.sub("a")
                three.flush()

                def arrives():
                    one.pub("a", b"x" * 200_000)
                    one.flush()
                    return [op for op in three.flush() if isinstance(op, Msg)]

                assert len(until(arrives)[0].data) == 200_000

            certs.make("server")  # new ones are taken without an interruption
            cluster["n2"].signal(signal.SIGHUP)
            cluster["n2"].until_logged("Reloaded server configuration")
            cluster.until_whole()

            plain = cluster.add("n4", block="")
            other = cluster.add("n5", block=f"tls {{ {strangers.block()} }}")
            plain.start()
            other.start()
            other.until_logged("TLS route handshake error: tls: failed to verify certificate")
            if context.is_ours:
                cluster["n1"].until_logged("each server of a cluster needs a tls block, or none")
            assert plain.remotes() == other.remotes() == 0
    finally:
        shutil.rmtree(folder)


@test(only_ours=True)
def a_frozen_server_is_not_only_blamed_on_its_tls_block(context):
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder:
        block = f"tls {{ {Certs(folder).make('server').block()} }}"
        with Cluster(context.binary, 1, block=block) as cluster:
            cluster["n1"].signal(signal.SIGSTOP)
            try:
                cluster.add("n2", block=block).start().until_logged("the other server hangs")
            finally:
                cluster["n1"].signal(signal.SIGCONT)


@test()
def only_certificates_that_name_a_route_or_the_user_join(context):
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder:
        certs = Certs(folder).make("server").make("other", names="DNS:other.example,IP:127.0.0.1")
        for check, login in (("verify_cert_and_check_known_urls: true", ""), ("verify_and_map: true", "authorization { user: localhost }")):
            port = free_port()

            def member(name, listen, check=check, login=login, port=port):
                block = f'name: C, listen: "127.0.0.1:{listen}", routes: ["nats://localhost:{port}"], tls {{ {certs.block(name, check)} }}, {login}'
                return Server(context.binary, f"cluster {{ {block} }}", jetstream=False, monitor=True)

            with member("server", port) as seed, member("other", -1):
                until(lambda: "authentication error" in seed.log_text(), seed.log_text)
                assert seed.get("/varz")["remotes"] == 0
                with member("server", -1):
                    until(lambda: seed.get("/varz")["remotes"] == 1, seed.log_text)


@test()
def a_reload_closes_routes_whose_key_is_not_pinned(context):
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder:
        block = f"tls {{ {Certs(folder).make('server').block()}\n# pins\n}}"
        with Cluster(context.binary, block=block) as cluster:
            cluster.until_whole()
            if not context.is_ours:  # a route of its pool that is still opening keeps the old pins
                until(lambda: all(member.get("/routez")["num_routes"] == 8 for member in cluster))
            path = pathlib.Path(cluster["n1"].dir, "server.conf")
            path.write_text(path.read_text().replace("# pins", f'pinned_certs: ["{"a" * 64}"]'))
            cluster["n1"].signal(signal.SIGHUP)
            until(lambda: [member.remotes() for member in cluster] == [0, 1, 1])


@test()
def a_gossiped_server_may_have_a_certificate_for_its_address_alone(context):
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder:
        certs = Certs(folder).make("seed", names="DNS:localhost").make("other", names="IP:127.0.0.1")
        certs.make("stranger", names="DNS:stranger.example,IP:127.0.0.9")
        with Cluster(context.binary, 1, block=f"connect_retries: 5, tls {{ {certs.block('seed')} }}") as cluster:
            routes = [cluster["n1"].route.replace("127.0.0.1", "localhost")]

            def add(name, cert):
                return cluster.add(name, routes=routes, block=f"connect_retries: 5, tls {{ {certs.block(cert)} }}")

            two = add("n2", "other").start()
            add("n3", "other").start()
            cluster.until_whole()
            if context.is_ours:
                assert "handshake error" not in two.log_text().replace("handshake error: timeout", "")
                stranger = add("n4", "stranger").start()
                with hold_port() as closed:  # the stranger may have dialled the others first
                    late = add("n5", "other")
                    late.block += f', advertise: "127.0.0.1:{closed.getsockname()[1]}"'
                    late.start()
                    stranger.until_logged("TLS route handshake error")


@test()
def a_server_warns_when_it_does_not_verify_whom_it_dials(context):
    warning = "TLS certificate chain and hostname of solicited %s will not be verified"
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder:
        certs = Certs(folder).make("server")
        insecure = f"tls {{ {certs.block('server', 'insecure: true')} }}"
        with Cluster(context.binary, 1, block=f"tls {{ {certs.block()} }}") as cluster:
            assert "will not be verified" not in cluster["n1"].log_text()
            cluster["n1"].reload(block=insecure)
            assert warning % "routes" in cluster["n1"].log_text()
            remote = f'{{ url: "nats://127.0.0.1:{free_port()}", {insecure} }}'
            conf = f'leafnodes {{ listen: "127.0.0.1:-1", remotes: [{remote}] }}'
            second = cluster.add("n2", block=insecure, conf=conf).start()
            second.until_logged(warning % "routes")
            second.until_logged(warning % "leafnodes")
