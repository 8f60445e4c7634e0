"""Helpers for tests of the S3 port, and of the copies from Redis."""
