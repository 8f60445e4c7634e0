"""RQ, whose workers take turns as the scheduler."""

import sys
from datetime import timedelta

from common import URL, perform, produce
from redis import Redis
from rq import Queue, Retry, Worker, get_current_job


def job(name, payload):
    perform(name, get_current_job().retries_left == 1)


def enqueue(name, payload):
    if name.startswith("delayed"):
        # RQ rounds the time down to a second.
        queue.enqueue_in(timedelta(seconds=2), "rq_jobs.job", name, payload)
    elif name.startswith("unkept"):
        queue.enqueue("rq_jobs.job", name, payload, result_ttl=0)
    else:
        queue.enqueue("rq_jobs.job", name, payload, retry=Retry(max=1, interval=1))


if __name__ == "__main__":
    queue = Queue(connection=Redis.from_url(URL))
    if sys.argv[1] == "work":
        Worker([queue], connection=queue.connection).work(with_scheduler=True)
    else:
        produce(enqueue)
