"""An installation from the values of release 0.5.0 runs with today's image, and moves to the chart."""

import secrets

import yaml
from node import REGISTRY
from packages import ROOT
from setting import Setting

OLD_PROTOCOLS = "nats", "s3"
VARIABLES = "APP_PASSWORD", "SYS_PASSWORD", "ROUTE_PASSWORD", "MONITOR_TOKEN", "STORE_KEY"


def write_old_chart(at: Setting) -> None:
    """The rendered output of those values, without the restore and without the sidecar, whose image is not at hand."""
    config, service, servers, _ = yaml.safe_load_all((ROOT / "tests/s3/helm_rendered.yaml").read_text())
    pod = servers["spec"]["template"]["spec"]
    del pod["initContainers"], pod["containers"][1:]
    pod["containers"][0]["image"] = f"{REGISTRY}/holdwater:1"
    spec = service["spec"] | {"clusterIP": "None", "publishNotReadyAddresses": True}
    headless = service | {"metadata": {"name": servers["spec"]["serviceName"]}, "spec": spec}
    at.box.write("/srv/old/Chart.yaml", "{apiVersion: v2, name: old, version: 0.5.0}")
    at.box.write("/srv/old/templates/all.yaml", yaml.safe_dump_all([config, service, headless, servers]))


def the_old_values_work_with_the_new_image(at: Setting) -> None:
    at.enter_namespace("old", "baseline")
    write_old_chart(at)
    variables = {name: secrets.token_hex(32) for name in VARIABLES} | {"BACKUP_TO": "/data/backups", "AWS_ENDPOINT_URL": "http://127.0.0.1:1"}
    variables |= dict.fromkeys(("AWS_REGION", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"), "unused")
    at.box.run("kubectl create secret generic holdwater --from-env-file=/dev/stdin", "".join(f"{name}={text}\n" for name, text in variables.items()))
    at.box.run("helm install holdwater /srv/old; kubectl rollout status statefulset/holdwater-nats")
    at.settle("holdwater-nats-0")
    app = at.app("holdwater-nats")
    app.jetstream(lambda js: js.create_key_value(bucket="settings"))
    app.s3().create_bucket(Bucket="uploads")
    app.write("old", at.written, OLD_PROTOCOLS)


def the_installation_moves_to_the_chart_with_its_volumes(at: Setting) -> None:
    def claims() -> set[str]:
        return {claim["metadata"]["uid"] for claim in at.get("pvc")["items"]}

    before = claims()
    assert "set formerNames" in at.refusal(f"helm upgrade holdwater packaging/helm --set image={REGISTRY}/holdwater:1")
    at.manual.set_values(singleNode=True)
    at.manual.follow("Move to the chart")
    assert claims() == before
    app = at.app("holdwater-nats")
    app.write("moved", at.written)
    app.check(at.written)
    at.box.run("kubectl exec holdwater-nats-0 -- holdwater backup --cluster")
    at.leave_namespace()


STEPS = the_old_values_work_with_the_new_image, the_installation_moves_to_the_chart_with_its_volumes
