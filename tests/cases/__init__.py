"""Whole answers about small clusters. tests/fixtures/README.md says how the cases differ."""
