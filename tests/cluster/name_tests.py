"""Routes by a name whose addresses change, as those of a headless service in Kubernetes do."""

import contextlib
import os
import subprocess

from rig import hold_port
from run import Skip, test
from server import Server, until

NAME = "peers.test"


def resolve_to(pod, *numbers):
    with open(f"{pod.dir}/hosts", "w") as file:
        file.writelines(f"127.0.0.{number} {NAME}\n" for number in numbers)


def make_pod(context, number, port):
    """A server on 127.0.0.<number> with a hosts file of its own."""
    if subprocess.run(["unshare", "-rm", "mount", "--bind", "/dev/null", "/etc/hosts"], check=False).returncode:
        raise Skip("no mount namespaces")
    conf = f"""server_name: n{number}
               debug: true
               cluster {{ name: C1, listen: "127.0.0.{number}:{port}", routes: ["nats://{NAME}:{port}"] }}\n"""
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
