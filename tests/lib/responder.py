"""An OCSP responder on loopback, for the certificates of a Certs."""
import base64
import http.server
import subprocess
import threading
import urllib.parse


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.respond(self.rfile.read(int(self.headers["Content-Length"])))

    def do_GET(self):
        self.respond(base64.b64decode(urllib.parse.unquote(self.path.lstrip("/"))))

    def respond(self, request):
        certs, signer = self.server.certs, self.server.signer
        if self.command not in self.server.methods:
            self.send_error(503)
            return
        response = subprocess.run(["openssl", "ocsp", "-index", certs["ca.index"], "-CA", certs["ca.pem"], "-rsigner", certs[signer + ".pem"], "-rkey", certs[signer + ".key"],
                                   "-reqin", "-", "-respout", "-", "-noverify", *self.server.term], input=request, capture_output=True, check=True).stdout  # fmt: skip
        self.send_response(200)
        self.send_header("Content-Length", str(len(response)))
        self.end_headers()
        self.wfile.write(response)

    def log_message(self, *_):
        pass


class Responder(http.server.HTTPServer):
    """A test may change who signs, which methods are served, and how long responses hold."""

    def __init__(self, certs):
        super().__init__(("127.0.0.1", 0), Handler)
        self.certs, self.signer, self.methods, self.term = certs, "ca", ("GET", "POST"), ("-ndays", "1")
        self.url = f"http://127.0.0.1:{self.server_port}/"
        self.extension = f"authorityInfoAccess = OCSP;URI:{self.url}"

    def revoke(self, name):
        certs = self.certs
        certs.run("ca", "-config", certs[name + ".cnf"], "-cert", certs["ca.pem"], "-keyfile", certs["ca.key"], "-revoke", certs[name + ".pem"])

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.02,)).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
