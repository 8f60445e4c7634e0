"""Stands in for a volume provisioner. Each claim gets an ext4 file system of its size, in a sparse file."""

import contextlib
import json
import threading
import traceback
from collections.abc import Iterator
from typing import Any

from sandbox import Sandbox

FOLDER = "/var/lib/volumes"
CLASS = {
    "apiVersion": "storage.k8s.io/v1",
    "kind": "StorageClass",
    "metadata": {"name": "files", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
    "provisioner": "kubernetes.io/no-provisioner",
    "allowVolumeExpansion": True,
}


def provide(box: Sandbox, claim: dict[str, Any]) -> None:
    name, size = claim["metadata"]["uid"], claim["spec"]["resources"]["requests"]["storage"]
    path = f"{FOLDER}/{name}"
    spec = {
        "capacity": {"storage": size},
        "accessModes": claim["spec"]["accessModes"],
        "storageClassName": "files",
        "local": {"path": path},
        "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/os", "operator": "Exists"}]}]}},
    }
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec}
    make = f"mkdir -p {path}; mkfs.ext4 -q -m0 -E lazy_journal_init=1 {path}.img {size.removesuffix('i')}"
    box.run(f"{make}; mount -o loop,noinit_itable {path}.img {path}; kubectl create -f -", json.dumps(volume))


@contextlib.contextmanager
def provisioner(box: Sandbox) -> Iterator[None]:
    """The volumes stay until the sandbox ends."""
    box.run("kubectl create -f -", json.dumps(CLASS))
    has_ended, seen = threading.Event(), set[str]()

    def serve() -> None:
        while not has_ended.wait(1):
            try:
                for claim in json.loads(box.run("kubectl get --raw /api/v1/persistentvolumeclaims"))["items"]:
                    if claim["metadata"]["uid"] not in seen:
                        seen.add(claim["metadata"]["uid"])
                        provide(box, claim)
            except AssertionError:  # the test that waits for this claim fails
                traceback.print_exc()

    thread = threading.Thread(target=serve)
    thread.start()
    try:
        yield
    finally:
        has_ended.set()
        thread.join()
