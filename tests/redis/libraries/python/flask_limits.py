"""Flask-Limiter: applications on three servers share one limit."""

from concurrent.futures import ThreadPoolExecutor

from flask import Flask
from flask_limiter import Limiter
from flask_limiter.util import get_remote_address
from settings import URLS


def application(url):
    app = Flask(__name__)
    app.testing = True  # an error reaches the caller
    app.limiter = Limiter(get_remote_address, app=app, storage_uri=url)

    @app.get("/")
    @app.limiter.limit("10 per hour")
    def page():
        return "welcome"

    return app


def status(app, visitor="visitor"):
    return app.test_client().get("/", environ_base={"REMOTE_ADDR": visitor}).status_code


apps = [application(url) for url in URLS]
with ThreadPoolExecutor(6) as pool:
    statuses = sorted(pool.map(status, apps * 10))
assert statuses == [200] * 10 + [429] * 20, statuses
assert status(apps[0], "another visitor") == 200
apps[1].limiter.reset()
assert status(apps[2]) == 200
