"""What the tests and the benchmarks share. An entry point puts tests/ on the path."""
