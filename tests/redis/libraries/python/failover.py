"""Counts with redis-py through Sentinel, and with GLIDE through the load balancer. tests/redis/sentinel_tests.py runs it."""

import os
import threading
import time
from urllib.parse import unquote, urlsplit

import glide_sync as glide
import redis
from settings import CA

DIRECT, BALANCED = ([urlsplit(url) for url in os.environ[name].split()] for name in ("REDIS_URLS", "BALANCER_URL"))
USER, PASSWORD = DIRECT[0].username, unquote(DIRECT[0].password)


def with_redis_py(key, urls):
    login = {"username": USER, "password": PASSWORD, "ssl": True, "ssl_ca_certs": CA, "socket_timeout": 5, "socket_connect_timeout": 5}
    client = redis.Sentinel([(url.hostname, url.port) for url in urls], sentinel_kwargs=login, **login).master_for("mymaster")
    return lambda: f"{client.incr(key)} {client.client_info()['laddr']}"


def with_glide(key, urls):
    client = glide.GlideClient.create(
        glide.GlideClientConfiguration(
            [glide.NodeAddress(url.hostname, url.port) for url in urls],
            use_tls=True,
            credentials=glide.ServerCredentials(PASSWORD, USER),
            request_timeout=5000,
            advanced_config=glide.AdvancedGlideClientConfiguration(connection_timeout=5000),
        )
    )
    return lambda: f"{client.incr(key)} -"


def count(key, step):
    while True:
        began = time.monotonic()
        try:
            result = f"count {step()}"
        except (redis.RedisError, glide.GlideError) as error:
            result = f"error {error!r}"
        print(f"{key} step {time.monotonic() - began:.3f} {result}\n", end="", flush=True)
        time.sleep(0.2)


for key, connect, urls in (
    ("redis-py:direct", with_redis_py, DIRECT),
    ("redis-py:balanced", with_redis_py, BALANCED),
    ("GLIDE:balanced", with_glide, BALANCED),
):
    threading.Thread(target=count, args=(key, connect(key, urls))).start()
