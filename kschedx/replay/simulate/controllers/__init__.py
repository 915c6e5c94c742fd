"""The simulated Kubernetes controllers.

Only the parts that create, replace and delete pods are simulated.
"""
