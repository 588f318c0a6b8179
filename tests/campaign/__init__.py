"""The runner of `make campaign` (docs/testing.md)."""
