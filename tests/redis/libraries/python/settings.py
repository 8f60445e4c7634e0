"""What lib/resp/programs.py passes to each program."""

import os

CA = os.environ["REDIS_CA"]
URLS = [f"{url}?ssl_ca_certs={CA}" for url in os.environ["REDIS_URLS"].split()]


def configure_django(backend):
    """Each server is a cache of its own name: "default", "second" and "third"."""
    import django
    from django.conf import settings

    settings.configure(
        SECRET_KEY="only for this test",
        ALLOWED_HOSTS=["testserver"],
        ROOT_URLCONF="__main__",
        MIDDLEWARE=["django.contrib.sessions.middleware.SessionMiddleware"],
        SESSION_ENGINE="django.contrib.sessions.backends.cache",
        CACHES={name: {"BACKEND": backend, "LOCATION": url} for name, url in zip(("default", "second", "third"), URLS, strict=True)},
    )
    django.setup()
