"""The image and the Compose files, in Docker."""

import re

from clients import Login
from setting import Setting

COMPOSE = "cd packaging/compose; docker compose -f"


def app(at: Setting) -> Login:
    return Login("127.0.0.1", "app", at.box.run(". packaging/compose/.env; echo $APP_PASSWORD").strip())


def compose_starts_three_servers_with_a_read_only_root(at: Setting) -> None:
    assert "Status: ok" in at.manual.follow("Compose", 0)
    assert "Read-only file system" in at.refusal(f"{COMPOSE} cluster.yaml exec n1 touch /tmp/file")
    app(at).write("composed", at.written)


def the_commands_of_a_container_undo_a_mistake(at: Setting) -> None:
    s3 = app(at).s3()
    s3.delete_object(Bucket="uploads", Key="composed")
    s3.delete_bucket(Bucket="uploads")
    commands = at.manual.block("Undo a mistake", 0).replace("kubectl exec holdwater-0 --", "docker compose -f cluster.yaml exec n1")
    at.box.run(f"cd packaging/compose\n{commands}")
    app(at).check(at.written)


def compose_restores_the_cluster(at: Setting) -> None:
    at.box.run(f"{COMPOSE} cluster.yaml exec n1 holdwater backup --cluster")
    at.manual.follow("With Compose")
    app(at).check(at.written)
    at.box.run(f"{COMPOSE} cluster.yaml down --volumes")


def compose_restores_one_server(at: Setting) -> None:
    at.written.clear()
    at.box.run(f"{COMPOSE} single.yaml up --wait")
    app(at).write("single", at.written)
    restore = re.search(r"`(docker compose -f single.yaml run .*)`", at.manual.text)[1]
    at.box.run(f"""{COMPOSE} single.yaml exec holdwater holdwater backup --cluster
        docker compose -f single.yaml down
        docker volume rm compose_data
        {restore}
        docker compose -f single.yaml up --wait""")
    app(at).check(at.written)
    at.box.run(f"{COMPOSE} single.yaml down --volumes")


STEPS = (
    compose_starts_three_servers_with_a_read_only_root,
    the_commands_of_a_container_undo_a_mistake,
    compose_restores_the_cluster,
    compose_restores_one_server,
)
