"""The workload of a life on the S3 port: a bucket that gets versions as soon as the release has them."""

import http.client
import random
from xml.etree import ElementTree

from lib.server import until
from life.applications import Application
from life.model import ABSENT, MARKER, TEXT, UNREADABLE, Write, content_of, value_of

BUCKET, NAMES, VERSIONS = "life-objects", 12, 40
SIZES = (100, 5_000, 50_000, 200_000, 600_000)
REFUSED = (503, 507)
VERSIONING = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"


class Objects(Application):
    """The model's keys are (name, version id). A new version is under (name, "") until its id is known."""

    def __init__(self, life):
        super().__init__(life, f"OBJ_{BUCKET}")
        self.is_versioned = False
        self.connections = {}

    def request(self, node, method, path, body=None):
        """(status, version id, body); the status is None without a whole response."""
        connection = self.connections[node.address] = self.connections.get(node.address) or node.s3()
        try:
            connection.request(method, f"/{BUCKET}{path}", body)
            response = connection.getresponse()
            result = response.status, response.getheader("x-amz-version-id", "null"), response.read()
        except (OSError, http.client.HTTPException) as error:
            connection.close()
            result = None, None, error
        if result[0] not in (200, 204):
            self.last_error = result
        return result

    def insist(self, node, method, path, body=None, final=(200,)):
        def attempt():
            result = self.request(node, method, path, body)
            return result[0] in final and result

        return until(attempt, lambda: f"{method} {path} on {node.name}: {self.last_error}")

    def create(self):
        self.insist(self.nodes[0], "PUT", "", final=(200, 409))
        config = self.nodes.ask(f"STREAM.INFO.{self.stream}")["config"]
        self.nodes.ask(f"STREAM.UPDATE.{self.stream}", {**config, "compression": self.compression})
        if self.nodes[0].has("versions"):
            self.insist(self.nodes[0], "PUT", "?versioning", VERSIONING)
            self.is_versioned = True

    def path(self, key):
        return f"/{key[0]}?versionId={key[1]}" if self.is_versioned else f"/{key[0]}"

    def work(self, wire, node):
        name = f"o{random.randrange(NAMES)}"
        is_delete = self.is_versioned and random.random() < 0.15
        self.add(node, name, Write(MARKER) if is_delete else Write.of_size(random.choice(SIZES)))
        present = [key for key, write in self.model.sure.items() if write.content != ABSENT]
        if len(present) > (VERSIONS if self.is_versioned else NAMES - 2):
            self.remove(node, random.choice(present))

    def add(self, node, name, write):
        self.model.begin((name, ""), write)
        method, body = ("DELETE", None) if write.content == MARKER else ("PUT", value_of(name, write.content, TEXT))
        status, version, _ = self.request(node, method, f"/{name}", body)
        if status in (200, 204, *REFUSED):
            self.model.withdraw((name, ""), write)
        if status in (200, 204):
            key = name, version
            is_new = version != "null" and (self.model.last(key).content == ABSENT or self.model.unsure[key])
            assert is_new or not self.is_versioned or self.model.is_excused(key), f"{key} names two writes"
            self.model.confirm(key, self.model.begin(key, write))

    def remove(self, node, key):
        removal = self.model.begin(key, Write(ABSENT))
        if is_done := self.request(node, "DELETE", self.path(key))[0] == 204:
            self.model.confirm(key, removal)
        return is_done

    def mend(self, keys):
        """The server refuses to delete a current version while the next older one is corrupt."""
        left = list(keys)

        def are_removed():
            left[:] = [key for key in left if not self.remove(self.nodes[0], key)]
            return not left

        until(are_removed, lambda: f"the removal of {left}: {self.last_error}")

    def get(self, node, name, path):
        final = (200, 404, 500, None) if self.model.holes else (200, 404)
        status, _, body = self.insist(node, "GET", path, final=final)
        return content_of(name, body, TEXT) if status == 200 else ABSENT if status == 404 else UNREADABLE

    def read(self, node):
        listing = ElementTree.fromstring(self.insist(node, "GET", "?versions" if self.is_versioned else "?list-type=2")[2])
        assert listing.findtext("{*}IsTruncated") == "false"
        found = {}
        for entry in listing.iterfind("*[{*}Key]"):
            name, _ = key = entry.findtext("{*}Key"), entry.findtext("{*}VersionId", "null")
            content = MARKER if entry.tag.endswith("DeleteMarker") else self.get(node, name, self.path(key))
            found[key] = UNREADABLE if content == ABSENT else content, 0
            if content != self.model.last(key).content:
                self.identify(key, content)
            if entry.findtext("{*}IsLatest") == "true":
                current = self.get(node, name, f"/{name}")
                assert current == (ABSENT if content == MARKER else content), f"{name} is {current}, its latest version {content}"
        return found

    def identify(self, key, content):
        """The version may be a write that got no answer."""
        unknown = key[0], ""
        if write := next((write for write in self.model.unsure[unknown] if write.content == content), None):
            self.model.withdraw(unknown, write)
            self.model.begin(key, write)
