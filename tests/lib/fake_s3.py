"""An S3 endpoint on loopback that keeps its buckets in a folder, lists in short pages and checks no signature."""

import contextlib
import http.server
import threading
import urllib.parse
from pathlib import Path

PAGE = 7


def error(status, code):
    return status, f"<Error><Code>{code}</Code><Message>as the test wants</Message></Error>".encode()


def listing(bucket, query, archived):
    prefix, after = query.get("prefix", ""), query.get("continuation-token", "")
    start = prefix.rpartition("/")[2]
    prefix = prefix.removesuffix(start)
    paths = sorted(path for path in (bucket / prefix).glob(f"{start}*") if path.name > after)
    text = f"<IsTruncated>{str(len(paths) > PAGE).lower()}</IsTruncated>"
    for path in paths[:PAGE]:
        if path.is_dir():
            text += f"<CommonPrefixes><Prefix>{prefix}{path.name}/</Prefix></CommonPrefixes>"
        else:
            storage = f"<StorageClass>{'GLACIER' if path in archived else 'STANDARD'}</StorageClass>"
            text += f"<Contents><Key>{prefix}{path.name}</Key><Size>{path.stat().st_size}</Size>{storage}</Contents>"
    if len(paths) > PAGE:
        text += f"<NextContinuationToken>{paths[PAGE - 1].name}</NextContinuationToken>"
    return 200, f"<ListBucketResult>{text}</ListBucketResult>".encode()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def act(self, body):
        url = urllib.parse.urlsplit(self.path)
        path = self.server.root / urllib.parse.unquote(url.path).lstrip("/")
        if url.query:
            return listing(path, dict(urllib.parse.parse_qsl(url.query)), self.server.archived)
        if self.command == "GET" and path in self.server.archived:
            return error(403, "InvalidObjectState")
        self.server.archived.discard(path)
        if self.command == "GET":
            return (200, path.read_bytes()) if path.exists() else error(404, "NoSuchKey")
        if self.command == "PUT":
            if "Content-Length" not in self.headers:
                return error(411, "MissingContentLength")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(body)
        else:
            path.unlink(missing_ok=True)
        return 200, b""

    def do_GET(self):
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, data = self.server.before(self) or self.act(self.body)
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_PUT = do_DELETE = do_GET

    def handle(self):
        with contextlib.suppress(ConnectionError):
            super().handle()

    def log_message(self, *_):
        pass


class FakeS3(http.server.ThreadingHTTPServer):
    def __init__(self, root):
        super().__init__(("127.0.0.1", 0), Handler)
        self.root, self.url = Path(root), f"http://127.0.0.1:{self.server_port}"
        self.before = lambda request: None
        self.archived = set()  # of paths
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    @contextlib.contextmanager
    def intercepted(self, before):
        """before(request) may return a status and a body; then the request has no effect."""
        usual, self.before = self.before, before
        try:
            yield
        finally:
            self.before = usual

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
