"""Helpers for tests of the Redis port."""
