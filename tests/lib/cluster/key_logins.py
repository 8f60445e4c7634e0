"""Logins with stored keys, on the client port and the S3 port."""

from lib.cluster.replicas import administer
from lib.cluster.rig import ACCOUNTS, SYSTEM, Cluster, ask
from lib.cluster.stored_keys import add_s3_port, assert_logins, key, run_key
from lib.server import until


def remove_while_silent(cluster):
    """n3 knows the key "old", and not the key "new"."""
    n1, n2, n3 = cluster
    assert_logins([n3], [key(n1, "create old --sub a")], [])
    n3.kill()

    def states_by(member):
        return [each["state"] for each in member.get("/clusterz")["cluster"]["servers"] if each["name"] == "n3"]

    until(lambda: states_by(n1) == states_by(n2) == ["offline"], "n3 is offline for either meta leader")
    with n1.wire(**SYSTEM) as system:
        ask(system, "SERVER.REMOVE", {"peer": "n3"}, lambda answer: answer.get("error", {}).get("err_code") == 10044)
    key(n1, "create new --sub a")


def start_from_checkpoints(members):
    for member in members:
        member.stop()
    for member in members:
        member.start()
    administer(members[0], "HW.S3KEY.LIST", {})


def assert_names_n3(member):
    done = run_key(member, "rotate old --keep 0")
    assert done.returncode == 1 and "n3 has not confirmed" in done.stderr and "give-up --lost-server n3" in done.stderr, done


def with_s3(context, room="max_file: 1GB"):
    cluster = Cluster(context.binary, conf=ACCOUNTS, jetstream=True, room=room)
    for member in cluster:
        member.routes = [other.route for other in cluster]
        add_s3_port(member)
    return cluster
