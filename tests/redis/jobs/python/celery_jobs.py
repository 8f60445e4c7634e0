"""Celery, with the port as its broker and for its results."""

import sys

from celery import Celery
from common import URL, perform, produce

app = Celery("jobs", broker=URL, backend=URL)


@app.task(name="job", bind=True, autoretry_for=(RuntimeError,), default_retry_delay=1)
def job(self, name, payload):
    perform(name, self.request.retries == 0)


def enqueue(name, payload):
    job.apply_async((name, payload), countdown=1 if name.startswith("delayed") else None)


if __name__ == "__main__":
    if sys.argv[1] == "work":
        app.worker_main(["worker", "--concurrency=2", f"--hostname={sys.argv[2]}"])
    else:
        produce(enqueue)
