"""What the Python programs share. lib/resp/jobs.py describes their input and output."""

import os
import sys
import time

URL = f"{os.environ['REDIS_URLS']}?ssl_cert_reqs=required&ssl_ca_certs={os.environ['REDIS_CA']}"


def record(event, name):
    with open(os.environ["JOB_RECORD"], "a") as file:
        file.write(f"{event} {name} {time.time()}\n")


def perform(name, is_first_attempt):
    if name.startswith("retried") and is_first_attempt:
        record("failed", name)
        raise RuntimeError("the first attempt fails")
    record("done", name)


def produce(enqueue):
    for line in sys.stdin:
        name, payload = line.split()
        try:
            enqueue(name, payload)
            record("queued", name)
        except Exception as error:
            print(name, repr(error)[-300:], flush=True)
            record("refused", name)
