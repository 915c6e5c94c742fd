"""The scenarios that can be simulated, such as rollouts and drains."""
