"""Routes by a name whose addresses change, as those of a headless service in Kubernetes do."""

import contextlib
import json
import os
import socket
import subprocess

from lib.cluster.gateways import HASH_OF_RIGHT
from lib.cluster.rig import hold_port
from lib.server import Server, until
from run import Skip, test

NAME = "peers.test"


def resolve_to(pod, *numbers):
    with open(f"{pod.dir}/hosts", "w") as file:
        file.writelines(f"127.0.0.{number} {NAME}\n" for number in numbers)


def make_pod(context, number, port, hosts=(NAME,), more=""):
    """A server on 127.0.0.<number> with a hosts file of its own."""
    if subprocess.run(["unshare", "-rm", "mount", "--bind", "/dev/null", "/etc/hosts"], check=False).returncode:
        raise Skip("no mount namespaces")
    routes = json.dumps([f"nats://route:right@{host}:{port}" if more else f"nats://{host}:{port}" for host in hosts])
    conf = f"""server_name: n{number}
               debug: true
               cluster {{ name: C1, listen: "127.0.0.{number}:{port}", routes: {routes}, {more} }}\n"""
    pod = Server(context.binary, conf, jetstream=False, monitor=True)
    with open(f"{pod.dir}/start", "w") as file:
        file.write(f"""#!/bin/sh
            exec unshare -rm sh -c 'mount --bind {pod.dir}/hosts /etc/hosts && exec "$0" "$@"' {pod.binary} "$@"\n""")
    os.chmod(file.name, 0o700)
    pod.binary = file.name
    return pod


def look_ups(pod):
    return pod.log_text().count(f"route on {NAME}")


def until_remotes(pods, count):
    until(lambda: all(pod.get("/varz")["remotes"] == count for pod in pods), f"{count} other servers for each")


def groups_meet(context, groups):
    """The name stands for its own group only, until the groups have formed."""
    with hold_port() as held, contextlib.ExitStack() as stack:
        pods = {}
        for group in groups:
            for number in group:
                pods[number] = pod = make_pod(context, number, held.getsockname()[1])
                resolve_to(pod)
                stack.enter_context(pod)
        before = {number: look_ups(pod) for number, pod in pods.items()}
        for group in groups:
            for number in group:
                resolve_to(pods[number], *group)
        until(lambda: all(look_ups(pod) > before[number] for number, pod in pods.items()), "a look-up")
        until_remotes(pods.values(), len(groups[0]) - 1)
        for pod in pods.values():
            resolve_to(pod, *pods)
        until_remotes(pods.values(), len(pods) - 1)


@test(only_ours=True)
def servers_meet_whose_route_led_each_to_itself(context):
    groups_meet(context, [[2], [3]])


@test(only_ours=True)
def groups_meet_whose_route_led_each_to_its_own_members(context):
    groups_meet(context, [[2, 3], [4, 5]])


@test(only_ours=True)
def look_ups_that_hang_hold_up_neither_addresses_nor_other_work(context):
    """The hosts file is a pipe that nobody writes to. bcrypt runs on the threads of cold reads."""
    login = f"authorization {{ user: route, password: '{HASH_OF_RIGHT}' }}"
    with hold_port() as held:
        port = held.getsockname()[1]
        seed = make_pod(context, 2, port, [], login)
        pod = make_pod(context, 3, port, [f"n{n}.{NAME}" for n in range(8)] + ["127.0.0.2"], login)
        resolve_to(seed)
        os.mkfifo(f"{pod.dir}/hosts")
        with pod:
            try:
                until(lambda: pod.log_text().count(f".{NAME}:") >= 8, "the look-ups begin")
                with seed:
                    until_remotes([seed, pod], 1)
            finally:
                pod.kill()


@test()
def an_advertised_ipv6_address_needs_no_port(context):
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        raise Skip("no IPv6") from None

    def member(held, seed):
        ports = [one.getsockname()[1] for one in (held, seed)]
        block = f'name: C, listen: "[::1]:{ports[0]}", advertise: "[::1]", routes: ["nats://[::1]:{ports[1]}"]'
        return Server(context.binary, f"cluster {{ {block} }}", jetstream=False, monitor=True)

    with hold_port() as a, hold_port() as b, hold_port() as c:
        with member(a, a) as one, member(b, a) as two, member(c, a) as three:
            until_remotes([one, two, three], 2)
