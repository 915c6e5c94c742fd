"""Server-side dry runs: what to ask a real API server, and what its replies mean."""
