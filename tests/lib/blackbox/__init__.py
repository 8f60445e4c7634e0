"""Helpers for tests of one server."""
