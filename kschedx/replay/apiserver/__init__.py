"""The API server: takes a request, and returns the write or refuses it."""
