"""Simulates the Helm commands of a script, as in `kschedx try helm upgrade web ./chart`.

The user's own `helm` program renders the chart and reads the installed release, but changes
nothing. kschedx then simulates the hooks, writes, deletions and waits of the command. Start with
`commands.py`, which has that sequence. `reader.py` parses the command, and `rendering.py` renders
the chart.
"""
