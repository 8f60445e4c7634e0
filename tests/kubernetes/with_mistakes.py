"""An installation keeps its encryption key and its majority, whichever tool applies the chart, and whatever is down."""

from node import REGISTRY
from packages import ROOT, run
from setting import Setting
from with_chart import UPGRADE, pod_ids

# The chart of release 0.6.0 rendered the Secret.
RELEASE_0_6_0 = "53d7c628"
ROLLED_OUT = "kubectl rollout status statefulset/holdwater"


def enter(at: Setting, namespace: str) -> None:
    at.enter_namespace(namespace)
    buckets = [{"name": "uploads"}, {"name": "settings", "kind": "kv"}]
    at.manual.set_values(image=f"{REGISTRY}/holdwater:1", singleNode=True, buckets=buckets)


def an_upgrade_mends_an_installation_whose_image_was_mistyped(at: Setting) -> None:
    enter(at, "mistakes")
    at.box.run(f"helm install holdwater packaging/helm -f my-values.yaml --set image={REGISTRY}/holdwater:typo")
    at.box.until("kubectl get pod holdwater-0 holdwater-1 holdwater-2")
    at.box.run(f"{UPGRADE}; {ROLLED_OUT}")
    at.settle()
    at.app().write("first", at.written)


def a_rollout_keeps_the_majority_while_a_server_is_down(at: Setting) -> None:
    secret, before = at.secret(), pod_ids(at)
    at.box.run("kubectl cordon node; kubectl delete pod holdwater-0")
    assert "could lose its majority" in at.refusal(f"{UPGRADE} --set memory=2Gi")
    at.box.run("helm template holdwater packaging/helm -f my-values.yaml --no-hooks --set memory=512Mi | kubectl apply -f -")
    at.box.until("test $(kubectl logs holdwater-2 | grep -c 'stops when holdwater-0 is ready') -ge 2")
    at.app().write("held", at.written)
    at.box.run(f"kubectl uncordon node; {ROLLED_OUT}")
    assert pod_ids(at).isdisjoint(before) and at.secret() == secret
    at.settle()
    at.app().check(at.written)


def no_pod_waits_when_all_stop_and_none_makes_a_key_for_data(at: Setting) -> None:
    at.manual.follow("Kubernetes", 4)
    at.box.run("""kubectl delete pod holdwater-0 --wait=false; kubectl scale statefulset holdwater --replicas=0
        kubectl wait --for=delete pod -l app.kubernetes.io/component=server --timeout=10m
        kubectl delete secret holdwater; kubectl scale statefulset holdwater --replicas=3""")
    at.box.until("kubectl logs holdwater-0 -c make-secret | grep 'encryption key is missing'")
    assert "not found" in at.refusal("kubectl get secret holdwater")
    at.box.run(f"kubectl create -f holdwater-secret.yaml; {ROLLED_OUT}")
    at.settle()
    at.app().check(at.written)
    at.leave_namespace()


def an_installation_of_the_former_chart_keeps_its_key_there_and_back(at: Setting) -> None:
    enter(at, "former")
    at.written.clear()
    run("git", "-C", ROOT, "archive", f"--output={at.box.path('/srv/former.tar')}", RELEASE_0_6_0, "packaging/helm")
    at.box.run(f"tar -C /srv -xf /srv/former.tar; helm install holdwater /srv/packaging/helm -f my-values.yaml; {ROLLED_OUT}")
    at.settle()
    at.app().write("former", at.written)
    secret = at.get("secret holdwater")
    for change in UPGRADE, "helm rollback holdwater":
        at.box.run(f"{change}; {ROLLED_OUT}")
        at.settle()
        assert at.get("secret holdwater") == secret
        at.app().check(at.written)
    at.leave_namespace()


STEPS = (
    an_upgrade_mends_an_installation_whose_image_was_mistyped,
    a_rollout_keeps_the_majority_while_a_server_is_down,
    no_pod_waits_when_all_stop_and_none_makes_a_key_for_data,
    an_installation_of_the_former_chart_keeps_its_key_there_and_back,
)
