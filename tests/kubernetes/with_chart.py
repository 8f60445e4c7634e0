"""The days of one cluster from the chart, as docs/operations/containers.md describes them."""

import dataclasses
import re
import socket
import ssl
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from botocore.exceptions import ClientError
from clients import WAIT_S, Login, load, upload_slowly
from node import REGISTRY
from sandbox import ADDRESS, until
from setting import Setting

UPGRADE = "helm upgrade holdwater packaging/helm -f my-values.yaml"
UPLOAD_AFTER_STOP_S = 40
OFFSITE = f"""listen: "127.0.0.1:4300", jetstream {{ store_dir: "/data" }}
authorization {{ user: offsite, password: faraway }}
s3 {{ listen: "{ADDRESS}:443", tls {{ cert_file: "/certs/offsite.pem", key_file: "/certs/offsite.key" }} }}
buckets: [backups]
"""


def pods(at: Setting) -> list[Any]:
    return at.get("pods -l app.kubernetes.io/component=server")["items"]


def pod_ids(at: Setting) -> set[str]:
    return {pod["metadata"]["uid"] for pod in pods(at)}


def is_admitted(login: Login) -> bool:
    try:
        login.s3().head_bucket(Bucket="uploads")
    except ClientError as error:
        assert error.response["ResponseMetadata"]["HTTPStatusCode"] == 403, error
        return False
    return True


def shop(at: Setting) -> Login:
    return Login(at.app().host, at.get("configmap holdwater-keys")["data"]["shop"], at.secret("shop-login")["secret"])


def two_servers_do_not_share_a_node_unasked(at: Setting) -> None:
    at.enter_namespace("apart")
    at.manual.follow("Kubernetes", 1)
    at.box.run("helm install holdwater packaging/helm -f my-values.yaml")

    def waiting() -> int:
        return sum("anti-affinity" in condition.get("message", "") for pod in pods(at) for condition in pod["status"].get("conditions", ()))

    until(lambda: waiting() == 2, "two pods without a node")
    at.leave_namespace()


def the_chart_installs_and_its_notes_tell_how_to_connect(at: Setting) -> None:
    at.enter_namespace("shop")
    at.manual.follow("Kubernetes", 1, 2)
    began = time.monotonic()
    assert "Status: ok" in at.manual.follow("Kubernetes", 3)
    print(f"   the pods were ready and the status ok {time.monotonic() - began:.0f} s after helm install began", flush=True)
    at.manual.follow("Kubernetes", 4)
    notes = re.findall(r"^    (kubectl (?!.*port-forward).*)", at.box.run("helm get notes holdwater"), re.M)
    assert at.box.run("\n".join(notes)).endswith(at.app().password)
    assert at.app().s3().list_buckets()["Buckets"] == []
    at.box.run("kubectl exec holdwater-0 -- test -f /usr/share/doc/holdwater/docs/README.md")


def the_values_give_backups_buckets_and_access_keys(at: Setting) -> None:
    at.certs.make("offsite", names="DNS:s3.example.com")
    for name in "offsite.pem", "offsite.key":
        at.box.write(f"/srv/offsite/{name}", Path(at.certs[name]).read_text())
    at.box.write("/srv/offsite/holdwater.conf", OFFSITE)
    at.box.run("docker run -d --network=host --user=0 --no-healthcheck -v /srv/offsite:/certs holdwater -c /certs/holdwater.conf")
    at.manual.prelude = "BACKUP_KEY=offsite BACKUP_SECRET=faraway"
    at.manual.follow("Backups", 0, 1)
    at.manual.set_values(backup=at.manual.values()["backup"] | {"ca": Path(at.certs["ca.pem"]).read_text()})
    at.manual.follow("Buckets and access keys")
    at.manual.follow("Ingress, network policy and Prometheus")
    secret = at.secret()
    at.manual.follow("Change a value")
    assert at.secret() == secret
    at.settle()

    at.app().write("first", at.written)
    key = shop(at)
    assert key.s3().get_object(Bucket="uploads", Key="first")["Body"].read() == b"first"
    with key.redis() as client:
        assert client.get("first") is None and client.set("own", "1")
    for bucket in "cache", "shop-cache":
        assert at.app().jetstream(lambda js: js.stream_info(f"KV_{bucket}")).state.messages == 1
    assert "the drill has passed" in at.manual.follow("Backups", 2)


