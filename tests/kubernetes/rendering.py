"""Runs Helm on the chart, without a cluster."""

import json
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import yaml

ROOT = Path(__file__).resolve().parents[2]
CHART = ROOT / "packaging/helm"
HANG_S = 600
LOOKUP = re.compile(r'\blookup "[^"]*" ("\w+") \S+ (\$\w+)')


def helm(words: list[str | Path], values: dict[str, Any]) -> subprocess.CompletedProcess[str]:
    """It is told of no cluster."""
    env = {"PATH": f"{ROOT / '.deps/bin'}:{os.environ['PATH']}", "HOME": os.getcwd(), "KUBECONFIG": os.devnull}
    text = json.dumps({"image": "holdwater:1"} | values)
    return subprocess.run(["helm", *words, "--values=-"], input=text, env=env, capture_output=True, text=True, timeout=HANG_S)


def render(values: dict[str, Any], chart: Path = CHART) -> dict[str, Any]:
    """The resources, by kind and name."""
    done = helm(["template", "holdwater", chart, "--namespace=shop"], values)
    assert done.returncode == 0, done.stderr
    return {f"{part['kind']}/{part['metadata']['name']}": part for part in yaml.safe_load_all(done.stdout) if part}


def pod_of(resource: Any) -> Any:
    return resource["spec"]["template"]["spec"]


def with_pods(values: dict[str, Any], states: str, stored_size: str = "10Gi") -> Path:
    """A copy of the chart, whose lookups find an installation of these values. Each pod is ready, down, leaving or missing."""
    servers = render(values)["StatefulSet/holdwater"]
    servers["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"] = stored_size
    pods = {
        f"holdwater-{number}": {
            "metadata": {"uid": f"uid-{number}"} | ({"deletionTimestamp": "2026-12-01T09:00:00Z"} if state == "leaving" else {}),
            "status": {"conditions": [{"type": "Initialized", "status": "True"}, {"type": "Ready", "status": str(state != "down")}]},
        }
        for number, state in enumerate(states.split())
        if state != "missing"
    }
    copy = shutil.copytree(CHART, Path(tempfile.mkdtemp(dir="."), "chart").absolute())
    (copy / "cluster.json").write_text(json.dumps({"StatefulSet": {"holdwater": servers}, "Pod": pods}))
    for path in (copy / "templates").iterdir():
        path.write_text(LOOKUP.sub(r'dig \1 \2 dict ($.Files.Get "cluster.json" | fromJson)', path.read_text()))
    return copy
