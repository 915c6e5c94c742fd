"""A model of the Volcano batch scheduler, version 1.15.

Volcano decides about all waiting pods at once, in a cycle that it calls a "session". It calls a pod
a "task", and a PodGroup, whose pods must start together, a "job". A session runs the configured
`actions/` in order, and these ask the `plugins/` for every decision. Start with `scheduler.py`.
"""