def a_rollout_refuses_no_connection_and_cuts_no_upload(at: Setting) -> None:
    at.box.run(f"docker tag holdwater {REGISTRY}/holdwater:2; docker push {REGISTRY}/holdwater:2")
    at.manual.set_values(image=f"{REGISTRY}/holdwater:2")
    app, before, stopped = at.app(), pod_ids(at), list[float]()

    def has_outlasted_the_stop() -> bool:
        if not stopped and "deletionTimestamp" in at.get("pod holdwater-2")["metadata"]:
            stopped.append(time.monotonic())
        return bool(stopped) and time.monotonic() > stopped[0] + UPLOAD_AFTER_STOP_S

    first_to_stop = dataclasses.replace(app, host=at.get("pod holdwater-2")["status"]["podIP"])
    with load(app, "rollout", at.written), ThreadPoolExecutor() as pool:
        upload = pool.submit(upload_slowly, first_to_stop, "slow", has_outlasted_the_stop)
        at.manual.follow("Change a value")
    assert upload.result() == app.s3().get_object(Bucket="uploads", Key="slow")["Body"].read()
    assert pod_ids(at).isdisjoint(before)
    app.s3().delete_object(Bucket="uploads", Key="slow")


def a_server_that_has_lost_its_volume_catches_up(at: Setting) -> None:
    before = at.get("pvc data-holdwater-1")["metadata"]["uid"]
    with load(at.app(), "lost-volume", at.written):
        at.manual.follow("Replace a volume")
        at.box.run("kubectl rollout status statefulset/holdwater")
    assert at.get("pvc data-holdwater-1")["metadata"]["uid"] != before


def scaling_up_restarts_no_server(at: Setting) -> None:
    before = pod_ids(at)
    at.manual.follow("More or fewer servers", 0)
    at.manual.follow("Change a value")
    at.manual.follow("More or fewer servers", 1)
    assert before < pod_ids(at) and len(pods(at)) == 5


def a_stream_without_a_majority_keeps_no_pod_out_of_the_service(at: Setting) -> None:
    async def make_stream_on_the_last_two(js: Any) -> tuple[str, set[str]]:
        for number in range(20):
            cluster = (await js.add_stream(name=f"S{number}", num_replicas=3)).cluster
            servers = {cluster.leader, *(replica.name for replica in cluster.replicas)}
            if {"holdwater-3", "holdwater-4"} < servers:
                return f"S{number}", servers
        raise AssertionError("no stream was placed on both new servers")

    at.settle()
    stream, servers = at.app().jetstream(make_stream_on_the_last_two)
    at.app().jetstream(lambda js: js.publish(stream, b"kept"))
    at.box.run(f"""{UPGRADE} --set replicas=3 --no-hooks
        kubectl exec holdwater-4 -- holdwater --signal ldm=1 || true # unless it has ended, it may wait for holdwater-3
        kubectl wait --for=delete pod/holdwater-3 pod/holdwater-4 --timeout=10m
        kubectl delete pod {min(servers)}""")
    at.box.until(f"kubectl wait --for=condition=Ready pod/{min(servers)}")
    at.box.run(f"{UPGRADE}; kubectl rollout status statefulset/holdwater")
    at.settle()
    assert at.app().jetstream(lambda js: js.get_last_msg(stream, stream)).data == b"kept"


