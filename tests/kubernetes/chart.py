#!/usr/bin/env python3
"""Lints and renders the chart, and has the server check the configurations in it. It needs no cluster."""

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
import traceback
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import chart_scripts
import yaml
from lib.certs import Certs
from lib.results import Results
from rendering import CHART, HANG_S, ROOT, helm, pod_of, render, with_pods

KEY = {"name": "shop", "secret": {"name": "login", "key": "secret"}, "kv": ["settings:r"], "sub": ["$KV.>"], "redis": ["b", "a"]}
EVERYTHING = {
    "replicas": 5,
    "imagePullPolicy": "Never",
    "imagePullSecrets": ["pull"],
    "nodeSelector": {"disk": "fast"},
    "existingSecret": "ours",
    "tls": {"issuer": {"name": "ca", "kind": "ClusterIssuer"}, "extraNames": ["state.example.com"]},
    "backup": {"to": "s3://backups/holdwater", "endpoint": "https://s3.example.com", "region": "here", "secret": "login"},
    "restore": {"enabled": True, "at": "2026-12-01T09:00:00Z"},
    "buckets": [{"name": "1st", "versions": True, "ttl": "90d", "public": "www/", "max_bytes": 5_000_000_000}, {"name": "cache", "kind": "kv", "max_bytes": "512MB", "evict": True, "backup": False}],
    "redis": {"databases": ["cache", "jobs"]},
    "accessKeys": [KEY],
    "ingress": {"s3Host": "files.example.com", "consoleHost": "console.example.com", "tlsSecret": "public"},
    "prometheus": {"enabled": True, "labels": {"release": "monitoring"}},
    "networkPolicy": {"clients": [{"namespaceSelector": {}}]},
    "extraConfig": "max_payload: 8MB",
}
SHAPES = {}, EVERYTHING, {"replicas": 1, "backup": {"claim": "backups"}}, {"formerNames": True}
WRONG = [
    ({"image": ""}, "image"),
    ({"image": "holdwater:latest"}, "image"),
    ({"image": "registry.example.com:5000/holdwater"}, "image"),
    ({"replicas": 2}, "replicas"),
    ({"replica": 5}, "replica"),
    ({"memory": "512m"}, "memory"),
    ({"buckets": [{"name": "a", "kind": "keys"}]}, "kind"),
    ({"buckets": [{"name": "a", "kind": "kv", "evict": True}]}, "max_bytes"),
    ({"buckets": [{"name": "a", "max_bytes": 1, "evict": True, "versions": True}]}, "versions"),
    ({"buckets": [{"name": "a", "history": 5}]}, "kind"),
    ({"buckets": [{"name": "a", "marker_ttl": "1m"}]}, "kind"),
    ({"buckets": [{"name": "a", "kind": "kv", "versions": True}]}, "/buckets/0/kind"),
    ({"buckets": [{"name": "a", "kind": "kv", "public": True}]}, "/buckets/0/kind"),
    ({"buckets": [{"name": "pages", "max_bytes": "8MB", "evict": True}], "redis": {"databases": ["pages"]}}, "add kind: kv"),
    ({"buckets": [{"name": "a", "max_bytes": "8MB"}], "accessKeys": [KEY]}, "add kind: kv"),
    ({"buckets": [{"name": "redis15"}]}, "add kind: kv"),
    ({"backup": {"to": "/data/backups"}}, "/backup/to"),
    ({"backup": {"to": "s3://a"}}, "needs backup.secret"),
    ({"backup": {"to": "s3://a", "claim": "a"}}, "not both"),
    ({"tls": {"secret": "a", "issuer": {"name": "a"}}}, "not both"),
    ({"existingSecret": "ours", "restore": {"enabled": True}}, "needs backup.to"),
    ({"backup": {"claim": "a"}, "restore": {"enabled": True}}, "needs its encryption key"),
    ({"accessKeys": [KEY, KEY]}, "twice"),
    ({"accessKeys": [KEY | {"kv": ["settings"]}]}, "/kv/0"),
]


def the_chart_passes_the_linter(_: Path) -> None:
    for values in SHAPES:
        done = helm(["lint", "--strict", CHART], values)
        assert done.returncode == 0, done.stdout + done.stderr


