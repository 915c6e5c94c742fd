"""The detectors, which find out what a simulated change would harm.

Each reads a `ChangeResult`, and yields one kind of risk, such as an outage or lost data, or the
doubts about what could not be checked. A detector does not know which command was run, so its rule
holds for all commands. Start with `table.py`, which lists and runs them.
"""
