"""Helpers for tests of clusters and regions."""
