"""The file of the OCSP cache."""

import os
import ssl
import tempfile

from lib.certs import Certs
from lib.responder import Responder
from lib.server import Server, until
from lib.wire import Wire
from run import test


@test()
def a_failed_save_of_the_ocsp_cache_is_repeated(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("server")
        block = certs.block(more="verify: true, timeout: 30, ocsp_peer { verify: true, ca_timeout: 20 }")
        conf = f'tls {{ {block} }}\nocsp_cache {{ local_store: "{folder}/cache", save_interval: 1 }}\n'
        with Responder(certs) as responder, Server(context.binary, conf, jetstream=False) as server:
            open(f"{folder}/cache", "w").close()  # in the way of the directory
            certs.make("client", more=responder.extension)
            tls = ssl.create_default_context(cafile=certs["ca.pem"])
            tls.load_cert_chain(certs["client.pem"], certs["client.key"])
            with Wire(server.port, tls=tls) as wire:
                wire.flush()
            until(lambda: "Unable to save OCSP peer cache" in server.log_text(), server.log_text)
            os.remove(f"{folder}/cache")
            until(lambda: os.path.exists(f"{folder}/cache/cache.json"), "the second save")
