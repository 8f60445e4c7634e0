"""What the steps of a journey share."""

import base64
import json
from dataclasses import dataclass, field
from typing import Any

from clients import Login, Written
from lib.certs import Certs
from manual import Manual
from sandbox import Sandbox


@dataclass
class Setting:
    box: Sandbox
    manual: Manual  # docs/operations/containers.md
    certs: Certs
    written: Written = field(default_factory=dict)

    def get(self, what: str) -> Any:
        return json.loads(self.box.run(f"kubectl get -o json {what}"))

    def secret(self, name: str = "holdwater") -> dict[str, str]:
        return {key: base64.b64decode(value).decode() for key, value in self.get(f"secret {name}")["data"].items()}

    def app(self, service: str = "holdwater") -> Login:
        return Login(self.get(f"service {service}")["spec"]["clusterIP"], "app", self.secret()["APP_PASSWORD"])

    def enter_namespace(self, name: str, level: str = "restricted") -> None:
        self.box.run(f"""kubectl create namespace {name}
            kubectl label namespace {name} pod-security.kubernetes.io/enforce={level}
            kubectl config set-context --current --namespace={name}""")
        self.box.until("kubectl get serviceaccount default")

    def leave_namespace(self) -> None:
        self.box.run("helm uninstall holdwater; kubectl delete pods --all; rm my-values.yaml")

    def refusal(self, script: str) -> str:
        done = self.box.attempt(script)
        assert done.returncode != 0, f"{script} has succeeded:\n{done.stdout}"
        return done.stdout + done.stderr

    def settle(self, pod: str = "holdwater-0") -> str:
        return self.box.run(f"kubectl exec {pod} -- holdwater status --wait")
