"""The commands, one per module. Each parses its options, computes one report and prints it.

Code belongs here if it knows about options, the terminal or exit codes.
Importing a command must be fast, so kubernetes, yaml, msgspec and rich are imported in functions.
"""
