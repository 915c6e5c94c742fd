"""The commands, one per module. Each parses its options, computes one report and prints it.

Importing a command must be fast, so kubernetes, yaml, msgspec and rich are imported in functions.
"""
