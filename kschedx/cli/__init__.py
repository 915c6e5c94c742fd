"""The command line: options, terminal output and exit codes.

Open `main.py` first, which lists the subcommands. Each subcommand has a module, such as `why.py`,
that parses its options, gets one report from `kschedx.answers` and prints it. Importing a command
must be fast, so kubernetes, yaml, msgspec and rich are imported lazily.
"""