def scaling_down_that_cannot_work_changes_nothing(at: Setting) -> None:
    at.app().jetstream(lambda js: js.add_stream(name="WIDE", num_replicas=5))
    before = pod_ids(at)
    assert "WIDE" in at.refusal(f"{UPGRADE} --set replicas=3")
    assert pod_ids(at) == before and at.get("statefulset holdwater")["spec"]["replicas"] == 5
    assert "holdwater-4" in at.settle()
    at.app().jetstream(lambda js: js.delete_stream("WIDE"))


def scaling_down_moves_the_replicas_first(at: Setting) -> None:
    async def replica_counts(js: Any) -> set[int]:
        return {1 + sum(replica.current for replica in info.cluster.replicas) for info in await js.streams_info()}

    with load(at.app(), "scale-down", at.written):
        at.manual.follow("More or fewer servers", 2, 3)
    status = at.settle()
    assert len(pods(at)) == 3 and "holdwater-2" in status and not re.search("holdwater-[34]", status), status
    until(lambda: at.app().jetstream(replica_counts) == {3}, "three replicas of each stream")


def the_secrets_change_without_an_outage(at: Setting) -> None:
    old, before = at.app(), at.secret()
    with load(old, "old-password", at.written):
        at.manual.follow("Change a secret", 0)
    with load(at.app(), "new-password", at.written):
        at.manual.follow("Change a secret", 1)
    after = at.secret()
    assert after.pop("PREV_STORE_KEY") == before["STORE_KEY"] and after.keys() == before.keys()
    assert [name for name in after if after[name] == before[name]] == ["MONITOR_TOKEN"]
    assert "the drill has passed" in at.manual.follow("Backups", 2)
    assert not is_admitted(old)


def a_larger_size_is_refused_whole_until_the_claims_have_it(at: Setting) -> None:
    assert "More space" in at.refusal(f"{UPGRADE} --set storage.size=20Gi")
    with load(at.app(), "more-space", at.written):
        at.manual.follow("More space")
    assert at.get("statefulset holdwater")["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"] == "20Gi"


def the_commands_of_a_pod_undo_a_mistake(at: Setting) -> None:
    at.settle()
    at.app().jetstream(lambda js: js.delete_stream("OBJ_uploads"))
    at.manual.follow("Undo a mistake")
    at.app().check(at.written)


def the_cluster_is_restored_from_its_backups(at: Setting) -> None:
    at.box.run("kubectl exec holdwater-0 -- holdwater backup --cluster")
    at.manual.follow("Kubernetes", 4)
    at.box.run("kubectl delete secret holdwater; kubectl create -f holdwater-secret.yaml")
    before = {claim["metadata"]["uid"] for claim in at.get("pvc")["items"]}
    assert "point in time" in at.manual.follow("With Helm")
    assert before.isdisjoint(claim["metadata"]["uid"] for claim in at.get("pvc")["items"])
    at.settle()
    at.app().check(at.written)
    assert is_admitted(shop(at))


def write_certificate(at: Setting, name: str, host: str) -> bytes:
    """As cert-manager would. The result is the certificate as a server sends it."""
    at.certs.make(name, names=f"DNS:holdwater.shop.svc,DNS:*.holdwater-headless.shop.svc,IP:{host}")
    for file, source in {"tls.crt": f"{name}.pem", "tls.key": f"{name}.key", "ca.crt": "ca.pem"}.items():
        at.box.write(f"/srv/tls/{file}", Path(at.certs[source]).read_text())
    at.box.run("kubectl create secret generic holdwater-tls --from-file=/srv/tls --dry-run=client -o yaml | kubectl apply -f -")
    return ssl.PEM_cert_to_DER_cert(re.search(r"-----BEGIN.*", Path(at.certs[f"{name}.pem"]).read_text(), re.S)[0])


