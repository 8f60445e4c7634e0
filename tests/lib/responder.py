"""An OCSP responder on loopback, for the certificates of a Certs."""
import base64
import http.server
import ssl
import subprocess
import threading
import time
import urllib.parse


def values(der):
    """The DER values in it, each as [tag, content]."""
    found = []
    while der:
        begin = 2 + (der[1] & 0x7F if der[1] > 0x7F else 0)
        end = begin + (int.from_bytes(der[2:begin], "big") if begin > 2 else der[1])
        found.append([der[0], der[begin:end]])
        der = der[end:]
    return found


def encode(found):
    return b"".join(bytes([tag]) + (bytes([len(content)]) if len(content) < 128 else bytes([0x81, len(content)]) if len(content) < 256 else b"\x82" + len(content).to_bytes(2, "big")) + content for tag, content in found)


def edit(der, path, change):
    """Changes the list of values that the path of positions leads to."""
    found = values(der)
    if path:
        found[path[0]][1] = edit(found[path[0]][1], path[1:], change)
    return encode(found if path else change(found))


def changed(response, key, change):
    """Changes the values of its one status, and signs it anew."""

    def sign_anew(basic):
        basic[0][1] = edit(basic[0][1], (2, 0), change)
        basic[2][1] = b"\0" + subprocess.run(["openssl", "dgst", "-sha256", "-sign", key], input=encode(basic[:1]), capture_output=True, check=True).stdout
        return basic

    return edit(response, (0, 1, 0, 1, 0), sign_anew)


def without_revocation(response, key):
    """What Go's library makes of a revocation without a time: it leaves the status out."""
    return changed(response, key, lambda single: [one for one in single if one[0] != 0xA1])


def ending_in(seconds, response, key):
    end = time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + seconds)).encode()
    return changed(response, key, lambda single: [[0xA0, encode([[0x18, end]])] if one[0] == 0xA0 else one for one in single])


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
        if self.server.timeless_key:
            response = without_revocation(response, certs[self.server.timeless_key + ".key"])
        if self.server.term_s:
            response = ending_in(self.server.term_s, response, certs[signer + ".key"])
        time.sleep(self.server.delay_s)
        self.send_response(200)
        self.send_header("Content-Length", str(len(response)))
        self.end_headers()
        self.wfile.write(response)

    def log_message(self, *_):
        pass


class Responder(http.server.HTTPServer):
    """A test may change who signs, which methods are served, and how long responses take and hold.
    timeless_key: revocations have no time, and this key signs. https: the name of its own certificate."""

    def __init__(self, certs, https=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.certs, self.signer, self.methods, self.term = certs, "ca", ("GET", "POST"), ("-ndays", "1")
        self.timeless_key, self.delay_s, self.term_s = None, 0, 0
        if https:
            tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            tls.load_cert_chain(certs[https + ".pem"], certs[https + ".key"])
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if https else 'http'}://127.0.0.1:{self.server_port}/"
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
