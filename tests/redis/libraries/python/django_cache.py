"""Django's own RedisCache, and sessions in it."""

import asyncio
import time

import redis
from django.core.cache import caches
from django.http import JsonResponse
from django.test import Client, override_settings
from django.urls import path
from settings import URLS, configure_django

configure_django("django.core.cache.backends.redis.RedisCache")
one, two, three = caches["default"], caches["second"], caches["third"]
plain = redis.from_url(URLS[0])

cart = {"items": ["tea", "größe"], "picture": bytes(range(256)) * 1000}
one.set("cart:ä/1", cart)
assert two.get("cart:ä/1") == cart
assert 0 < plain.ttl(":1:cart:ä/1") <= 300
assert (two.add("cart:ä/1", "other"), two.add("new", "first")) == (False, True)
assert three.get_or_set("new", "second") == "first"
assert three.touch("new", None) and plain.ttl(":1:new") == -1
assert not three.touch("missing", 10)

assert one.set_many({f"page:{n}": n for n in range(200)}, 3600) == []
assert two.get_many(["page:0", "page:199", "missing"]) == {"page:0": 0, "page:199": 199}
assert [one.incr("page:7"), two.incr("page:7", 10), three.decr("page:7", 3)] == [8, 18, 15]
assert 300 < plain.ttl(":1:page:7") <= 3600
assert one.incr_version("page:7") == 2
assert (two.get("page:7"), asyncio.run(two.aget("page:7", version=2))) == (None, 15)
one.delete_many(["page:1", "page:2"])
assert (two.has_key("page:1"), two.delete("page:2"), two.delete("page:3")) == (False, False, True)

one.set("brief", "x", 1)
while two.has_key("brief"):
    time.sleep(0.05)
assert three.add("brief", "again")


def visit(request):
    request.session["visits"] = request.session.get("visits", 0) + 1
    return JsonResponse({"visits": request.session["visits"]})


def log_in(request):
    request.session.cycle_key()
    return JsonResponse({})


def log_out(request):
    request.session.flush()
    return JsonResponse({})


urlpatterns = [path("visit", visit), path("login", log_in), path("logout", log_out)]
browser = Client()


def get(page, cache):
    with override_settings(SESSION_CACHE_ALIAS=cache):
        return browser.get(page).json()


def stored_session():
    return f":1:django.contrib.sessions.cache{browser.cookies['sessionid'].value}"


assert [get("/visit", cache)["visits"] for cache in caches] == [1, 2, 3]
anonymous = stored_session()
get("/login", "second")
logged_in = stored_session()
assert get("/visit", "third") == {"visits": 4}
assert not plain.exists(anonymous) and plain.ttl(logged_in) > 13 * 86400
get("/logout", "default")
assert not plain.exists(logged_in)
assert get("/visit", "second") == {"visits": 1}

two.clear()
assert three.get_many(["cart:ä/1", "new", "page:0"]) == {} and plain.dbsize() == 0