def tls_covers_all_ports_and_a_renewed_certificate_is_loaded(at: Setting) -> None:
    write_certificate(at, "first", "127.0.0.1")
    at.manual.follow("TLS", 0)
    assert "cannot form a cluster" in at.refusal(UPGRADE)
    at.manual.follow("TLS", 1)
    at.settle()
    app, before = dataclasses.replace(at.app(), ca=at.certs["ca.pem"]), pod_ids(at)
    renewed = write_certificate(at, "renewed", app.host)

    def certificate_of(host: str, port: int) -> bytes | None:
        context = ssl.create_default_context(cafile=app.ca)
        with context.wrap_socket(socket.create_connection((host, port), WAIT_S), server_hostname="holdwater.shop.svc") as connection:
            return connection.getpeercert(binary_form=True)

    addresses = [(pod["status"]["podIP"], port) for pod in pods(at) for port in (6222, 6379, 8222, 9000)]
    until(lambda: all(certificate_of(*address) == renewed for address in addresses), "the renewed certificate")
    with socket.create_connection((app.host, 4222), WAIT_S) as connection:
        assert b'"tls_required":true' in connection.makefile("rb").readline()
    app.write("encrypted", at.written)
    app.check(at.written)
    at.box.run("kubectl exec holdwater-0 -- holdwater bucket set settings --authors on")
    assert pod_ids(at) == before


def a_rollback_removes_servers_too(at: Setting) -> None:
    """No route names the last two servers, so they also show that TLS works between servers that gossip has introduced."""
    at.box.run(f"{UPGRADE} --set replicas=5; kubectl rollout status statefulset/holdwater")
    status = at.settle()
    assert "Status: ok" in status and "holdwater-4" in status, status
    at.box.run("helm rollback holdwater")
    assert not re.search("holdwater-[34]", at.settle())
    at.leave_namespace()


def one_server_backs_up_to_a_claim_with_a_secret_of_the_team(at: Setting) -> None:
    at.enter_namespace("small")
    claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backups}, spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}}"
    at.box.run("kubectl create -f -", claim)
    at.box.run("kubectl create secret generic ours --from-literal={APP_PASSWORD,SYS_PASSWORD,MONITOR_TOKEN,STORE_KEY}=$(openssl rand -hex 32)")
    at.manual.set_values(image=f"{REGISTRY}/holdwater:1", replicas=1, existingSecret="ours", backup={"claim": "backups"}, buckets=[{"name": "uploads"}])
    at.box.run("helm install holdwater packaging/helm -f my-values.yaml; kubectl rollout status statefulset/holdwater")

    def app() -> Login:
        return Login(at.get("pod holdwater-0")["status"]["podIP"], "app", at.secret("ours")["APP_PASSWORD"])

    with app().redis() as client:  # a script needs the second program, its libraries, and system calls that the pod allows
        assert client.eval("return cjson.encode({bit.bor(1, 2)})", 0) == b"[3]"
    app().s3().put_object(Bucket="uploads", Key="a", Body=b"kept")
    at.manual.follow("Backups", 2)
    at.manual.follow("With Helm")
    assert app().s3().get_object(Bucket="uploads", Key="a")["Body"].read() == b"kept"
    at.leave_namespace()


STEPS = (
    the_chart_installs_and_its_notes_tell_how_to_connect,
    the_values_give_backups_buckets_and_access_keys,
    a_rollout_refuses_no_connection_and_cuts_no_upload,
    a_server_that_has_lost_its_volume_catches_up,
    scaling_up_restarts_no_server,
    a_stream_without_a_majority_keeps_no_pod_out_of_the_service,
    scaling_down_that_cannot_work_changes_nothing,
    scaling_down_moves_the_replicas_first,
    the_secrets_change_without_an_outage,
    a_larger_size_is_refused_whole_until_the_claims_have_it,
    the_commands_of_a_pod_undo_a_mistake,
    the_cluster_is_restored_from_its_backups,
    tls_covers_all_ports_and_a_renewed_certificate_is_loaded,
    a_rollback_removes_servers_too,
)
OTHER_SHAPES = two_servers_do_not_share_a_node_unasked, one_server_backs_up_to_a_claim_with_a_secret_of_the_team
