"""`kschedx shell`: commands are answered by forks of a process that has the cluster in memory.

    the user's shell ── client.py ── socket ── server.py ── pipe ── relay.py ── the API server
                            │                     │ fork
                            └─────────────────── command.py

The server has the modules and a `Follower`. A process with threads cannot be forked safely, so the
threads of the watches run in another one, the relay. For each `kschedx` that connects, the server
forks a process, which takes over the caller's arguments, environment and streams, and runs the
command as usual. Mercurial's chg works in the same way.
"""
