"""A site with logins, on Redis if REDIS_URL is set. `printed` has the settings of examples/README.md."""

import asyncio
import os
import sys
from concurrent.futures import ThreadPoolExecutor

import django
import printed
from django.conf import settings

if "REDIS_URL" in os.environ:
    printed.CACHES = {"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": os.environ["REDIS_URL"]}}
    printed.SESSION_ENGINE = "django.contrib.sessions.backends.cache"
else:
    printed.CACHES["default"]["OPTIONS"] |= {"user": os.environ["NATS_USER"], "password": os.environ["NATS_PASSWORD"], "timeout": float(os.environ["HANG_S"])}
settings.configure(
    CACHES=printed.CACHES, SESSION_ENGINE=printed.SESSION_ENGINE, SECRET_KEY="test", ROOT_URLCONF=__name__, ALLOWED_HOSTS=["127.0.0.1"],
    MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"], LOGGING_CONFIG=None,
)
django.setup()

from django.core.cache import cache
from django.core.servers import basehttp
from django.core.wsgi import get_wsgi_application
from django.http import HttpResponse
from django.urls import path

VALUES = {"text": "é", "none": None, "yes": True, "list": [1, b"\xff"], "hits": -5}


def login(request, age):
    request.session.cycle_key()
    request.session["user"] = "ada"
    request.session.set_expiry(age)
    cache.set_many(VALUES, 3600)
    return HttpResponse(cache.make_key(request.session.cache_key))


def logout(request):
    request.session.flush()
    return HttpResponse()


def set_timeout(request, seconds):
    async def change(bucket):
        bucket.timeout = seconds

    cache._call(change)
    return HttpResponse()


def count(request):
    cache.add("count", 0, None)
    return HttpResponse(cache.incr("count"))


def count_in_threads():
    with ThreadPoolExecutor(4) as pool:
        assert len(set(pool.map(lambda _: cache.incr("hits"), range(20)))) == 20


def check_store():
    assert cache.get_many([*VALUES, "absent"]) == VALUES and cache.has_key("none") and cache.get("absent", 7) == 7
    assert not cache.add("text", "other") and cache.add("new", 1) and cache.get("new", version=2) is None
    assert cache.touch("new", None) and cache.delete("new") and not cache.delete("new") and not cache.touch("new")
    assert cache.add("new", 2) and cache.touch("new", 0) and cache.add("new", 3, 0) and "new" not in cache
    for key in ("absent", "text"):
        try:
            raise AssertionError(cache.incr(key))
        except ValueError:
            pass
    child = os.fork()
    count_in_threads()
    if child == 0:
        sys.exit()
    assert os.waitpid(child, 0)[1] == 0 and asyncio.run(cache.adecr("hits", 2)) == 33


urlpatterns = [
    path("login/<int:age>", login),
    path("me", lambda request: HttpResponse(request.session.get("user", "nobody"))),
    path("logout", logout),
    path("timeout/<int:seconds>", set_timeout),
    path("count", count),
    path("clear", lambda _: HttpResponse(cache.clear())),
]
if "CHECK_STORE" in os.environ:
    check_store()
basehttp.run("127.0.0.1", 0, get_wsgi_application(), threading=True, on_bind=lambda port: print(f"port {port}.", flush=True))