def wrong_values_are_refused(_: Path) -> None:
    for values, reason in WRONG:
        done = helm(["template", "holdwater", CHART], values)
        assert done.returncode != 0 and reason in done.stderr, (values, done.stderr)


def the_server_accepts_each_configuration(server: Path) -> None:
    certs = Certs("certs")
    certs.make("tls")
    os.rename(certs["tls.pem"], certs["tls.crt"])
    os.rename(certs["ca.pem"], certs["ca.crt"])
    env = dict.fromkeys(("APP_PASSWORD", "SYS_PASSWORD", "ROUTE_PASSWORD", "MONITOR_TOKEN", "STORE_KEY"), "0123456789abcdef" * 4)
    env |= {"POD_NAME": "holdwater-0", "BACKUP_TO": "/backup", "AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b"}
    for values in SHAPES:
        (text,) = [part["data"]["holdwater.conf"] for name, part in render(values).items() if name.endswith("-conf")]
        Path("holdwater.conf").write_text(text.replace("/etc/holdwater-tls", "certs"))
        done = subprocess.run([server, "-t", "-c", "holdwater.conf"], env=env, capture_output=True, text=True, timeout=HANG_S)
        assert done.returncode == 0, (text, done.stdout, done.stderr)


def each_pod_is_restricted_and_needs_only_our_image(_: Path) -> None:
    resources = render(EVERYTHING)
    user = re.search(r"^USER (.*)", (ROOT / "packaging/Containerfile").read_text(), re.M)[1]
    for name in "StatefulSet/holdwater", "Job/holdwater-keys", "Job/holdwater-scale-down":
        pod = pod_of(resources[name])
        security = pod["securityContext"]
        assert security["runAsNonRoot"] and security["seccompProfile"] and f"{security['runAsUser']}:{security['fsGroup']}" == user
        assert (pod["imagePullSecrets"], pod["nodeSelector"]) == ([{"name": "pull"}], {"disk": "fast"})
        for container in pod["containers"] + pod.get("initContainers", []):
            assert (container["image"], container["imagePullPolicy"]) == ("holdwater:1", "Never") and "command" not in container
            assert container["securityContext"] == {"allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True, "capabilities": {"drop": ["ALL"]}}
            assert container["resources"]["requests"]["memory"] == container["resources"]["limits"]["memory"]
    pod = pod_of(resources["StatefulSet/holdwater"])
    (restore,), (server,) = pod["initContainers"], pod["containers"]
    assert all(restore[field] == server[field] for field in restore.keys() - {"name", "args"})
    assert restore["args"][-1] == "--at=2026-12-01T09:00:00Z"


def the_servers_are_spread_and_guarded(_: Path) -> None:
    resources = render(EVERYTHING)
    servers = resources["StatefulSet/holdwater"]
    selector, pod = servers["spec"]["selector"], pod_of(servers)
    assert pod["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"] == [{"topologyKey": "kubernetes.io/hostname", "labelSelector": selector}]
    assert [(rule["topologyKey"], rule["labelSelector"]) for rule in pod["topologySpreadConstraints"]] == [("topology.kubernetes.io/zone", selector)]
    assert resources["PodDisruptionBudget/holdwater"]["spec"] == {"maxUnavailable": 1, "selector": selector}
    routes, jobs, clients = resources["NetworkPolicy/holdwater"]["spec"]["ingress"]
    assert routes == {"ports": [{"port": 6222}, {"port": 8222}], "from": [{"podSelector": selector}]}
    assert jobs["from"] == [{"podSelector": {"matchLabels": resources["Job/holdwater-keys"]["spec"]["template"]["metadata"]["labels"]}}]
    assert clients == {"ports": [{"port": port["port"]} for port in resources["Service/holdwater"]["spec"]["ports"]], "from": [{"namespaceSelector": {}}]}


def the_resources_for_other_operators_fit_the_servers(_: Path) -> None:
    resources = render(EVERYTHING)
    certificate = resources["Certificate/holdwater"]["spec"]
    assert {"holdwater.shop.svc", "*.holdwater-headless.shop.svc", "state.example.com"} < set(certificate["dnsNames"])
    assert certificate["secretName"] in [volume.get("secret", {}).get("secretName") for volume in pod_of(resources["StatefulSet/holdwater"])["volumes"]]
    monitor = resources["PodMonitor/holdwater-metrics"]
    (scrape,) = monitor["spec"]["podMetricsEndpoints"]
    assert monitor["spec"]["selector"] == resources["StatefulSet/holdwater"]["spec"]["selector"]
    assert scrape["tlsConfig"]["serverName"] in certificate["dnsNames"] and scrape["authorization"]["credentials"] == {"name": "ours", "key": "MONITOR_TOKEN"}
    rules = resources["PrometheusRule/holdwater"]
    assert rules["spec"] == yaml.safe_load((ROOT / "packaging/prometheus/alerts.yml").read_text())
    assert rules["metadata"]["labels"]["release"] == monitor["metadata"]["labels"]["release"] == "monitoring"
    backends = {rule["host"]: rule["http"]["paths"][0]["backend"]["service"]["port"]["name"] for rule in resources["Ingress/holdwater"]["spec"]["rules"]}
    assert backends == {"files.example.com": "s3", "console.example.com": "monitor"}


def no_rendering_has_a_secret_and_no_pod_may_read_or_replace_one(_: Path) -> None:
    for values in SHAPES:
        resources = render(values)
        assert resources == render(values) and not [name for name in resources if name.startswith("Secret/")]
    resources = render({})
    assert resources["Role/holdwater"]["rules"] == [{"apiGroups": [""], "resources": ["secrets"], "verbs": ["create"]}]
    pod = pod_of(resources["StatefulSet/holdwater"])
    assert not pod["automountServiceAccountToken"] and "account" not in [mount["name"] for mount in pod["containers"][0]["volumeMounts"]]
    assert "Role/holdwater" not in render({"existingSecret": "ours"})


def an_upgrade_stops_no_second_server(_: Path) -> None:
    for states in "down ready ready", "ready missing ready", "leaving ready down":
        done = helm(["template", "holdwater", with_pods({}, states), "--namespace=shop"], {"memory": "2Gi"})
        assert done.returncode != 0 and "could lose its majority" in done.stderr, (states, done.stderr)
    chart = with_pods({}, "down ready ready")
    assert "Job/holdwater-replace-1" in render({"memory": "2Gi", "forceRollout": True}, chart)
    assert "Job/holdwater-replace-1" not in render({"replicas": 5, "accessKeys": [KEY]}, chart)


def sizes_are_compared_in_bytes(_: Path) -> None:
    for stored, same, other in ("1Ti", "1024Gi", "1000Gi"), ("1T", "1000G", "1Ti"), ("1P", "1000T", "1T"), ("1048576k", "1000Mi", "1Gi"):
        chart = with_pods({}, "ready ready ready", stored)
        render({"storage": {"size": same}}, chart)
        assert "storage is fixed" in helm(["template", "holdwater", chart], {"storage": {"size": other}}).stderr, stored


def a_parent_chart_can_turn_it_on(_: Path) -> None:
    shutil.copytree(CHART, "parent/charts/holdwater")
    dependency = {"name": "holdwater", "version": "*", "condition": "holdwater.enabled"}
    Path("parent/Chart.yaml").write_text(yaml.safe_dump({"apiVersion": "v2", "name": "shop", "version": "1.0.0", "dependencies": [dependency]}))
    for is_enabled in True, False:
        assert ("StatefulSet/holdwater" in render({"holdwater": {"enabled": is_enabled, "image": "holdwater:1"}}, Path("parent"))) == is_enabled


TESTS = (
    the_chart_passes_the_linter,
    wrong_values_are_refused,
    the_server_accepts_each_configuration,
    each_pod_is_restricted_and_needs_only_our_image,
    the_servers_are_spread_and_guarded,
    the_resources_for_other_operators_fit_the_servers,
    no_rendering_has_a_secret_and_no_pod_may_read_or_replace_one,
    an_upgrade_stops_no_second_server,
    sizes_are_compared_in_bytes,
    a_parent_chart_can_turn_it_on,
    *chart_scripts.TESTS,
)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", type=Path, required=True)
    parser.add_argument("--results", metavar="FILE", help="keep what became of each test there")
    options = parser.parse_args()
    results, server = Results(options.results and os.path.abspath(options.results)), options.binary.absolute()
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        for test in TESTS:
            name = test.__name__.replace("_", " ")
            try:
                test(server)
                results.passed(name)
            except Exception:
                results.failed(name, traceback.format_exc())
    return results.end()


if __name__ == "__main__":
    sys.exit(main())
