"""What the programs of a cluster do: API server, controllers, autoscalers, schedulers and Kueue.

Code belongs here if a real program is its judge. It gives no advice.
"""
