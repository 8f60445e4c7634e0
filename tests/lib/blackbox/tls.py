"""Certificates, and clients that connect with TLS."""

import contextlib
import shutil
import ssl
import tempfile

from lib.certs import Certs
from lib.wire import Closed, Wire


@contextlib.contextmanager
def authority():
    with tempfile.TemporaryDirectory(prefix="hw-certs-") as folder:
        yield Certs(folder)


def client_tls(certs, name=None):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.load_verify_locations(certs["ca.pem"])
    tls.check_hostname = False
    if name:
        tls.load_cert_chain(certs[name + ".pem"], certs[name + ".key"])
    return tls


def admits(server, certs, name):
    try:
        with Wire(server.port, tls=client_tls(certs, name)) as wire:
            wire.flush()
    except (Closed, OSError):
        return False
    return True


@contextlib.contextmanager
def made(*names):
    folder = tempfile.mkdtemp(prefix="hw-certs-")
    try:
        certs = Certs(folder)
        for name in ("server", *names):
            certs.make(name)
        yield certs
    finally:
        shutil.rmtree(folder)


def trusting(certs, name=None, first_version=ssl.TLSVersion.TLSv1_2, last_version=ssl.TLSVersion.TLSv1_3):
    """What a client brings: NAME is the certificate that it shows."""
    context = ssl.create_default_context(cafile=certs[certs.authority + ".pem"])
    context.minimum_version, context.maximum_version = first_version, last_version
    if name:
        context.load_cert_chain(certs[name + ".pem"], certs[name + ".key"])
    return context


def is_refused(server, port=None, **how):
    try:
        with Wire(port or server.port, **how) as wire:
            wire.flush()
    except (Closed, ssl.SSLError, ConnectionError):
        return True
    return False
