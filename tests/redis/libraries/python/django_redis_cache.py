"""django-redis, with what it adds to Django's interface for strings."""

from django.core.cache import caches
from settings import configure_django

configure_django("django_redis.cache.RedisCache")
one, two, three = caches["default"], caches["second"], caches["third"]

one.set("user:1", {"name": "Zoë"})
assert two.get("user:1") == {"name": "Zoë"} and 0 < two.ttl("user:1") <= 300
assert not two.set("user:1", "other", nx=True)
assert two.persist("user:1") and three.ttl("user:1") is None
assert two.pexpire("user:1", 3_600_000) and 300_000 < three.pttl("user:1") <= 3_600_000

one.set("hits", 1)
assert [two.incr("hits"), three.incr("hits", 10), one.decr("hits", 2)] == [2, 12, 10]
try:
    two.incr("missing")
    raise AssertionError("a missing key was incremented")
except ValueError:
    assert not three.has_key("missing")

pages = {f"page:{n}": n for n in range(150)}
one.set_many(pages)
assert two.get_many(list(pages)) == pages
assert set(two.keys("page:*")) == set(three.iter_keys("page:*")) == set(pages)
assert three.delete_pattern("page:1*") == 61
assert set(one.keys("page:*")) == {key for key in pages if not key.startswith("page:1")}

with one.lock("report"):
    assert not two.lock("report").acquire(blocking=False)
assert three.lock("report").acquire(blocking=False)

two.clear()
assert three.keys("*") == []
