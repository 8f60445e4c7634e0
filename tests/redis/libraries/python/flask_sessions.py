"""Flask-Session, in an application for each server."""

import redis
from flask import Flask, session
from flask_session import Session
from settings import URLS


def application(url):
    app = Flask(__name__)
    app.testing = True  # an error reaches the caller
    app.config.update(SESSION_TYPE="redis", SESSION_REDIS=redis.from_url(url))
    Session(app)

    @app.get("/visit")
    def visit():
        session["visits"] = session.get("visits", 0) + 1
        return {"visits": session["visits"]}

    @app.get("/login")
    def log_in():
        app.session_interface.regenerate(session)
        return {}

    @app.get("/logout")
    def log_out():
        session.clear()
        return {}

    return app


def get(app, page, session_id):
    """The answer, and the id that the browser has afterwards."""
    browser = app.test_client()
    if session_id:
        browser.set_cookie("session", session_id)
    answer, cookie = browser.get(page).json, browser.get_cookie("session")
    return answer, cookie and cookie.value


one, two, three = map(application, URLS)
plain = redis.from_url(URLS[0])
answer, anonymous = get(one, "/visit", None)
assert answer == {"visits": 1}
assert get(two, "/visit", anonymous) == ({"visits": 2}, anonymous)
assert 30 * 86400 < plain.ttl(f"session:{anonymous}") <= 31 * 86400

_, logged_in = get(three, "/login", anonymous)
assert get(one, "/visit", logged_in) == ({"visits": 3}, logged_in)
assert get(two, "/visit", anonymous)[0] == {"visits": 1}
assert get(two, "/logout", logged_in) == ({}, None)
assert get(three, "/visit", logged_in)[0] == {"visits": 1}
