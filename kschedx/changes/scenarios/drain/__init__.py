"""Simulates node drains and node upgrades, and explains their effect on pods.

Start with `maintenance.py`, which runs one simulation with the model of `kubectl drain` in
`kubectl.py`. `analysis.py` combines several simulations into an outcome, and `summary.py` puts that
into words.
"""
