"""Reads the files, the live cluster and the programs that a command's options select."""
