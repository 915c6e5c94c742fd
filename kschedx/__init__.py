"""kschedx explains Pending pods, predicts stuck rollouts and drains, and stops risky deploys.

It reads a cluster, or a file of its objects, and computes what the scheduler and the controllers
would do. Start with `cli/main.py` for the commands, or with docs/architecture.md for the packages.
"""

__version__ = "0.1.0"
