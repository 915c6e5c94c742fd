"""Turns the commands of a tool into ordered requests and waits, and simulates them. None is run."""
